"""docs/operate/offline.md, with the real libraries: three machines with sshd, and no index, registry or route out."""

import json
import os
import shutil
import zipfile
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.environments import windlass_wheel
from tests.support.operators_shell import DATA_DIR, Machine, OperatorsShell
from tests.support.pods import pod_manifest
from tests.support.repository import ROOT
from tests.support.saved_images import Saved, docker_archive
from tests.support.ssh_site import offline_site
from tests.support.waiting import wait_until
from windlass.testing.dockerd import busybox_layer
from windlass.version import __version__

pytestmark = [pytest.mark.sshd, pytest.mark.busybox]
IMAGE = "example.com/web:1"
NEW_LIBRARY = "humanize"


def release_wheel(directory, version, **changes):
    """Write a wheel of this checkout with what `setup.py` adds."""
    path = windlass_wheel(directory, version, **changes)
    with zipfile.ZipFile(path, "a") as wheel:
        wheel.write(ROOT / "constraints.txt", "windlass_cluster/constraints.txt")
        wheel.writestr("windlass/commit.txt", "460433f67168")
    return path


@pytest.fixture(scope="module")
def site(tmp_path_factory, outside):
    with offline_site(tmp_path_factory.mktemp("site")) as site:
        machines = [site.add() for _ in range(3)]
        shutil.copytree(ROOT / "examples/plugins/cost-aware", site.root / "examples/plugins/cost-aware")
        (site.root / "web.tar").write_bytes(docker_archive(Saved([busybox_layer()], [IMAGE], {"Cmd": ["sh"]})))
        replacements = {
            "$ windlass bundle": f"$ windlass bundle {release_wheel(site.root, __version__)}",
            "windlass machines add root": "windlass machines add -F ssh_config --no-service root",
            # test_adding.py has machines with systemd, which cannot run containers.
            "$ windlass service install\n/etc/systemd/system/windlass.service is enabled and running\n": "",
        }
        places = [
            Machine("laptop", site.root / "laptop", outside),
            Machine("machine1", Path(DATA_DIR), machines[0].enter),
        ]
        shell = OperatorsShell(dict(os.environ), site.root, replacements, (r"\d+ MB, SHA-256 \S+",), machines=places)
        print(shell.follow_example("operate/offline.md"))
        yield SimpleNamespace(root=site.root, machines=machines, first=machines[0], shell=shell)


def pods(site):
    return json.loads(site.first.run("windlass get pods -o json").stdout)["items"]


def containers(site):
    """Return the ID and the number of restarts of each running container, by its node."""
    statuses = {pod["spec"]["nodeName"]: pod["status"].get("containerStatuses", [{}])[0] for pod in pods(site)}
    return {node: (one["containerID"], one["restartCount"]) for node, one in statuses.items() if one.get("ready")}


def test_every_machine_has_the_plugin_and_the_image_and_an_upgrade_restarts_no_pod(site, outside):
    for machine in site.machines:
        assert "cost-aware" in machine.run("windlass plugins list").stdout
        pod = pod_manifest(machine.name, image=IMAGE, container={"command": ["sleep", "1d"]}, nodeName=machine.name)
        (site.root / "pod.json").write_text(json.dumps(pod))
        site.first.run("windlass apply -f pod.json")
    wait_until(lambda: len(containers(site)) == 3, interval=1, details=lambda: pods(site))
    before = containers(site)
    appended = {"windlass_hostagent/__init__.py": f"import {NEW_LIBRARY}"}
    wheel = release_wheel(site.root, "99.0", requires=[NEW_LIBRARY], appended=appended)
    site.shell.run(f"{' '.join(outside)} windlass bundle {wheel} -o next.bundle")

    site.first.run("windlass upgrade next.bundle --settle-seconds 0")

    for machine in site.machines:
        assert machine.run("windlass version").stdout.startswith("windlass 99.0 ")
    assert site.first.run("windlass get nodes").stdout.count("+windlass.99.0") == 3
    assert containers(site) == before
    assert "Windlass 99.0" in site.first.run("python3 /opt/windlass/windlass.bundle show").stdout
