"""A file that the server does not take is an error for its program, stays reported, and overwrites nothing newer."""

import errno
import json
import os
import shutil
import subprocess
from dataclasses import replace

import pytest

from tests.support.bucket import serving_bucket
from tests.support.remote_mounts import DATA, Mount, remote_volume
from tests.support.waiting import wait_until
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.unsent_writes import UnsentWrites
from windlass_storage.remote.driver import RemoteDriver
from windlass_storage.remote.rclone.daemon import Daemon
from windlass_storage.remote.worker.layout import ShareError

pytestmark = [pytest.mark.root, pytest.mark.rclone]
LARGE = b"x" * 100_000


@pytest.fixture
def volume(tmp_path):
    with remote_volume("s3", tmp_path) as created:
        yield created


def write_in_vain(path, data, mode="wb"):
    with pytest.raises(OSError, match=r"No space|Input/output") as raised, path.open(mode) as file:
        file.write(data)
    return raised.value.errno


def open_and_crash(mount, name, data):
    """Leave a changed file that no program has closed."""
    descriptor = os.open(mount / name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.write(descriptor, data)
    mount.crash()
    with pytest.raises(OSError, match="not connected"):
        os.close(descriptor)


def lose_power(mount):
    for path in mount.directory.glob("rclone/*/spool/*.json"):
        path.write_text(json.dumps(json.loads(path.read_text()) | {"boot_id": "earlier"}))


@pytest.mark.parametrize("kind", ["webdav", "sftp", "s3"])
def test_full_server_keeps_the_former_version_and_gets_the_new_one_later(kind, tmp_path):
    with remote_volume(kind, tmp_path) as volume:
        mount = volume.mount()
        (mount / "dump").write_bytes(b"former")
        volume.fill()
        write_in_vain(mount / "dump", LARGE)
        assert volume.files() == {"dump": b"former"}
        assert mount.unsent().waiting == ["dump"]
        assert mount.unsent().error
        assert (mount / "dump").read_bytes() == LARGE
        volume.make_room()
        mount.wait_for_uploads()
        assert volume.files() == {"dump": LARGE}
        assert mount.unsent() == UnsentWrites([], "", [], [])


@pytest.mark.parametrize("kind", ["webdav", "sftp"])
def test_new_file_that_does_not_fit_leaves_nothing_on_the_server(kind, tmp_path):
    with remote_volume(kind, tmp_path) as volume:
        mount = volume.mount()
        volume.fill()
        os.truncate(volume.server.root / "ballast", 63 << 20)
        write_in_vain(mount / "dump", LARGE * 20)
        assert volume.files() == {}
        (mount / "dump").unlink()
        (mount / "small").write_bytes(LARGE)
        assert volume.files() == {"small": LARGE}


def test_file_that_does_not_fit_on_the_node_leaves_its_floor_free(volume):
    mount = Mount(volume, "node1")
    mount.directory.mkdir()
    mounts.mount_tmpfs(str(mount.directory), size_bytes=20 << 20, mode=0o700, group=None)
    mount.start()
    RemoteDriver(mount.directory, "node1").keep_free(15 << 20, 0)
    with (mount / "dump").open("wb", buffering=0) as file:
        with pytest.raises(OSError, match="No space"):
            file.writelines([LARGE] * 200)
        assert 15 << 20 < shutil.disk_usage(mount.directory).free < 16 << 20
    (mount / "small").write_bytes(LARGE)
    assert volume.files()["small"] == LARGE


def test_command_gets_the_error_of_its_redirection(volume):
    mount = volume.mount()
    volume.fill()
    done = subprocess.run(
        ["sh", "-c", "/bin/echo text >file; exit $?"], cwd=mount.path, capture_output=True, check=False
    )
    assert b"No space left" in done.stderr


def test_unsent_file_replaces_no_other_and_can_be_deleted(volume):
    mount = volume.mount()
    (mount / "state").write_bytes(b"good")
    volume.fill()
    assert write_in_vain(mount / "state.new", b"unsent") == errno.ENOSPC
    with pytest.raises(OSError, match="No space"):
        (mount / "state.new").replace(mount / "state")
    (mount / "state.new").unlink()
    assert mount.unsent().waiting == []
    assert volume.files() == {"state": b"good"}


def test_unsent_file_follows_its_directory_through_a_crash(volume):
    mount = volume.mount()
    (mount / "draft").mkdir()
    del volume.bucket.objects[f"{DATA}/draft/.windlass-directory"]  # a full bucket could not move it
    volume.fill()
    write_in_vain(mount / "draft/file", b"text")
    (mount / "draft").rename(mount / "final")
    mount.crash()
    lose_power(mount)
    assert mount.unsent().waiting == ["final/file"]
    volume.make_room()
    mount.start().wait_for_uploads()
    assert volume.files() == {"final/file": b"text"}


@pytest.mark.parametrize("before", [None, b"one"])
@pytest.mark.parametrize("after", [b"", b"new"])
def test_returning_node_does_not_overwrite_a_shared_file(volume, before, after):
    mount = volume.mount()
    if before is not None:
        (mount / "state").write_bytes(before)
    open_and_crash(mount, "state", b"old")
    (volume.mount("node2") / "state").write_bytes(after)
    mount.start().wait_for_uploads()
    assert volume.files() == {"state": after}
    assert mount.set_aside() == {"state": b"old"}
    assert (mount / "state").read_bytes() == after


def test_failed_append_is_not_added_to_a_newer_file(volume):
    mount = volume.mount()
    (mount / "log").write_bytes(b"first")
    volume.fill()
    write_in_vain(mount / "log", b" stale", "ab")
    volume.bucket.objects[f"{DATA}/log"] = b"newer content"
    volume.make_room()
    mount.wait_for_uploads()
    assert volume.files() == {"log": b"newer content"}
    assert mount.set_aside() == {"log": b"first stale"}


def test_set_aside_files_are_reported_until_their_directory_is_deleted(volume):
    mount = volume.mount()
    for content in (b"first", b"second"):
        open_and_crash(mount.start(), "state", content)
        mount.service.fence(mount.staging)
    mount.service.unstage(mount.staging)
    unsent = mount.unsent()
    assert unsent.set_aside == ["state", "state"]
    assert volume.files() == {}
    shutil.rmtree(unsent.directory)
    assert mount.unsent().set_aside == []


def test_open_file_is_uploaded_after_a_crash_of_the_process(volume):
    mount = volume.mount()
    open_and_crash(mount, "file", b"text")
    assert mount.unsent().waiting == ["file"]
    mount.service.unstage(mount.staging)
    assert volume.files() == {"file": b"text"}


def test_content_that_a_power_failure_may_have_damaged_is_not_uploaded(volume):
    mount = volume.mount()
    (mount / "file").write_bytes(b"stored")
    open_and_crash(mount, "empty", b"")
    lose_power(mount)
    open_and_crash(mount.start(), "file", b"\0\0\0")
    lose_power(mount)
    mount.start().wait_for_uploads()
    assert volume.files() == {"file": b"stored"}
    assert mount.set_aside() == {"file": b"\0\0\0"}


@pytest.mark.parametrize(("mode", "arrived"), [("wb", b"whole text"), ("ab", b"whole text"), ("ab", b"whole")])
def test_upload_that_arrived_despite_its_error_is_no_conflict(volume, mode, arrived):
    mount = volume.mount()
    volume.fill()
    write_in_vain(mount / "file", b"whole text", mode)
    volume.bucket.objects[f"{DATA}/file"] = arrived
    volume.make_room()
    mount.wait_for_uploads()
    assert volume.files() == {"file": b"whole text"}
    assert mount.set_aside() == {}


def test_open_file_follows_a_change_of_the_address(volume):
    mount = volume.mount()
    with serving_bucket() as other, (mount / "file").open("wb", buffering=0) as file:
        file.write(b"before ")
        os.fsync(file)
        other.objects |= volume.bucket.objects
        mount.service = replace(mount.service, secret=frozenset(other.secret.items()))
        mount.start()
        file.write(b"after")
        file.close()
    assert other.objects[f"{DATA}/file"] == b"before after"


def test_rclone_is_started_again_after_its_crash(volume):
    mount = volume.mount()
    (mount / "one").write_bytes(b"1")
    pid = Daemon(next(mount.directory.glob("rclone/*"))).pid()
    subprocess.run(["pkill", "-KILL", "--parent", str(pid)], check=True)
    wait_until(lambda: subprocess.run(["touch", mount / "two"], check=False).returncode == 0)
    assert volume.files() == {"one": b"1", "two": b""}


def test_check_mounts_and_leaves_nothing(volume):
    mount = Mount(volume, "node1")
    mount.service.check_node()
    assert list(mount.directory.iterdir()) == []


def test_check_has_the_remedy_for_apparmor(volume, tmp_path, monkeypatch):
    program = tmp_path / "fusermount3"
    program.write_text("#!/bin/sh\necho 'fusermount3: mount failed: Permission denied' >&2\nexit 1\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with pytest.raises(ShareError, match="mount failed: Permission denied") as raised:
        Mount(volume, "volumes/remote").service.check_node()
    assert f'-> "{tmp_path}/**/",' in str(raised.value)
