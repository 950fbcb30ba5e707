"""A mirror equals its source at the moment of the pause, whatever the application did before and does afterwards."""

import asyncio
import errno
import mmap
import os
import random
import stat
import struct
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, nullcontext, suppress
from pathlib import Path

import pytest

from tests.support.needs import unavailable
from windlass.errors import BackupError
from windlass.plugin.hostfs import trees
from windlass_hostlib.copying import content, program, timestamps
from windlass_hostlib.copying.building import build_tree
from windlass_hostlib.copying.mirror import PROGRAM, consistent_mirror
from windlass_hostlib.copying.passes import Passes

PLENTY = 1 << 40
SECRET = b"outside the volume"
ANY = 0xFFFFFFFF
ACL = struct.pack("<I" + "HHI" * 5, 2, 1, 7, ANY, 2, 5, 1234, 4, 5, ANY, 16, 5, ANY, 32, 0, ANY)
CAPABILITY = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0)


@pytest.fixture
def volume(tmp_path):
    (tmp_path / "volume").mkdir()
    (tmp_path / "store").mkdir()
    return tmp_path / "volume"


def describe(root):
    """Return all that a backup keeps of a tree. The first name of an inode stands for its hard links."""
    tree, first_names = {}, {}
    for path in [root, *sorted(Path(top, name) for top, dirs, files in os.walk(root) for name in dirs + files)]:
        found, name = path.lstat(), str(path.relative_to(root))
        keys = os.listxattr(path, follow_symlinks=False)
        tree[name] = (
            found.st_mode, found.st_uid, found.st_gid, found.st_mtime_ns, found.st_rdev,
            first_names.setdefault(found.st_ino, name),
            {key: os.getxattr(path, key, follow_symlinks=False) for key in keys},
            path.is_symlink() and os.readlink(path),  # noqa: PTH115 - pathlib would normalize it
            stat.S_ISREG(found.st_mode) and hash(path.read_bytes()),
        )  # fmt: skip
    return tree


def finish(passes, volume):
    """Run the last pass, and return the mirror."""
    with ThreadPoolExecutor(2) as threads:
        passes.run_paused(threads)
    build_tree(passes.listing, volume.with_name("store"), volume.with_name("mirror"))
    return volume.with_name("mirror")


class Application:
    """Changes a volume at random. It follows no symlink, but points them out of the volume."""

    def __init__(self, volume, seed):
        self.volume, self.random = volume, random.Random(seed)
        self.running, self.must_stop = threading.Lock(), threading.Event()
        self.outside = volume.with_name("outside")
        self.outside.mkdir()
        for name in "abc":
            (self.outside / name).write_bytes(SECRET)

    def path(self):
        path = self.volume / self.random.choice("abcd")
        while path.is_dir() and not path.is_symlink() and self.random.random() < 0.7:
            path /= self.random.choice("abcd")
        return path

    def write(self, path):
        with open(os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW), "r+b", buffering=0) as file:
            before = path.stat()
            file.seek(self.random.randrange(400_000))
            file.write(self.random.randbytes(self.random.randrange(20_000)))
            if self.random.random() < 0.3:
                file.truncate(self.random.randrange(400_000))
            if self.random.random() < 0.3:
                os.utime(file.fileno(), ns=(before.st_atime_ns, before.st_mtime_ns))

    def step(self):
        path, other = self.path(), self.path()
        actions = [
            *[lambda: self.write(path)] * 4,
            path.mkdir,
            lambda: trees.remove(str(path)),
            lambda: path.rename(other),
            lambda: os.link(path, other, follow_symlinks=False),
            lambda: path.symlink_to(self.random.choice([self.outside, self.outside / "a"])),
            lambda: os.setxattr(path, "user.a", self.random.randbytes(4), follow_symlinks=False),
            lambda: os.removexattr(path, "user.a", follow_symlinks=False),
        ]
        with self.running, suppress(OSError):
            self.random.choice(actions)()

    def run(self):
        while not self.must_stop.wait(0.0001):
            self.step()


@pytest.mark.parametrize("seed", range(12))
def test_the_mirror_equals_the_source_after_passes_beside_a_writer(volume, seed, monkeypatch):
    monkeypatch.setattr(content, "TASK_BYTES", 100_000)
    application, passes = Application(volume, seed), Passes(str(volume), volume.with_name("store"))
    with ThreadPoolExecutor(1) as writer:
        for _ in range(10):
            steps = writer.submit(lambda: [application.step() for _ in range(30)])
            passes.run_live()
            assert SECRET not in [stored.read_bytes() for stored in volume.with_name("store").iterdir()]
            steps.result()
    assert describe(finish(passes, volume)) == describe(volume)


