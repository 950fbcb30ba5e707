"""Backups to an OpenSSH server and to SeaweedFS on loopback, with Debian's restic and with the newest one."""

import json
import os
import subprocess
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from tests.apps.guide import ROOT
from tests.support.restic import describe_tree, fill
from tests.support.trust import IS_CA, issue
from tests.support.waiting import is_listening, wait_until
from windlass.testing.ports import free_port
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.repository import Repository

pytestmark = [pytest.mark.root, pytest.mark.restic]
PROGRAMS = ROOT / "build/apps/backups/bin"
S3_KEYS = {"AWS_ACCESS_KEY_ID": "windlass-key-id", "AWS_SECRET_ACCESS_KEY": "windlass-secret-key"}


@contextmanager
def serving(port, *command):
    with subprocess.Popen(list(map(str, command))) as server:
        try:
            wait_until(lambda: is_listening(port), 120)
            yield
        finally:
            server.kill()


def generate_key(path):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", path], check=True)
    return path.with_suffix(".pub").read_text()


@pytest.fixture(params=["debian", "newest"], autouse=True)
def restic(request, monkeypatch):
    if request.param == "newest":
        monkeypatch.setenv("PATH", f"{PROGRAMS}:{os.environ['PATH']}")


@pytest.fixture
def sftp(tmp_path):
    port = free_port()
    host_key = generate_key(tmp_path / "host")
    generate_key(tmp_path / "user")
    (tmp_path / "config").write_text(
        f"ListenAddress 127.0.0.1:{port}\nHostKey {tmp_path}/host\nAuthorizedKeysFile {tmp_path}/user.pub\n"
        "StrictModes no\nPidFile none\nPasswordAuthentication no\nSubsystem sftp internal-sftp\nForceCommand internal-sftp\n"
    )
    # sshd needs /run/sshd, which only its service creates.
    script = f"mount -t tmpfs run /run && mkdir /run/sshd && exec /usr/sbin/sshd -De -f {tmp_path}/config"
    secret = {"ssh-privatekey": (tmp_path / "user").read_text(), "known_hosts": f"[127.0.0.1]:{port} {host_key}"}
    with serving(port, "unshare", "--mount", "sh", "-c", script):
        yield Repository(f"sftp://root@127.0.0.1:{port}/{tmp_path}/repository", {"password": "one", **secret})


@pytest.fixture(scope="module")
def seaweedfs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("s3")
    issue(folder, "ca", extension=IS_CA)
    issue(folder, "server", "ca")
    credentials = [dict(zip(("accessKey", "secretKey"), S3_KEYS.values(), strict=True))]
    identity = {"name": "windlass", "credentials": credentials, "actions": ["Admin", "Read", "Write", "List"]}
    (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
    options = (
        f"-ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -dir={folder} -master.volumeSizeLimitMB=16 "
        f"-volume.max=50 -filer.localSocket={folder}/filer -s3 -s3.localSocket={folder}/s3 -s3.config={folder}/s3.json "
        f"-s3.port=8333 -s3.port.iceberg=0 -s3.cert.file={folder}/server.crt -s3.key.file={folder}/server.key"
    )
    with serving(8333, PROGRAMS / "weed", "server", *options.split()):
        yield {
            "password": "one",
            "AWS_DEFAULT_REGION": "eu-west-1",
            "ca.crt": (folder / "ca.crt").read_text(),
            **S3_KEYS,
        }


@pytest.fixture
def s3(seaweedfs, tmp_path):
    return Repository(f"s3:https://localhost:8333/backups/{tmp_path.name}", seaweedfs)


async def back_up_and_restore(repository, folder: Path):
    assert not await repository.exists()
    await repository.initialize()
    await repository.add_key("two")
    on_node = replace(repository, secret={**repository.secret, "password": "two"})
    snapshot = await on_node.backup(fill(folder / "source"), series="db", tags={"cluster": "a"})
    (folder / "target").mkdir()
    await on_node.restore(snapshot, folder / "target")
    assert describe_tree(folder / "target") == describe_tree(folder / "source")
    await repository.check()
    await repository.forget([snapshot])
    await repository.prune({"cluster": "a"})
    assert await repository.snapshots() == []


async def failure_of(repository, **keys):
    with pytest.raises(ResticError) as raised:
        await replace(repository, secret={**repository.secret, **keys}).initialize()
    assert not any(key in str(raised.value) for key in S3_KEYS.values())
    return raised.value.reason


async def test_sftp(sftp, tmp_path):
    await back_up_and_restore(sftp, tmp_path)
    host = sftp.secret["known_hosts"].split()[0]
    assert await failure_of(sftp, known_hosts=f"{host} {generate_key(tmp_path / 'other')}") == "Untrusted"
    assert await failure_of(sftp, known_hosts="# none") == "Untrusted"
    assert await failure_of(sftp, **{"ssh-privatekey": (tmp_path / "other").read_text()}) == "Denied"
    assert await failure_of(replace(sftp, url=f"sftp://root@127.0.0.1:{free_port()}/closed")) == "Unreachable"


async def test_s3(s3, tmp_path, monkeypatch):
    await back_up_and_restore(s3, tmp_path)
    issue(tmp_path, "other", extension=IS_CA)
    assert await failure_of(s3, password="wrong") == "WrongPassword"
    assert await failure_of(s3, AWS_SECRET_ACCESS_KEY="wrong") == "Denied"
    assert await failure_of(s3, **{"ca.crt": (tmp_path / "other.crt").read_text()}) == "Untrusted"
    monkeypatch.setattr("windlass_backups.restic.repository.QUERY_STALL_SECONDS", 5)
    assert await failure_of(replace(s3, url=f"s3:https://localhost:{free_port()}/closed")) == "Unreachable"
