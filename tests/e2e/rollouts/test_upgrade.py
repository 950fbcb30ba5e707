"""`windlass upgrade` on three control planes and a worker, under traffic. The tests run in order."""

import json

import pytest

from tests.support.environments import windlass_wheel
from tests.support.waiting import wait_until
from windlass.version import __version__

pytestmark = [
    *(pytest.mark.long, pytest.mark.root, pytest.mark.zookeeper),
    *(pytest.mark.nginx, pytest.mark.nginx_lua, pytest.mark.busybox),
]
EXITS_ON_MACHINE_2 = """
import sys

if "apiserver" in sys.argv and any(word.endswith("/2/windlass") for word in sys.argv):
    sys.exit("this API server is broken")
"""


def upgrade(fleet, wheel, *options, check=True):
    return fleet.windlass(1, "upgrade", wheel, "--settle-seconds", "1", *options, check=check)


def installed_versions(fleet):
    """Return the versions in the machines' `site-packages`, once no machine is switched to another directory."""
    sites = [next(fleet.python(number).parents[1].glob("lib/*/site-packages")) for number in fleet.numbers]
    wait_until(lambda: not any((site / "windlass-release.pth").exists() for site in sites))
    return {
        info.stem.removeprefix("windlass_orchestrator-")
        for site in sites
        for info in site.glob("windlass_orchestrator-*.dist-info")
    }


def running_versions(fleet):
    """Return the versions that the API servers and the agents report."""
    servers = [fleet.machines.cluster(number).request("GET", "/version")["gitVersion"] for number in (1, 2, 3)]
    agents = [node["status"]["nodeInfo"]["kubeletVersion"] for node in fleet.cluster.get("nodes")["items"]]
    return {version.partition("+windlass.")[2] for version in (*servers, *agents)}


def time_of(fleet, number, state):
    """Return when a machine last entered a state."""
    lines = (fleet.data_dir(number) / "logs/rollout.log").read_text().splitlines()
    return [json.loads(line)["timestamp"] for line in lines if f'"{state}"' in line][-1]


def test_a_release_that_does_not_import_changes_nothing(fleet, tmp_path):
    wheel = windlass_wheel(tmp_path, "97.0", {"windlass/__init__.py": "import no_such_library"})
    before = fleet.pids()
    with fleet.undisturbed():
        result = upgrade(fleet, wheel, "--no-backup", check=False)
    assert result.returncode == 1
    assert "no_such_library" in result.stderr
    assert fleet.pids() == before
    assert installed_versions(fleet) == {__version__}


def test_all_machines_return_if_the_new_api_server_exits(fleet, tmp_path):
    wheel = windlass_wheel(tmp_path, "98.0", {"windlass/apiserver/__init__.py": EXITS_ON_MACHINE_2})
    with fleet.undisturbed():
        result = upgrade(fleet, wheel, "--no-backup", check=False)
    assert result.returncode == 1
    assert "machine1: rolled back" in result.stderr
    assert "this API server is broken" in result.stderr
    assert installed_versions(fleet) == {__version__}
    wait_until(lambda: running_versions(fleet) == {__version__})
    log = fleet.from_outside("logs", "node/machine2", "--process", "apiserver")
    assert "this API server is broken" in log.stdout


def test_a_higher_version_reaches_every_machine(fleet, tmp_path):
    before = fleet.pids()
    wheel = windlass_wheel(tmp_path, "99.0")
    shell = fleet.machines.shell(
        {"windlass_orchestrator-0.8.0-py3-none-any.whl": f"{wheel} --settle-seconds 1", "0.8.0": "99.0"}
    )
    with fleet.undisturbed():
        printed = shell.follow_example("operate/upgrading.md")
    (backup,) = fleet.data_dir(1).glob("before-upgrade-*.backup")
    assert backup.name in printed
    times = [time_of(fleet, number, state) for number in fleet.numbers for state in ("Applying", "Applied")]
    assert times == sorted(times)  # one at a time, and the worker last
    assert all(before[key] != pid for key, pid in fleet.pids().items())
    assert installed_versions(fleet) == {"99.0"}
    wait_until(lambda: running_versions(fleet) == {"99.0"})
    assert not any(node["spec"].get("unschedulable") for node in fleet.cluster.get("nodes")["items"])
