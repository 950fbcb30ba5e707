"""A volume's file system behaves as a local directory does, and the server has each change when its call returns."""

import errno
import itertools
import os
import random
import shutil
import sqlite3
import subprocess
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.support.remote_mounts import DATA, Mount, files_in, remote_volume
from tests.support.waiting import wait_until
from windlass_hostlib.copying.passes import Passes

pytestmark = [pytest.mark.root, pytest.mark.rclone]


@pytest.fixture(scope="module", params=["webdav", "sftp", "s3"])
def volume(request, tmp_path_factory):
    with remote_volume(request.param, tmp_path_factory.mktemp("volume")) as created:
        created.first = created.mount("node1")
        created.second = created.mount("node2")
        yield created


class Place:
    """A test's own directory, as the first node, the second node and the server have it."""

    def __init__(self, volume, name):
        self.volume = volume
        self.name = name
        self.path = volume.first / name
        self.path.mkdir(exist_ok=True)

    def __truediv__(self, name):
        return self.path / name

    def stored(self):
        files = self.volume.files().items()
        return {path.partition("/")[2]: content for path, content in files if path.startswith(f"{self.name}/")}

    def on_second(self, name):
        """Return a path on the second node, once that sees the directory."""
        (self.volume.second / self.name).mkdir(exist_ok=True)
        return self.volume.second / self.name / name

    def shell(self, script):
        subprocess.run(["sh", "-ec", script], cwd=self.path, check=True)


@pytest.fixture
def place(volume, request):
    return Place(volume, request.function.__name__)


def names_in(directory):
    return sorted(path.name for path in directory.iterdir())


def append(path, data):
    with path.open("ab") as file:
        file.write(data)


def test_close_and_fsync_return_once_the_server_has_the_file(place):
    with (place / "file").open("wb", buffering=0) as file:
        file.write(b"one")
        assert place.stored() == {}
        os.fsync(file)
        assert place.stored() == {"file": b"one"}
        file.write(b"two")
    assert place.stored() == {"file": b"onetwo"}


def test_write_after_the_rename_of_a_directory_goes_to_the_new_name(place):
    (place / "draft/part").mkdir(parents=True)
    (place / "draft/log").write_bytes(b"one")
    (place / "draft/part/deleted").write_bytes(b"old")
    with (place / "draft/part/open").open("wb", buffering=0) as file:
        file.write(b"before ")
        (place / "draft").rename(place / "final")
        file.write(b"after")
    append(place / "final/log", b"two")
    (place / "final/part/deleted").unlink()
    assert place.stored() == {"final/log": b"onetwo", "final/part/open": b"before after"}
    assert names_in(place.path) == ["final"]


def test_rename_replaces_a_file_that_a_reader_keeps(place):
    (place / "state").write_bytes(b"old")
    (place / "state.new").write_bytes(b"new")
    with (place / "state").open("rb") as reader:
        (place / "state.new").replace(place / "state")
        assert reader.read() == b"old"
    assert place.stored() == {"state": b"new"}


def test_readers_get_a_whole_version_while_renames_replace_it(place):
    versions = [b"%d" % number * (300 + number) for number in range(8)]
    (place / "state").write_bytes(versions[0])
    done = threading.Event()

    def read():
        found = set()
        while not done.is_set():
            found.add((place / "state").read_bytes())
        return found

    for number, version in enumerate(versions):
        (place / str(number)).write_bytes(version)
    with ThreadPoolExecutor(2) as pool:
        readers = [pool.submit(read) for _ in range(2)]
        try:
            for number in range(len(versions)):
                (place / str(number)).replace(place / "state")
        finally:
            done.set()
    assert set().union(*(reader.result() for reader in readers)) <= set(versions)
    assert place.stored() == {"state": versions[-1]}
    wait_until(lambda: not list(place.volume.first.directory.glob("rclone/*/spool/*")))


def test_directory_replaces_only_an_empty_one(place):
    place.shell("mkdir source full empty; echo 1 >source/source; echo 2 >full/two")
    with pytest.raises(OSError, match="not empty"):
        (place / "source").rename(place / "full")
    (place / "source").rename(place / "empty")
    assert place.stored() == {"empty/source": b"1\n", "full/two": b"2\n"}


def test_deleted_open_file_works_and_is_never_uploaded(place):
    with (place / "temporary").open("w+b", buffering=0) as file:
        (place / "temporary").unlink()
        file.write(b"scratch")
        os.fsync(file)
        assert os.pread(file.fileno(), 10, 0) == b"scratch"
    assert place.stored() == {}


