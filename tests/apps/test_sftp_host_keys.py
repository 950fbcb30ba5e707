"""Remote storage on an OpenSSH server of which `known_hosts` has only one key."""

import subprocess

import pytest

from tests.apps.test_backup_servers import generate_key, serving
from windlass.testing.ports import free_port
from windlass_storage.remote.rclone.files import RcloneFiles
from windlass_storage.remote.share import parse_address
from windlass_storage.remote.worker.layout import ShareError

pytestmark = [pytest.mark.root, pytest.mark.rclone]
TYPES = ("ed25519", "ecdsa", "rsa")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("sshd")


@pytest.fixture(scope="module")
def port(folder):
    port = free_port()
    generate_key(folder / "user")
    settings = [f"ListenAddress 127.0.0.1:{port}", f"AuthorizedKeysFile {folder}/user.pub", "StrictModes no"]
    settings += ["PidFile none", "Subsystem sftp internal-sftp", "ForceCommand internal-sftp"]
    for key_type in TYPES:
        subprocess.run(["ssh-keygen", "-q", "-t", key_type, "-N", "", "-f", folder / key_type], check=True)
        settings.append(f"HostKey {folder}/{key_type}")
    (folder / "config").write_text("\n".join(settings))
    script = f"mount -t tmpfs run /run && mkdir /run/sshd && exec /usr/sbin/sshd -De -f {folder}/config"
    with serving(port, "unshare", "--mount", "sh", "-c", script):
        yield port


def names_with(known_hosts, folder, port, directory):
    secret = {"key_file": (folder / "user").read_text(), "known_hosts_file": known_hosts}
    return RcloneFiles(directory, parse_address(f"sftp://root@127.0.0.1:{port}{folder}"), secret).names("")


@pytest.mark.parametrize("key_type", TYPES)
def test_any_one_hashed_key_is_enough(folder, port, tmp_path, key_type):
    known_hosts = subprocess.check_output(["ssh-keyscan", "-H", f"-p{port}", f"-t{key_type}", "127.0.0.1"], text=True)
    assert "config" in names_with(known_hosts, folder, port, tmp_path)


def test_server_with_another_key_is_rejected(folder, port, tmp_path):
    known_hosts = f"[127.0.0.1]:{port} {generate_key(tmp_path / 'other')}"
    with pytest.raises(ShareError, match=rf"key mismatch.*`ssh-keyscan -p {port} 127\.0\.0\.1`"):
        names_with(known_hosts, folder, port, tmp_path)
