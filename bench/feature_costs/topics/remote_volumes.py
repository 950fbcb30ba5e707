"""Missing names and small files on a remote volume of one node, beside `rclone mount`. Needs rclone and FUSE.

A program uses the driver's mount, which is what a pod gets. Its `close` waits for the upload and the peer's does not,
so a file counts once the server has it.
"""

import os
import subprocess
import tempfile
import time
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from feature_costs.row import Row
from tests.support.remote_mounts import DATA, remote_volume
from tests.support.waiting import wait_until
from windlass.testing.netns import private_network
from windlass_storage.remote.rclone.files import remote_environment, remote_path
from windlass_storage.remote.share import parse_address

PEER = "rclone mount"
PEER_FLAGS = ("--vfs-cache-mode=writes", "--vfs-write-back=0", "--dir-cache-time=2s")
CONTENT = os.urandom(4096)
SETTLE_SECONDS = 0.2
"""The peer still checks its last upload after the server has it."""


@contextmanager
def peer_mount(volume):
    directory = volume.directory / "peer"
    target = directory / "mount"
    target.mkdir(parents=True)
    address = parse_address(volume.url)
    environment = os.environ | remote_environment(directory, address, volume.secret)
    command = ["rclone", "mount", remote_path(address, DATA), target, f"--cache-dir={directory}/cache", *PEER_FLAGS]
    with subprocess.Popen(command, env=environment, stderr=subprocess.DEVNULL) as process:
        try:
            wait_until(target.is_mount)
            yield target
        finally:
            process.terminate()


def new_directory(volume, mount, files):
    """Fill a directory on the server, so that the mount has nothing of it cached."""
    name = os.urandom(4).hex()
    (mount / name).mkdir()
    (mount / name / "full").mkdir()
    for number in range(files):
        (volume.data / name / "full" / str(number)).write_bytes(CONTENT)
    wait_until(lambda: len(list((mount / name / "full").iterdir())) == files)
    return f"{name}/full"


def look_for_missing(on_mount, _on_server, count):
    for number in range(count):
        assert not (on_mount / f"missing{number}").exists()


def store(on_mount, on_server, count):
    for number in range(count):
        (on_mount / str(number)).write_bytes(CONTENT)
    for number in range(count):
        stored = on_server / str(number)
        while not stored.exists() or stored.stat().st_size < len(CONTENT):
            time.sleep(0.002)


def read(on_mount, _on_server, count):
    for number in range(count):
        assert (on_mount / str(number)).read_bytes() == CONTENT


def requests(volume, work):
    before = len(volume.server.requests())
    work()
    time.sleep(SETTLE_SECONDS)
    return len(volume.server.requests()) - before


def milliseconds(_volume, work):
    started = time.perf_counter()
    work()
    elapsed = time.perf_counter() - started
    time.sleep(SETTLE_SECONDS)
    return elapsed * 1000


def cost(volume, mount, measure, program, count):
    existing = {look_for_missing: 100, store: 0, read: count}[program]
    name = new_directory(volume, mount, existing)
    return measure(volume, partial(program, mount / name, volume.data / name, count))


@contextmanager
def sides(volume, mounts, measure, program, count):
    yield [partial(cost, volume, mount, measure, program, count) for mount in mounts]


def rows_on(service, measures):
    with (
        tempfile.TemporaryDirectory(prefix="windlass-bench-") as directory,
        remote_volume(service.lower(), Path(directory)) as volume,
        peer_mount(volume) as peer,
    ):
        mounts = (volume.mount(is_exclusive=True).path, peer)
        if "requests" in measures:
            prepare = partial(sides, volume, mounts, requests, look_for_missing)
            yield Row(f"{service} volume: missing names", 20, "names", "requests", PEER, prepare)
        for action, program in (("storing", store), ("reading", read)):
            for unit, measure in measures.items():
                prepare = partial(sides, volume, mounts, measure, program)
                yield Row(f"{service} volume: {action} small files", 10, "files", unit, PEER, prepare)


def rows():
    with private_network():
        yield from rows_on("WebDAV", {"requests": requests, "ms": milliseconds})
        yield from rows_on("SFTP", {"ms": milliseconds})