def test_changes_in_place(place):
    (place / "file").write_bytes(b"0123456789")
    with (place / "file").open("r+b") as file:
        file.seek(2)
        file.write(b"ab")
    assert place.stored() == {"file": b"01ab456789"}
    os.truncate(place / "file", 5)
    assert place.stored() == {"file": b"01ab4"}
    os.mknod(place / "empty")
    assert place.stored()["empty"] == b""


def test_write_through_a_mapping_after_the_close_is_uploaded(place):
    (place / "file").write_bytes(b"old")
    program = """if True:
        import ctypes, os, sys
        libc = ctypes.CDLL(None)
        libc.mmap.restype = ctypes.c_void_p
        descriptor = os.open(sys.argv[1], os.O_RDWR)
        address = libc.mmap(None, ctypes.c_size_t(3), 3, 1, descriptor, ctypes.c_long(0))
        os.close(descriptor)
        ctypes.memmove(address, b"new", 3)
    """
    subprocess.run([sys.executable, "-c", program, place / "file"], check=True)
    place.volume.first.wait_for_uploads()
    assert place.stored() == {"file": b"new"}


def test_large_file_is_read_at_any_offset(place):
    content = random.Random(1).randbytes(12 << 20)
    (place / "large").write_bytes(content)
    with place.on_second("large").open("rb", buffering=0) as file:
        for offset in (9 << 20, 17, 1 << 20, len(content) - 5, 6 << 20):
            assert os.pread(file.fileno(), 70_000, offset) == content[offset : offset + 70_000]
    assert place.on_second("large").read_bytes() == content


def test_open_sees_what_another_node_has_closed(place):
    (place / "log").write_bytes(b"1")
    other = place.on_second("log")
    append(other, b"2")
    append(place / "log", b"3")
    assert other.read_bytes() == b"123"
    (place / "log").write_bytes(b"longer than before")
    assert subprocess.run(["busybox", "cat", other], capture_output=True, check=True).stdout == b"longer than before"
    (place / "log").unlink()
    with pytest.raises(FileNotFoundError):
        other.read_bytes()


@pytest.mark.parametrize("newer", [b"1", b"longer than before"])
def test_backup_gets_the_whole_of_another_node_s_version(place, newer, tmp_path):
    name = str(len(newer))
    (place / name).mkdir()
    (place / name / "file").write_bytes(b"older")
    (place / name / "file").stat()
    place.on_second(f"{name}/file").write_bytes(newer)
    Passes(str(place / name), tmp_path).run_once()
    assert list(files_in(tmp_path).values()) == [newer]


def test_open_finds_a_file_that_the_listing_lacks(place):
    other = place.on_second("lock")
    assert not other.exists()
    (place / "lock").write_bytes(b"first")
    with pytest.raises(FileExistsError):
        other.open("x")
    (place / "log").write_bytes(b"first")
    assert place.on_second("log").read_bytes() == b"first"
    append(place.on_second("log"), b" second")
    assert place.stored() == {"lock": b"first", "log": b"first second"}


def test_appends_of_two_nodes_are_merged(place):
    (place / "log").write_bytes(b"start,")
    with (place / "log").open("ab", buffering=0) as file:
        file.write(b"one,")
        append(place.on_second("log"), b"two,")
        os.fsync(file)
        file.write(b"three")
    assert place.stored() == {"log": b"start,two,one,three"}


def test_reader_never_gets_a_mix_of_two_versions(place):
    (place / "file").write_bytes(b"a" * (8 << 20))
    with place.on_second("file").open("rb", buffering=0) as reader:
        assert os.pread(reader.fileno(), 1, 7 << 20) == b"a"
        (place / "file").write_bytes(b"b" * (9 << 20))
        assert place.on_second("file").read_bytes() == b"b" * (9 << 20)
        with pytest.raises(OSError, match=r"Stale|Input/output"):
            os.pread(reader.fileno(), 1, 0)


def test_file_that_another_node_has_deleted_does_not_return(place):
    (place / "log").write_bytes(b"old")
    descriptor = os.open(place / "log", os.O_WRONLY | os.O_APPEND)
    os.write(descriptor, b" more")
    place.on_second("log").unlink()
    with pytest.raises(OSError, match="Stale"):
        os.close(descriptor)
    assert place.stored() == {}
    assert place.volume.first.set_aside()[f"{place.name}/log"] == b"old more"


