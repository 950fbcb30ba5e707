"""The guides to plugins, followed on one cluster. It is not a shared one, because they restart it."""

import os
import shutil
from pathlib import Path

import pytest

from tests.support.cluster import SHORT_LIVED_GO, Cluster
from tests.support.containers import import_busybox
from tests.support.manual import Shell
from tests.support.repository import ROOT
from windlass.testing.ports import free_port

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.busybox, pytest.mark.kubectl]

OFFLINE = {"PIP_NO_INDEX": "1", "PIP_NO_BUILD_ISOLATION": "0"}  # pip reads "0" as "no isolation"
REJECTED = ("| windlass apply -f -", "web-2/retirement -f -", "-n home-bob")
"""The ends of the commands that are meant to fail. Their output is still compared."""


@pytest.fixture(scope="module")
def shell(tmp_path_factory):
    root = tmp_path_factory.mktemp("guides")
    places = {"HOME": str(root), "WINDLASS_DATA_DIR": f"{root}/data", "KUBECONFIG": f"{root}/data/admin.kubeconfig"}
    cluster = Cluster(root / "data", free_port(), os.environ | places | OFFLINE | SHORT_LIVED_GO, runtime="process")
    (root / "backups").mkdir()
    replacements = {"/var/backups": f"{root}/backups", "install --cluster": "install --settle-seconds 0 --cluster"}
    replacements |= {f"{end}\n": f"{end} || true\n" for end in REJECTED}
    shell = Shell(cluster.environment, root, replacements)
    Path(shell.path, "kubectl").symlink_to(shutil.which("kubectl"))
    try:
        cluster.up()
        cluster.wait_untainted()
        import_busybox(cluster)
        yield shell
    finally:
        cluster.down("--purge", "--grace=0")


def test_a_plugin_in_one_file(shell):
    shell.follow_example("extend/tutorial.md")


def test_custom_kinds(shell):
    shell.follow_example("extend/operators.md#custom-kinds")


def test_operators(shell):
    shell.follow_example("extend/operators.md#controllers-as-handlers")
    assert list((shell.folder / "backups").iterdir()) == []


def test_routes(shell):
    shell.follow_example("extend/api_server.md#extending-the-api")


def test_server_plugins(shell):
    shell.follow_example("extend/api_server.md#plugins-in-the-api-server")


def test_device_drivers(shell):
    shell.follow_example("extend/drivers.md#devices-dns-and-container-events")


def test_authorizers(shell):
    shell.follow_example("extend/api_server.md#stores-authenticators-and-authorizers")


def test_installing_on_the_cluster(shell):
    example = "examples/plugins/cost-aware"
    shutil.copytree(ROOT / example, shell.folder / example)  # building it leaves files
    shell.follow_example("extend/plugins.md")
