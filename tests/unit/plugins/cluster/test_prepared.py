"""A key and tokens that are prepared before their cluster."""

import json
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
from windlass_cluster.commands.join import _verify_cluster
from windlass_cluster.joining import bootstrap, prepared
from windlass_cluster.joining.bootstrap import Joining, NotYetError, cluster_info, known_authorities
from windlass_cluster.joining.endorsement import ENDORSEMENT, endorse, is_endorsed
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
    CLUSTER.save(data_dir)
    shutil.rmtree(data_dir.pki)
    CertificateAuthority(data_dir.pki)
    files.check(CLUSTER, data_dir)
    files.install_authority(data_dir)
    files.admit_machines(CLUSTER, data_dir)
    assert "its tokens are not used" in capsys.readouterr().err


def test_the_prepared_key_only_vouches_for_a_ca_that_the_machine_creates(directory, data_dir):
    files = Prepared.read(directory, None)
    files.install_authority(data_dir)
    (own,) = known_authorities(data_dir)
    files.check(CLUSTER, data_dir)  # as after an interrupted first start
    files.install_authority(data_dir)
    prepared_hash = certificate_key_hash(files.certificate)
    assert known_authorities(data_dir) == {own} != {prepared_hash}
    assert not [path for path in data_dir.root.rglob("*") if path.is_file() and files.key in path.read_bytes()]
    assert is_endorsed(own, (data_dir.root / ENDORSEMENT).read_text(), prepared_hash)
    assert prepared.check_prepared_ca(data_dir) is None


def test_a_prepared_key_that_an_earlier_release_made_the_cas_is_reported(directory, data_dir):
    shutil.copytree(directory, data_dir.pki, dirs_exist_ok=True)
    assert prepared.check_prepared_ca(data_dir) is None
    (data_dir.root / prepared.INSTALLED_CA).write_text((directory / "ca-cert-hash").read_text().strip())
    assert "rotate-ca" in prepared.check_prepared_ca(data_dir).fix


@pytest.mark.parametrize("text", ["", "[]", "{}", '{"certificate": 1}', '{"certificate": "x", "signature": ""}', None])
def test_a_malformed_endorsement_vouches_for_nothing(text):
    assert not is_endorsed("sha256:1", text, "sha256:2")


@pytest.fixture
def publish(directory, monkeypatch):
    """Serve a cluster-info with a CA and an endorsement. Return a join with the prepared hash."""

    def serve(pki, endorsement):
        info = cluster_info("https://192.0.2.1:6443", (pki / "ca.crt").read_bytes())
        info["data"][ENDORSEMENT] = endorsement
        monkeypatch.setattr(bootstrap, "fetch", lambda *_, **__: (200, json.dumps(info).encode()))
        return Joining("https://192.0.2.1:6443", "", (directory / "ca-cert-hash").read_text().strip())

    return serve


def test_a_machine_accepts_only_the_ca_that_the_prepared_key_has_signed(directory, data_dir, tmp_path, publish):
    Prepared.read(directory, None).install_authority(data_dir)
    genuine = (data_dir.root / ENDORSEMENT).read_text()
    verified = _verify_cluster(publish(data_dir.pki, genuine), DataDir(tmp_path / "new"), is_new=True)
    assert {verified.ca_hash} == known_authorities(data_dir)
    other = CertificateAuthority(tmp_path / "other").directory
    certificate = (other / "ca.crt").read_bytes()
    self_made = endorse(certificate_key_hash(certificate), certificate, (other / "ca.key").read_bytes())
    for endorsement in (genuine, self_made, ""):
        with pytest.raises(bootstrap.JoinError, match="does not match --ca-cert-hash"):
            publish(other, endorsement).with_endorsed_ca().read_info()


def test_the_prepared_key_never_gives_a_node_another_ca(directory, data_dir, tmp_path, publish, monkeypatch):
    files = Prepared.read(directory, None)
    other = DataDir(tmp_path / "other")
    other.prepare()
    for one in (data_dir, other):
        files.install_authority(one)
    joining = publish(data_dir.pki, (data_dir.root / ENDORSEMENT).read_text())
    assert {_verify_cluster(joining, data_dir, is_new=False).ca_hash} == known_authorities(data_dir)
    assert joining.with_endorsed_ca(known_authorities(other)) == joining
    with pytest.raises(ConfigError, match="belongs to another cluster"):
        _verify_cluster(joining, other, is_new=False)
    monkeypatch.setattr(bootstrap, "fetch", lambda *_, **__: (0, b"Connection refused"))
    with pytest.raises(NotYetError, match="cannot be verified"):
        _verify_cluster(joining, data_dir, is_new=False)
    (own,) = known_authorities(data_dir)
    with_own_hash = replace(joining, ca_hash=own)
    assert _verify_cluster(with_own_hash, data_dir, is_new=False) == with_own_hash  # needs no server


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