def test_directory_with_the_files_of_another_node_is_not_removed(place):
    (place / "part").mkdir()
    assert names_in(place / "part") == []
    place.on_second("part").mkdir(exist_ok=True)
    place.on_second("part/file").write_bytes(b"theirs")
    with pytest.raises(OSError, match="not empty"):
        (place / "part").rmdir()
    assert place.stored() == {"part/file": b"theirs"}


def test_names_arrive_unchanged(place):
    names = ["a b", "ü€", "100%", "a?b#c", "[x]", "a+b&c=d", "-x", " edge ", "x.", "a:b", "a\\b", '"q"']
    for name in names:
        (place / name).write_text(name)
    assert place.stored() == {name: name.encode() for name in names}
    place.on_second("")
    assert {name: place.on_second(name).read_text() for name in names} == {name: name for name in names}


def test_names_with_the_escape_character_of_rclone_are_read(place):
    names = ["\u201bx", "\u201b\u201bx", "y\u201b"]
    for name in names:
        (place / name).write_text(name)
    second = place.on_second("")
    assert {name: (second / name).read_text() for name in names_in(second)} == {name: name for name in names}


def test_links_and_special_files_fail_clearly(place):
    (place / "file").touch()
    (place / "file").chmod(0o600)
    for create in (os.symlink, os.link, lambda _, path: os.mkfifo(path)):
        with pytest.raises(OSError, match="not supported") as raised:
            create(place / "file", place / "other")
        assert raised.value.errno == errno.EOPNOTSUPP


def test_usual_programs(place, tmp_path):
    source = tmp_path / "source"
    shutil.copytree(Path(sqlite3.__file__).parent, source)
    place.shell(f"tar -C {source} -cf archive.tar .; mkdir copy; tar -C copy -xf archive.tar; rm archive.tar")
    place.shell(f"diff -r {source} copy; cp -a copy second; rm -r copy; mv second/* .; rmdir second")
    assert place.stored() == files_in(source)


def test_many_threads_beside_renames_of_their_directory(place):
    (place / "0").mkdir()
    directory = os.open(place / "0", os.O_DIRECTORY)

    def write(number):
        with open(f"{number}", "wb", opener=lambda name, flags: os.open(name, flags, dir_fd=directory)) as file:
            file.write(b"x" * number)

    with ThreadPoolExecutor(4) as pool:
        results = pool.map(write, range(20))
        for step in range(3):
            (place / str(step)).rename(place / str(step + 1))
        list(results)
    os.close(directory)
    assert place.stored() == {f"3/{number}": b"x" * number for number in range(20)}


def test_sftp_keeps_times_and_names_that_are_not_text(tmp_path):
    with remote_volume("sftp", tmp_path) as volume:
        mount = volume.mount()
        names = [os.fsdecode(b"caf\xe9"), "plain"]
        (volume.data / names[0]).write_bytes(b"theirs")
        (mount / "plain").write_bytes(b"ours")
        os.utime(mount / "plain", (0, 1_000_000_000))
        assert (volume.data / "plain").stat().st_mtime == 1_000_000_000
        assert names_in(mount.path) == names
        append(mount / names[0], b" and ours")
        assert volume.files()[names[0]] == b"theirs and ours"


def test_webdav_never_replaces_a_directory_by_a_file(tmp_path):
    with remote_volume("webdav", tmp_path) as volume:
        mount = volume.mount()
        descriptor = os.open(mount / "name", os.O_WRONLY | os.O_CREAT)
        os.write(descriptor, b"ours")
        (volume.data / "name").mkdir()
        (volume.data / "name/file").write_bytes(b"theirs")
        with pytest.raises(IsADirectoryError):
            os.close(descriptor)
        assert volume.files() == {"name/file": b"theirs"}
        assert mount.set_aside() == {"name": b"ours"}


def test_requests_for_small_files_on_webdav(tmp_path):
    with remote_volume("webdav", tmp_path) as volume:
        mount = volume.mount(is_exclusive=True)
        names = [str(number) for number in range(20)]
        (volume.data / "stored").mkdir()
        for name in names:
            (volume.data / "stored" / name).write_text(name)
        for name in ("creates the directory for uploads", "tries the server"):
            (mount / name).write_text(name)
        before = len(volume.server.requests())
        for name in names:
            assert not (mount / name).exists()
            (mount / name).write_text(name)
        assert [(mount / "stored" / name).read_text() for name in names] == names
        verbs = Counter(volume.server.requests()[before:])
        assert verbs.pop("PROPFIND") < 2 * len(names)  # one before each upload, and a few listings
        assert verbs == dict.fromkeys(("PUT", "HEAD", "MOVE", "GET"), len(names))

        Mount(volume, "node1").start()  # the volume has become ReadWriteMany
        assert not (mount / "theirs").exists()
        (volume.data / "theirs").touch()
        assert (mount / "theirs").exists()


