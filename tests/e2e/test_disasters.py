"""The manual's disaster procedures on one machine, with the commands of its pages. The tests run in order."""

import os
import shutil

import pytest

from tests.support.cluster import Cluster
from tests.support.machines import QUICK_JVM
from tests.support.manual import Shell
from tests.support.operators_shell import Machine, OperatorsShell
from windlass.testing.ports import free_port
from windlass.testing.zookeeper import Ensemble

pytestmark = [pytest.mark.long, pytest.mark.zookeeper]


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    root = tmp_path_factory.mktemp("disasters")
    settings = {"HOME": str(root), "WINDLASS_DATA_DIR": str(root / "data"), "WINDLASS_BACKUP_PASSPHRASE": "secret"}
    machine = Cluster(root / "data", free_port(), os.environ | QUICK_JVM | settings, runtime="hollow")
    try:
        machine.up()
        write(machine, "saved")
        yield machine
    finally:
        machine.down("--purge")


@pytest.fixture(scope="module")
def shell(machine):
    shell = Shell(machine.environment, machine.data_dir.parent, {"/var/lib/windlass": str(machine.data_dir)})
    shell.follow("operate/backups.md#backup-files", "Back up")
    return shell


def write(machine, name):
    fresh(machine).create("default", {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})


def names(machine):
    return {item["metadata"]["name"] for item in fresh(machine).get("configmaps")["items"]} - {"kube-root-ca.crt"}


def fresh(machine):
    """Drop the connection to the previous API server."""
    vars(machine).pop("api", None)
    return machine


def failure_of_up(machine):
    result = machine.windlass("up", check=False)
    assert result.returncode != 0
    return result.stderr


def damage(paths):
    for path in paths:
        path.write_bytes(b"damaged!" * 1024)


def test_a_backup_undoes_a_mistake(machine, tmp_path):
    shell = OperatorsShell(machine.environment, tmp_path, machines=[Machine("node1", machine.data_dir)])
    shell.follow_example("operate/backups.md#backup-files")
    assert names(machine) == {"saved"}


def test_a_plugin_adds_to_the_plan(machine, tmp_path):
    Shell(machine.environment, tmp_path).follow_example("extend/restores.md")


def test_a_corrupt_database_is_replaced_by_a_backup(machine, shell):
    write(machine, "later")
    machine.down("--keep-pods")
    damage(machine.data_dir.glob("state.db*"))
    assert "is corrupt" in failure_of_up(machine)
    shell.follow("operate/backups.md", "Restore")
    assert names(machine) == {"saved"}


@pytest.mark.sqlite3
def test_an_unreadable_object_is_deleted(machine, shell):
    write(machine, "settings")
    machine.down("--keep-pods")
    key = "core/configmaps/default/settings"
    machine.run("sqlite3", machine.data_dir / "state.db", f"UPDATE objects SET value = x'7b' WHERE key = '{key}'")
    machine.windlass("up")
    assert key in machine.windlass("status", check=False).stderr
    machine.down("--keep-pods")
    shell.follow("operate/troubleshooting.md", "The store is damaged or unavailable")
    machine.windlass("up")
    assert key not in machine.windlass("status", check=False).stderr
    assert names(machine) == {"saved"}


def test_a_cluster_without_its_store_starts_empty_only_on_request(machine):
    machine.down("--keep-pods")
    for path in machine.data_dir.glob("state.db*"):
        path.unlink()
    assert "is missing" in failure_of_up(machine)
    (machine.data_dir / "used-stores").unlink()
    machine.windlass("up")
    assert names(machine) == set()


def test_a_new_machine_replaces_the_only_control_plane(machine, shell):
    authority = (machine.data_dir / "pki/ca.crt").read_bytes()
    machine.down("--purge")
    shell.follow("operate/backups.md", "Replace the only control plane")
    assert (names(machine), (machine.data_dir / "pki/ca.crt").read_bytes()) == ({"saved"}, authority)


def test_a_cluster_whose_keys_are_lost_gets_a_new_identity(machine):
    machine.down("--keep-pods")
    shutil.rmtree(machine.data_dir / "pki")
    assert "another CA" in failure_of_up(machine)
    machine.windlass("reset-identity")
    machine.windlass("up")
    assert names(machine) == {"saved"}


def test_the_objects_move_to_your_own_ensemble_and_outlive_the_machine(machine, shell, tmp_path):
    ensemble = Ensemble(tmp_path)
    ensemble.start()
    try:
        shell.replacements["192.0.2.21:2181"] = ensemble.hosts
        shell.follow("operate/backups.md", "Move to another store")
        shell.follow("operate/backups.md#backup-files", "Back up")
        write(machine, "later")
        machine.down()
        shutil.rmtree(machine.data_dir)
        shell.run("windlass restore cluster.backup --keys-only; windlass up")
        assert names(machine) == {"saved", "later"}
        machine.down()
    finally:
        ensemble.stop()
    assert "ZooKeeper" in machine.windlass("restore", shell.folder / "cluster.backup", "--force", check=False).stderr


def test_the_only_member_of_an_ensemble_is_restored_after_its_files_are_damaged(machine, shell):
    shell.run("windlass restore cluster.backup --store zookeeper; windlass up --store zookeeper")
    machine.down("--keep-pods")
    damage(machine.data_dir.glob("zookeeper/data/version-2/*.*"))
    assert "zookeeper exited" in failure_of_up(machine)
    shell.follow("operate/backups.md", "Restore")
    assert names(machine) == {"saved"}
    assert list(machine.data_dir.glob("zookeeper.corrupt-*/data/version-2/snapshot.*"))


def test_the_objects_move_from_the_built_in_ensemble_to_sqlite(machine, shell):
    shell.replacements = {"zookeeper://192.0.2.21:2181/windlass": "sqlite"}
    assert "store sqlite" in shell.follow("operate/backups.md", "Move to another store")
    assert names(machine) == {"saved"}
    assert not (machine.data_dir / "run/zookeeper.json").exists()
