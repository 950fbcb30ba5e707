"""One machine with `--store zookeeper`: who may connect to its member, certificate renewal, and a restore."""

import json
import os
import socket
import ssl
from contextlib import suppress

import pytest

from tests.support.cluster import Cluster
from tests.support.machines import QUICK_JVM
from tests.support.operators_shell import Machine, OperatorsShell
from windlass.auth.pki import CertificateAuthority
from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.store.zookeeper.reconfiguration import query_mode
from windlass.testing.ports import free_port
from windlass_cluster.zookeeper.member_dir import MemberDir

pytestmark = [pytest.mark.zookeeper, pytest.mark.long]
GUARD_SECONDS = 60


def cluster_in(root):
    environment = {**os.environ, **QUICK_JVM, "HOME": str(root), "WINDLASS_DATA_DIR": str(root / "data")}
    return Cluster(
        root / "data", free_port(), environment | {"WINDLASS_BACKUP_PASSPHRASE": "secret"}, "zookeeper", "hollow"
    )


@pytest.fixture(scope="module")
def managed(tmp_path_factory):
    cluster = cluster_in(tmp_path_factory.mktemp("member"))
    machine = Machine("node1", cluster.data_dir, options=f"--port {cluster.port} --runtime hollow")
    replacements = {"machine1": "node1", "runtime process": "runtime hollow"}
    shell = OperatorsShell(cluster.environment, cluster.data_dir.parent, replacements, machines=[machine])
    try:
        shell.follow_example("reference/zookeeper.md")
        yield cluster
    finally:
        cluster.down("--purge")
    assert not cluster.data_dir.exists()


@pytest.fixture
def member_dir(managed):
    return MemberDir(DataDir(managed.data_dir))


def context_of(member_dir, user):
    context = ssl.create_default_context(cafile=member_dir.files.tls["ca"])
    context.maximum_version = (
        ssl.TLSVersion.TLSv1_2
    )  # with 1.3, the client's handshake ends before the server's verdict
    if user:
        context.load_cert_chain(member_dir.data_dir.pki / f"{user}.crt", member_dir.data_dir.pki / f"{user}.key")
    return context


def handshake(member_dir, port, user):
    with socket.create_connection(("127.0.0.1", port), GUARD_SECONDS) as connection:
        context_of(member_dir, user).wrap_socket(connection, server_hostname="127.0.0.1").close()


def test_only_the_ensembles_own_certificates_open_its_ports(member_dir):
    for port in range(member_dir.member.port, member_dir.member.port + 3):
        for user in ("", "node-node1", "admin"):
            with pytest.raises((ssl.SSLError, ConnectionError)):
                handshake(member_dir, port, user)
        handshake(member_dir, port, "zookeeper/member")
    with (
        socket.create_connection(("127.0.0.1", member_dir.member.port), GUARD_SECONDS) as plain,
        suppress(ConnectionError),
    ):
        plain.sendall(b"srvr\n" * 10)
        assert b"Mode" not in plain.recv(4096)


def test_the_member_listens_on_three_ports_of_loopback(managed, member_dir):
    (jvm,) = managed.run("pgrep", "-P", str(managed.process("zookeeper"))).stdout.split()
    listeners = [line.split()[4] for line in managed.run("ss", "-Hltunp").stdout.splitlines() if f"pid={jvm}," in line]
    addresses = {one.replace("[::ffff:", "").replace("]", "") for one in listeners}
    assert addresses == {f"127.0.0.1:{member_dir.member.port + offset}" for offset in range(3)}


def test_the_status_and_the_node_show_the_control_plane(managed, member_dir):
    status = json.loads(managed.windlass("status", "-o", "json").stdout)["zookeeper"]
    assert (status["leader"], status["toleratedFailures"]) == ("node1", 0)
    assert "node-role.kubernetes.io/control-plane" in managed.get("node", "node1")["metadata"]["labels"]
    assert "the only control plane" in managed.windlass("remove", "node1", check=False).stderr
    assert member_dir.exists


def test_a_renewed_certificate_is_served_without_a_command(managed, member_dir):
    path = member_dir.files.pki / "member.crt"
    write_private(path, renewed := CertificateAuthority(member_dir.files.pki).renew(path.read_bytes()))
    context = context_of(member_dir, "zookeeper/member")

    def serves_it():
        with suppress(OSError), socket.create_connection(("127.0.0.1", member_dir.member.port), GUARD_SECONDS) as plain:
            with context.wrap_socket(plain, server_hostname="127.0.0.1") as connection:
                served = connection.getpeercert(binary_form=True)
            is_leading = query_mode("127.0.0.1", member_dir.member.port, context, GUARD_SECONDS) == "leader"
            return is_leading and served == ssl.PEM_cert_to_DER_cert(renewed.decode())
        return False

    managed.wait(serves_it)
    managed.wait(lambda: managed.windlass("status", check=False).returncode == 0)


def test_a_backup_is_restored_into_a_new_ensemble(managed, member_dir, tmp_path):
    managed.create("default", {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "data": {"k": "dg=="}})
    managed.windlass("backup", "--include-keys", str(tmp_path / "backup"))
    authority = (member_dir.files.pki / "ca.crt").read_bytes()
    managed.down("--purge")
    managed.windlass("restore", str(tmp_path / "backup"))
    managed.windlass("up")
    assert managed.get("secret", "s")["data"] == {"k": "dg=="}
    assert (member_dir.member.name, (member_dir.files.pki / "ca.crt").read_bytes() != authority) == ("node1", True)
