"""`windlass machines add`, with a real sshd and a real systemd on each machine. The nodes are hollow."""

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.bundles import checkout_bundle
from tests.support.operators_shell import DATA_DIR, Machine, OperatorsShell
from tests.support.ssh_site import offline_site
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.sshd, pytest.mark.systemd]
ADD = "windlass machines add -F ssh_config --runtime hollow"


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    with offline_site(tmp_path_factory.mktemp("site")) as site:
        first, second = site.add(systemd=True), site.add(systemd=True)
        first.run(f"python3 {checkout_bundle(site.root)} install")
        replacements = {"windlass machines add": ADD, "runtime process": "runtime hollow"}
        machines = [Machine(first.name, Path(DATA_DIR), first.enter, "--runtime hollow")]
        OperatorsShell(dict(os.environ), site.root, replacements, machines=machines).follow_example(
            "operate/multi_node.md"
        )
        yield SimpleNamespace(site=site, first=first, second=second)


def nodes(machine):
    rows = machine.run("windlass get nodes").stdout.splitlines()[1:]
    return {row.split()[0]: row.split()[1] for row in rows}


def test_the_node_runs_in_its_unit_and_no_token_is_left(pair):
    assert nodes(pair.first) == {"machine1": "Ready", "machine2": "Ready"}
    assert pair.second.run("systemctl is-active windlass").stdout == "active\n"
    assert pair.first.run("windlass token list").stdout == ""
    assert pair.second.run("find /run -maxdepth 1 -name 'windlass-add-*'").stdout == ""


def test_failing_machines_are_not_changed_and_the_others_are_added_again(pair):
    site = pair.site
    unknown, without_systemd = site.add(is_known=False), site.add()
    with site.ssh_config.open("a") as file:
        file.write(f"StrictHostKeyChecking no\nRequestTTY force\nHost second\nHostName {pair.second.address}\n")

    done = pair.first.run(f"{ADD} {unknown.address} second {without_systemd.address}", check=False)

    assert done.returncode == 1
    assert done.stdout == "second: machine2 is Ready, runtime hollow\n"
    assert f"run `ssh -F ssh_config {unknown.address}` and check the host key" in done.stderr
    assert "it does not run systemd" in done.stderr
    assert f"not added: {unknown.address}, {without_systemd.address};" in done.stderr
    assert "installing Windlass" not in done.stderr
    assert "Accepted" not in (unknown.root / "sshd.log").read_text()
    assert not without_systemd.path("/opt/windlass").exists()
    assert pair.second.run("systemctl is-active windlass").stdout == "active\n"


def test_the_node_starts_at_boot(pair):
    pair.second.power_off()
    pair.second.power_on()
    wait_until(lambda: pair.second.run("windlass status", check=False).returncode == 0, interval=1)