def test_volume_whose_directory_is_lost_does_not_look_empty(tmp_path):
    with remote_volume("webdav", tmp_path) as volume:
        mount = volume.mount()
        volume.data.rmdir()
        with pytest.raises(OSError, match="Input/output"):
            names_in(mount.path)


class TestBucket:
    @pytest.fixture
    def volume(self, tmp_path):
        with remote_volume("s3", tmp_path) as created:
            yield created

    def uploads(self, volume):
        return [key for verb, key in volume.bucket.log if verb == "PUT" and key.startswith(DATA)]

    def test_time_is_kept_and_an_invalid_name_is_rejected(self, volume):
        mount = volume.mount()
        (mount / "file").write_bytes(b"text")
        os.utime(mount / "file", ns=(0, 1_000_000_000_123_456_789))
        assert (volume.mount("node2") / "file").stat().st_mtime_ns == 1_000_000_000_123_456_789
        with pytest.raises(OSError, match="multibyte"):
            (mount / os.fsdecode(b"caf\xe9")).touch()

    @pytest.mark.parametrize("ignored", [[True], [False, True, True]], ids=["always", "sometimes"])
    def test_server_that_ignores_range_gives_the_right_bytes(self, volume, ignored):
        contents = {"random": random.Random(1).randbytes(6 << 20), "sparse": bytes(5 << 20) + b"later" + bytes(9999)}
        volume.bucket.objects |= {f"{DATA}/{name}": content for name, content in contents.items()}
        volume.bucket.ignores_range = itertools.cycle(ignored).__next__
        mount = volume.mount()
        for name, content in contents.items():
            for offset in (5 << 20, len(content) - 5, 1 << 20):
                with (mount / name).open("rb", buffering=0) as file:
                    assert os.pread(file.fileno(), 4096, offset) == content[offset : offset + 4096]

    def test_seek_downloads_a_range(self, volume):
        volume.bucket.objects[f"{DATA}/file"] = random.Random(1).randbytes(6 << 20)
        volume.bucket.ignores_range = Mock(return_value=False)
        with (volume.mount() / "file").open("rb", buffering=0) as file:
            os.pread(file.fileno(), 1, 5 << 20)
        assert volume.bucket.ignores_range.call_count == 1
        assert volume.bucket.log.count(("GET", f"{DATA}/file")) == 2  # the other one is for the file's start

    def test_empty_directories_stay(self, volume):
        without_markers = ("deleted/file", "moved/file", "parent/child/file")
        volume.bucket.objects |= {f"{DATA}/{path}": b"" for path in without_markers}
        script = (
            "mkdir -p old/empty removed; mv old new; rmdir removed; rm -r deleted/file parent/child; mv moved/file ."
        )
        subprocess.run(["sh", "-ec", script], cwd=volume.mount().path, check=True)
        other = volume.mount("node2")
        found = sorted(str(path.relative_to(other.path)) for path in other.path.rglob("*"))
        assert found == ["deleted", "file", "moved", "new", "new/empty", "parent"]
        with pytest.raises(OSError, match="not empty"):
            (other / "new").rmdir()
        assert not (other / "new/.windlass-directory").exists()
        with pytest.raises(OSError, match="Invalid argument"):
            (other / "new/.windlass-directory").touch()

    def test_commands_that_share_a_redirection_do_not_each_upload_it(self, volume):
        script = "for i in $(seq 20); do /bin/echo $i; done >numbers"
        subprocess.run(["sh", "-c", script], cwd=volume.mount().path, check=True)
        assert volume.files() == {"numbers": b"".join(b"%d\n" % number for number in range(1, 21))}
        assert len(self.uploads(volume)) == 2

    def test_measurement_sends_only_listings(self, volume):
        volume.bucket.objects |= {f"{DATA}/{number % 30}/{number}": b"xy" for number in range(300)}
        mount = volume.mount()
        volume.bucket.log.clear()
        usage = mount.service.usage(mount.staging)
        assert (usage.used_bytes, usage.used_inodes) == (600, 300)
        assert len(volume.bucket.log) <= 3