@pytest.mark.parametrize("seed", range(8))
def test_a_single_pass_beside_a_writer_has_the_files_that_it_left_alone(volume, seed, monkeypatch):
    application = Application(volume, seed)
    (volume / "quiet").write_text("kept")
    for _ in range(200):
        application.step()
    walk = trees.walk

    def disturbed_walk(path):
        for entry in walk(path):
            if path == str(volume):
                for _ in range(20):
                    application.step()
            yield entry

    monkeypatch.setattr(trees, "walk", disturbed_walk)
    passes = Passes(str(volume), volume.with_name("store"))
    passes.run_once()
    build_tree(passes.listing, volume.with_name("store"), volume.with_name("mirror"))
    assert (volume.with_name("mirror") / "quiet").read_text() == "kept"


def test_a_single_pass_has_a_file_that_is_replaced_as_it_arrives_there(volume, monkeypatch):
    (volume / "state").write_text("old")
    walk = trees.walk

    def disturbed_walk(path):
        for entry in walk(path):
            if path == str(volume):
                volume.with_name("next").write_text("new")
                volume.with_name("next").replace(volume / "state")
            yield entry

    monkeypatch.setattr(trees, "walk", disturbed_walk)
    passes = Passes(str(volume), volume.with_name("store"))
    passes.run_once()
    build_tree(passes.listing, volume.with_name("store"), volume.with_name("mirror"))
    assert (volume.with_name("mirror") / "state").read_text() == "new"


async def test_a_live_mirror_of_an_idle_volume_equals_it(volume, tmp_path):
    application = Application(volume, 0)
    for _ in range(200):
        application.step()
    async with consistent_mirror(str(volume), tmp_path / "mirrors/one", nullcontext, PLENTY, is_live=True):
        assert describe(tmp_path / "mirrors/one") == describe(volume)


async def test_the_mirror_is_of_the_pause_and_is_removed(volume, tmp_path):
    application, at_pause = Application(volume, 0), []

    @asynccontextmanager
    async def pause():
        with application.running:
            at_pause.append(describe(volume))
            yield

    with ThreadPoolExecutor(1) as writer:
        writer.submit(application.run)
        try:
            async with consistent_mirror(str(volume), tmp_path / "mirrors/claim", pause, PLENTY) as mirrored:
                assert [describe(tmp_path / "mirrors/claim")] == at_pause
                assert mirrored.pause_seconds > 0
        finally:
            application.must_stop.set()
    assert list((tmp_path / "mirrors").iterdir()) == []


@pytest.mark.root
def test_owners_special_files_and_attributes_are_kept(volume):
    (volume / "shared").mkdir()
    (volume / "shared/program").write_text("text")
    os.mkfifo(volume / "fifo")
    os.mknod(volume / "socket", stat.S_IFSOCK | 0o600)
    os.mknod(volume / "null", stat.S_IFCHR | 0o600, os.makedev(1, 3))
    (volume / os.fsdecode(b"\xff\n")).symlink_to(os.fsdecode(b"./odd//\xff/"))
    for path in (volume, *volume.rglob("*")):
        os.chown(path, 1234, 5678, follow_symlinks=False)
        os.setxattr(path, "trusted.note", b"kept", follow_symlinks=False)
    os.setxattr(volume / "shared", "system.posix_acl_default", ACL)
    os.setxattr(volume / "shared/program", "system.posix_acl_access", ACL)
    os.setxattr(volume / "shared/program", "security.capability", CAPABILITY)
    (volume / "shared/program").chmod(0o6750)
    assert describe(finish(Passes(str(volume), volume.with_name("store")), volume)) == describe(volume)


def test_holes_are_not_read_and_depth_is_not_limited(volume):
    with (volume / "sparse").open("wb") as file:
        file.seek(1 << 40)
        file.write(b"end")
    directory = os.open(volume, os.O_RDONLY)
    for _ in range(30):
        os.mkdir("d" * 200, dir_fd=directory)
        parent, directory = directory, os.open("d" * 200, os.O_RDONLY, dir_fd=directory)
        os.close(parent)
    os.close(directory)
    mirror = finish(Passes(str(volume), volume.with_name("store")), volume)
    assert (mirror / "sparse").stat().st_size == (1 << 40) + 3
    assert trees.measure(str(mirror)).bytes < 1 << 20
    assert trees.measure(str(mirror)).inodes == 32


