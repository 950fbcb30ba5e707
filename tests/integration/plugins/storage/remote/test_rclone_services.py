"""What a real rclone sends to S3 and WebDAV servers."""

from base64 import b64encode

import pytest

from tests.support.bucket import serving_bucket
from tests.support.remote_storage import Node, parameters_of
from windlass import VolumeDriverError
from windlass_storage.remote.rclone.files import RcloneFiles
from windlass_storage.remote.share import DRIVER, parse_address

pytestmark = pytest.mark.rclone
AWKWARD = ["`a`b", "a%(type)sb", '"""a"""b', '"a"', "'a", "#a;b #c", " a ", "a\\", "$HOME", "a\tb\u00a0ü"]


@pytest.fixture
def server():
    with serving_bucket() as bucket:
        yield bucket


def bucket_of(server, directory, **more):
    return RcloneFiles(directory, parse_address("s3://bucket/prefix"), server.secret | more)


def test_upload_succeeds_where_versions_are_not_served(server, tmp_path):
    files = bucket_of(server, tmp_path)
    files.write("file", "text")
    assert files.read("file") == "text"


def test_removal_leaves_the_versions(server, tmp_path):
    server.objects = dict.fromkeys(["prefix/volume/a", "prefix/volume/b/c", "prefix/volume2/a"], b"")
    files = bucket_of(server, tmp_path)
    for _ in range(2):
        files.remove_tree("volume")
    assert list(server.objects) == ["prefix/volume2/a"]
    assert not [request.path for request in server.requests if "version" in request.path]


def test_directory_is_not_taken_for_a_file(server, tmp_path):
    server.objects = dict.fromkeys(["prefix/volume", "prefix/volume/a", "prefix/volume/emptied/"], b"")
    files = bucket_of(server, tmp_path)
    assert files.names("volume") == ["a"]
    files.remove_tree("volume")
    assert files.names("volume") == []


@pytest.mark.parametrize("value", ["`a`b", "a%(type)sb", '"""a"""b', "#a;b #c"])
def test_plain_secret_arrives_unchanged(server, tmp_path, value):
    bucket_of(server, tmp_path, session_token=value).names("")
    assert server.requests[-1].headers["X-Amz-Security-Token"] == value


def test_obscured_password_and_user_arrive_unchanged(server, tmp_path):
    address = parse_address(f"webdav://%60app%60@127.0.0.1:{server.server_port}/missing")
    for password in AWKWARD:
        RcloneFiles(tmp_path, address, {"pass": password}).names("")
        expected = b64encode(f"`app`:{password}".encode()).decode()
        assert server.requests[-1].headers["Authorization"] == f"Basic {expected}"


async def test_no_call_starts_rclone_before_the_secret_is_known(tmp_path, monkeypatch):
    commands = []
    monkeypatch.setattr("windlass_storage.remote.rclone.files.run", lambda *command, **_: commands.append(command))
    node = Node(tmp_path / "node1")
    source = {"driver": DRIVER, "volumeHandle": "pvc-1", "volumeAttributes": parameters_of("s3://private")}
    volume = {"metadata": {"name": "pvc-1"}, "spec": {"csi": source}}
    assert "was not contacted" in await node.condition(volume)
    for call in (node.mount, node.driver.delete_volume, lambda _: node.create("s3://private")):
        with pytest.raises(VolumeDriverError, match="was not contacted"):
            await call(volume)
    await node.driver.node_interrupt_volume(volume, node.staging)
    await node.unmount(volume)
    assert not commands
