"""A CA and tokens that are prepared before their cluster."""

import shutil
import stat
from dataclasses import replace
from datetime import timedelta

import pytest

from tests.support.api_server import serving
from tests.support.command_line import run_windlass
from windlass.apis.resources import SECRETS
from windlass.auth.pki import CertificateAuthority, certificate_key_hash
from windlass.cli.local.datadir import DataDir
from windlass.client import Client
from windlass.errors import ConfigError
from windlass_auth.authenticators.bootstrap_tokens import NAMESPACE, SECRET_PREFIX
from windlass_cluster.cluster import Cluster
from windlass_cluster.joining import prepared
from windlass_cluster.joining.prepared import Prepared
from windlass_cluster.joining.tokens import Invitations

CLUSTER = Cluster("sqlite", "hollow", 6443, "first", "192.0.2.1", "", network="none")


@pytest.fixture
def directory(tmp_path):
    assert run_windlass(["token", "prepare", str(tmp_path / "prepared")]).exit_code == 0
    return tmp_path / "prepared"


@pytest.fixture
def data_dir(tmp_path):
    found = DataDir(tmp_path / "data")
    found.prepare()
    return found


def test_the_files_are_private_and_never_overwritten(directory):
    before = {path.name: path.read_bytes() for path in directory.iterdir()}
    assert before.keys() == {"ca.crt", "ca.key", "ca-cert-hash", "token"}
    assert {stat.S_IMODE(path.stat().st_mode) for path in directory.iterdir()} == {0o600}
    assert before["ca-cert-hash"].decode().strip() == certificate_key_hash(before["ca.crt"])
    assert "is not empty" in run_windlass(["token", "prepare", str(directory)]).output
    assert {path.name: path.read_bytes() for path in directory.iterdir()} == before


@pytest.mark.parametrize("name", ["ca.crt", "ca.key", "token"])
@pytest.mark.parametrize("content", [None, b"", b"hush\xff"])
def test_a_missing_or_damaged_file_is_named_but_not_quoted(directory, name, content):
    (directory / name).unlink()
    if content is not None:
        (directory / name).write_bytes(content)
    with pytest.raises(ConfigError, match=name) as raised:
        Prepared.read(directory, None)
    assert "hush" not in str(raised.value)


def test_the_key_of_another_ca_is_rejected(directory, tmp_path):
    shutil.copy(CertificateAuthority(tmp_path / "other").directory / "ca.key", directory)
    with pytest.raises(ConfigError, match="one CA's certificate and its EC key"):
        Prepared.read(directory, None)


def test_an_existing_ca_is_never_replaced(directory, data_dir):
    own = CertificateAuthority(data_dir.pki).certificate_path.read_bytes()
    files = Prepared.read(directory, None)
    with pytest.raises(ConfigError, match="has another CA"):
        files.check(CLUSTER, data_dir)
    files.install_authority(data_dir)
    assert (data_dir.pki / "ca.crt").read_bytes() == own


def test_a_cluster_starts_after_its_prepared_ca_was_rotated(directory, data_dir, capsys):
    files = Prepared.read(directory, None)
    files.install_authority(data_dir)
    shutil.rmtree(data_dir.pki)
    CertificateAuthority(data_dir.pki)
    files.check(CLUSTER, data_dir)
    files.admit_machines(CLUSTER, data_dir)
    assert "its tokens are not used" in capsys.readouterr().err


def test_a_cluster_that_nobody_could_join_is_rejected(directory, data_dir, tmp_path):
    with pytest.raises(ConfigError, match="--node-ip"):
        Prepared.read(directory, None).check(replace(CLUSTER, auto_node_ip=True), data_dir)
    with pytest.raises(ConfigError, match="is a worker"):
        Prepared.read(directory, None).check(replace(CLUSTER, joined="https://192.0.2.2:6443"), data_dir)
    prepared.prepare(tmp_path / "several", control_plane=True)
    with pytest.raises(ConfigError, match="shared store"):
        Prepared.read(tmp_path / "several", None).check(CLUSTER, data_dir)


async def test_a_deleted_or_expired_token_does_not_come_back(directory, data_dir):
    invitations = Invitations(CLUSTER, data_dir)
    (token,) = Prepared.read(directory, timedelta(microseconds=1)).tokens
    async with serving(data_dir.root) as server:
        client = Client(server.transport)
        assert await prepared._store_unused(client, invitations, (token,))
        renewed = replace(token, ttl=timedelta(hours=1))
        assert not await prepared._store_unused(client, invitations, (renewed,))
        assert (await prepared._describe(client, token)).startswith("has expired")
        await client.delete(SECRETS, SECRET_PREFIX + token.identifier, NAMESPACE)
        assert not await prepared._store_unused(client, invitations, (renewed,))
        assert (await prepared._describe(client, token)).startswith("was deleted")
