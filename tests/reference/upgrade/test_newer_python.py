"""A cluster of the previous release moves to a newer Python, and goes back. The tests run in order.

The steps are those of "Move to a newer Python" in docs/operate/upgrading.md. The server runs as its systemd unit would.
"""

import re
import shlex
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.reference.upgrade.programs import earlier_python
from tests.reference.upgrade.steps import as_user, go_back, installed_cluster, pods, start, upgrade, wait_for_version
from tests.reference.upgrade.two_machines import steady_traffic
from tests.support.small_wheels import write_wheel
from tests.support.waiting import wait_until
from windlass.version import __version__

pytestmark = [pytest.mark.root, pytest.mark.docker, pytest.mark.busybox]
PYTHON = f"{sys.version_info.major}.{sys.version_info.minor}"
INSTALL = "PIP_NO_INDEX=1 PIP_FIND_LINKS=wheels windlass plugins install --cluster --settle-seconds 1"
COMPILED = """
import sys
import windlass

if not sys.version.startswith("{python}."):
    raise ImportError("compiled for Python {python}")

@windlass.hookimpl
def on_startup():
    pass
"""
USERS_POD = """
apiVersion: v1
kind: Pod
metadata: {name: site}
spec:
  nodeSelector: {kubernetes.io/hostname: server}
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: site
      image: busybox:local
      command: [httpd, -f, -p, "8000"]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
"""
FIREWALL = """
nft add table inet filter
nft 'add chain inet filter input { type filter hook input priority 0; policy drop; }'
nft add rule inet filter input iifname '{ lo, wl0, wl0-vx }' accept
nft add rule inet filter input ct mark '&' 0x2000 == 0x2000 accept
nft add rule inet filter input ct state established,related accept
nft add rule inet filter input tcp dport '{ 6443, 10250 }' accept
nft add rule inet filter input udp dport '{ 4789, 8472 }' accept
"""


@pytest.fixture(scope="module")
def cluster(outside, tmp_path_factory):
    with installed_cluster(outside, tmp_path_factory.mktemp("python")) as installed, ExitStack() as units:
        installed.units = units
        yield installed


def write_plugin(directory):
    """Write a wheel for each Python, which fails on the other as compiled code does."""
    directory.mkdir()
    earlier = subprocess.check_output([earlier_python(), "--version"], text=True).split()[1].rpartition(".")[0]
    for python in (earlier, PYTHON):
        abi = f"cp{python.replace('.', '')}"
        write_wheel(
            directory,
            "compiled",
            "1.0",
            tag=f"{abi}-{abi}-manylinux_2_17_x86_64",
            plugin=COMPILED.format(python=python),
        )


def restart_unit(cluster):
    """Do what `windlass service install` and `systemctl restart` do."""
    server = cluster.server
    command = re.search("^ExecStart=(.*)", server("windlass service install --print"), re.MULTILINE)[1]
    cluster.units.close()
    console = server.home / "console"
    with console.open("w") as output:
        unit = subprocess.Popen(
            [*server.host.enter, *shlex.split(command)], env=server.environment, stdout=output, stderr=output
        )
    cluster.units.callback(unit.wait, 120)
    cluster.units.callback(unit.terminate)
    wait_until(lambda: "KUBECONFIG" in console.read_text(), details=console.read_text)


def check_plugin_is_loaded(cluster):
    def states():
        reports = cluster.get("pluginreports")["items"]
        return [
            plugin["state"]
            for report in reports
            for plugin in report["spec"]["plugins"]
            if plugin["name"] == "compiled"
        ]

    wait_until(lambda: states() == ["loaded"] * 4, details=states)  # the API server, the manager and two agents


def dry_run(machine, exit_code):
    return machine(f"{machine.current} restart --dry-run 2>&1", exit_code)


def test_the_previous_release_is_used(cluster):
    server = cluster.server
    server(FIREWALL)
    start(cluster, "")
    write_plugin(server.home / "wheels")
    server(f"{INSTALL} compiled")
    server("windlass users add ann")
    (server.home / "site.yaml").write_text(USERS_POD)
    as_user(cluster, "ann", "apply -f ~/site.yaml --wait")
    server("cd shop; windlass compose up -d")
    server("windlass down --keep-pods")
    restart_unit(cluster)
    check_plugin_is_loaded(cluster)
    wait_until(lambda: [server.page("title.txt"), cluster.worker.page("title.txt")] == ["Shop\n"] * 2)


def test_a_plugin_without_wheels_for_the_new_python_is_named(cluster):
    for machine in (cluster.server, cluster.worker):
        assert f"--python {PYTHON}`" in dry_run(machine, exit_code=1)
    cluster.server(f"{INSTALL} --python {PYTHON} compiled")
    dry_run(cluster.worker, exit_code=0)


def test_a_port_that_the_firewall_would_close_stops_the_restart(cluster):
    server = cluster.server
    before = server("windlass status | grep -o 'pid [0-9]*'")
    report = server(f"{server.current} restart 2>&1", exit_code=1)
    assert "the firewall of node server would close port 8080/tcp of service shop/" in report
    assert server("windlass status | grep -o 'pid [0-9]*'") == before
    server(re.search("Keep it open with `(.*?)`", report)[1])
    dry_run(server, exit_code=0)


def test_the_move_restarts_no_pod_and_fails_no_request(cluster):
    before = pods(cluster, "--all-namespaces")
    with steady_traffic(cluster.server, cluster.worker):
        upgrade(cluster)
        restart_unit(cluster)
        wait_for_version(cluster, __version__)
    assert pods(cluster, "--all-namespaces") == before
    check_plugin_is_loaded(cluster)
    assert "site" in as_user(cluster, "ann", "get pods")


def test_the_unit_has_replaced_the_supervisor(cluster):
    server = cluster.server
    supervisors = server(f"ps -eww -o args | grep '^[^ ]*python.*supervisor {server.host.data_dir}/run'")
    assert Path(supervisors.split()[0]).parent == server.current.parent


def test_rollouts_work_afterwards(cluster):
    cluster.server("windlass restart --cluster --settle-seconds 1")
    check_plugin_is_loaded(cluster)


def test_it_goes_back(cluster):
    cluster.units.close()
    cluster.server("windlass up")
    go_back(cluster)
    check_plugin_is_loaded(cluster)
    wait_until(lambda: cluster.server.page("title.txt") == "Shop\n")
