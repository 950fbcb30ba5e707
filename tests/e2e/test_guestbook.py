"""The guestbook of the examples: what is written by way of the frontend is read back by way of it."""

import os
from pathlib import Path

import pytest

from tests.support.addons import environment_without_addons
from tests.support.cluster import Cluster
from tests.support.containers import import_busybox
from windlass.testing.netns import private_network
from windlass.testing.ports import free_port

GUESTBOOK = str(Path(__file__).parents[2] / "examples/guestbook")
PARTS = ("primary", "replica", "frontend")


def write_and_read(cluster, namespace):
    address = cluster.get("service", "guestbook", "-n", namespace)["spec"]["clusterIP"]
    page = f"http://{address}/cgi-bin/guestbook"
    curl = lambda *options: cluster.run("curl", "-s", "-m", "5", *options, page, check=False).stdout
    cluster.wait(lambda: "written" in curl("-d", "Ada was here"))
    cluster.wait(lambda: "Ada was here" in curl())


def test_an_entry_is_read_back(cluster, namespace):
    """C158."""
    cluster.kubectl("create", "-n", namespace, "-f", GUESTBOOK)
    for part in PARTS:
        cluster.kubectl("rollout", "status", f"deployment/guestbook-{part}", "-n", namespace, "--timeout=120s")
    write_and_read(cluster, namespace)
    cluster.kubectl("delete", "-n", namespace, "-f", GUESTBOOK, "--timeout=120s")
    for kind in ("pods", "services"):
        cluster.wait(lambda kind=kind: cluster.get(kind, "-n", namespace, "-l", "app=guestbook")["items"] == [])


@pytest.fixture
def without_addons(tmp_path):
    """A cluster whose installation of Windlass has none of the add-ons' files."""
    python = environment_without_addons(tmp_path / "venv")

    class Installed(Cluster):
        def windlass(self, *arguments, check=True):
            return self.run(str(python.with_name("windlass")), *arguments, check=check)

    environment = {**os.environ, "HOME": str(tmp_path), "KUBECONFIG": str(tmp_path / "d/admin.kubeconfig")}
    with private_network():
        machine = Installed(tmp_path / "d", free_port(), environment, runtime="process")
        try:
            yield machine
        finally:
            machine.down("--purge")


@pytest.mark.long
@pytest.mark.root
@pytest.mark.busybox
def test_it_runs_without_any_addon(without_addons):
    machine = without_addons
    assert "windlass dashboard" not in machine.up()
    import_busybox(machine)
    assert "offers no diagnosis" in machine.windlass("apply", "-f", GUESTBOOK, "--wait").stdout
    write_and_read(machine, "default")
    assert "guestbook-primary" in machine.windlass("describe", "deployment/guestbook-primary").stdout
    assert machine.windlass("exec", "deployment/guestbook-primary", "--", "echo", "here").stdout == "here\n"
    assert "node1" in machine.windlass("status", "--data-dir", str(machine.data_dir)).stdout