def wait_for_next_tick(volume):
    probe = volume.with_name("probe")
    probe.touch()
    before = probe.stat().st_ctime_ns
    while probe.stat().st_ctime_ns == before:
        probe.touch()


def test_only_changed_files_are_read_in_the_pause_even_if_changed_through_a_mapping(volume, monkeypatch):
    if not timestamps.has_reliable_times(str(volume)):
        unavailable("the temporary directory is not on ext4, XFS or Btrfs")
    monkeypatch.setattr(timestamps, "TICK_NANOSECONDS", 0)
    (volume / "idle").write_bytes(b"idle")
    (volume / "mapped").write_bytes(b"before")
    passes, sizes, update = Passes(str(volume), volume.with_name("store")), [], content.update
    with (volume / "mapped").open("r+b") as file, mmap.mmap(file.fileno(), 0) as mapping:
        mapping[:] = b"dirty!"
        wait_for_next_tick(volume)
        passes.run_live()
        mapping[:] = b"after!"
        monkeypatch.setattr(content, "update", lambda *given: (sizes.append(given[2]), update(*given)))
        assert (finish(passes, volume) / "mapped").read_bytes() == b"after!"
    assert sizes == [len(b"mapped")]


def test_a_file_that_changed_within_a_tick_of_a_pass_is_read_again(volume, monkeypatch):
    (volume / "file").write_bytes(b"new")
    monkeypatch.setattr(timestamps, "TICK_NANOSECONDS", 3600 * 10**9)
    passes = Passes(str(volume), volume.with_name("store"))
    passes.run_live()
    (stored,) = volume.with_name("store").iterdir()
    stored.write_bytes(b"old")  # what a pass would have, had the write come just after it
    assert (finish(passes, volume) / "file").read_bytes() == b"new"


def test_a_volume_that_was_replaced_is_an_error(volume):
    passes = Passes(str(volume), volume.with_name("store"))
    volume.rename(volume.with_name("gone"))
    volume.mkdir()
    with pytest.raises(OSError, match="unmounted"):
        finish(passes, volume)


def test_the_copy_must_fit_into_the_spare_space(volume, monkeypatch):
    (volume / "file").write_bytes(os.urandom(5 << 19))
    monkeypatch.setattr(content, "clone", lambda *_: False)
    with pytest.raises(OSError, match=r"needs 3 MiB .* only 1 MiB .* discard"):
        program.check_space(str(volume), volume.with_name("store"), 1 << 20)


async def test_a_failure_is_named_and_leaves_nothing(tmp_path):
    with pytest.raises(BackupError, match=f"cannot copy the volume: .*{os.strerror(errno.ENOENT)}"):
        async with consistent_mirror(str(tmp_path / "absent"), tmp_path / "mirrors/claim", nullcontext, PLENTY):
            pass
    assert list((tmp_path / "mirrors").iterdir()) == []


async def test_cancellation_in_the_pause_leaves_nothing(volume, tmp_path):
    @asynccontextmanager
    async def pause():
        scope.reschedule(0)
        yield

    (volume / "file").write_text("text")
    with pytest.raises(TimeoutError):
        async with (
            asyncio.timeout(None) as scope,
            consistent_mirror(str(volume), tmp_path / "mirrors/claim", pause, PLENTY),
        ):
            pass
    assert list((tmp_path / "mirrors").iterdir()) == []


def test_the_copying_process_exits_with_the_agent(volume, tmp_path):
    command = [*PROGRAM, volume, tmp_path / "store", tmp_path / "mirror", str(PLENTY)]
    assert subprocess.run(command, input=b"", capture_output=True, check=False, timeout=60).returncode == 1


def test_a_volume_that_hangs_is_an_error(volume, tmp_path):
    script = (
        "import signal, sys; from windlass_hostlib.copying import program; program.STALL_SECONDS = 0.05;"
        "program.check_space = lambda *_: signal.pause(); program._main(*sys.argv[1:])"
    )
    command = [sys.executable, "-c", script, volume, tmp_path / "store", tmp_path / "mirror", str(PLENTY)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as copier:
        assert b"has not responded" in copier.stderr.read()
