"""The examples of the guides for operators that need one machine. The tests run in order on one cluster."""

import os
import zipfile

import pytest

from tests.support.addons import build_wheel
from tests.support.cluster import Cluster
from tests.support.inboxes import MailServer
from tests.support.machines import QUICK_JVM
from tests.support.manual import opening
from tests.support.operators_shell import Machine, OperatorsShell
from tests.support.restic import PASSWORD, create_repository
from windlass_notify import plugin as notify

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.docker, pytest.mark.restic, pytest.mark.zookeeper]
VARYING = (
    r"(?<= )\d:\d\d:\d\d .*$",  # the history's measurements
    r"(?<=backup )[0-9a-f]{8}\b",
    r"\b\d+ (?:s|min)\b",
    r"\bpvc-[0-9a-f-]{36}",
    r"[\d.]+ of [\d.]+ MB",
)


@pytest.fixture(scope="module")
def machine(tmp_path_factory, dockerd):
    """A machine with Docker and the LAN address 192.0.2.1, on which no cluster runs yet."""
    root = tmp_path_factory.mktemp("operations")
    settings = {"HOME": str(root), "WINDLASS_DATA_DIR": str(root / "data"), "DOCKER_HOST": dockerd.endpoint}
    machine = Cluster(root / "data", 6443, os.environ | QUICK_JVM | settings)
    machine.run("ip", "link", "add", "lan", "up", "type", "bridge")
    try:
        machine.run("ip", "address", "add", "192.0.2.1/24", "dev", "lan")
        yield machine
    finally:
        machine.down("--purge")
        machine.run("ip", "link", "delete", "lan")


@pytest.fixture(scope="module")
def shell(machine):
    root = machine.data_dir.parent
    replacements = {
        "/mnt/backups/windlass": f"{root}/scheduled",
        "/mnt/backups": f"{root}/repository",
        "/root/backup-passphrase": f"{root}/passphrase",
    }
    machines = [Machine("machine1", machine.data_dir)]
    return OperatorsShell(machine.environment, root, replacements, VARYING, machines=machines)


def test_a_cluster_starts_and_stops(machine, shell):
    shell.follow_example("operate/clusters.md")
    machine.windlass("up")


def test_the_metrics_are_read_with_a_token(shell):
    shell.follow_example("operate/monitoring.md")


def test_a_deleted_job_is_in_the_history(shell):
    shell.follow_example("operate/history.md")


def test_a_volume_is_backed_up_and_restored(shell):
    create_repository(shell.folder / "repository")  # whose key is quicker to derive than restic's
    shell.replacements["openssl rand -base64 32 > password.txt"] = f"echo '{PASSWORD}' > password.txt"
    shell.follow_example("operate/backups.md#volume-backups")


def test_a_lost_cluster_is_restored(machine, shell, dockerd):
    machine.down("--purge")
    dockerd.docker("image", "prune", "--all", "--force")
    shell.replacements["password.txt\nrestoring"] = "password.txt -- --node-name machine1\nrestoring"
    shell.follow_example("operate/backups.md#disaster-recovery")


def test_the_ca_is_replaced(machine, shell):
    before = (machine.data_dir / "pki/ca.crt").read_text()
    shell.follow_example("operate/access_control.md#replace-the-ca-and-keys")
    assert before not in (machine.data_dir / "pki/ca.crt").read_text()


def test_the_cluster_is_converted_to_zookeeper(shell):
    shell.follow_example("operate/high_availability.md#growing-a-cluster")


def test_a_server_takes_its_first_backup(machine, shell):
    machine.down("--purge")
    shell.follow_example("operate/production.md")


@pytest.mark.windlass(plugins=[notify], nodes=0)
def test_a_new_target_gets_the_test_mail(windlass_cluster, tmp_path):
    """The test cluster has the extension already, and the command finds it on its path."""
    with zipfile.ZipFile(build_wheel("notify", tmp_path)) as wheel:
        wheel.extractall(tmp_path / "site")
    environment = os.environ | {"KUBECONFIG": str(windlass_cluster.kubeconfig), "PYTHONPATH": str(tmp_path / "site")}
    with MailServer() as server:
        replacements = {"127.0.0.1:2525": server.address, "windlass plugins install": ":"}
        shell = OperatorsShell(environment, tmp_path, replacements, machines=[Machine("laptop", tmp_path / "data")])
        shell.follow_example("operate/monitoring.md#notifications")
    (mail,) = server.received
    assert f"Subject: {mail['Subject']}\n\n{mail.get_content().strip()}\n" in opening(
        "operate/monitoring.md#notifications"
    )
