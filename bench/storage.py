"""Throughput of a remote volume beside the same mount made by hand, and the time and memory for 10 and 100 claims.

A real one-node cluster gets a class for each kind of service: a mounted directory, WebDAV, SFTP, and NFS if the
kernel has it. The servers keep their files in memory, so that no disk hides an overhead. One program writes and reads
large and small files through a pod's mount and through the other in turns. Needs root.

For WebDAV and SFTP the other is `rclone mount`, whose `close` returns before the upload. Writing is therefore timed
twice: until the program is done, and until the server has the files.
"""

import argparse
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the servers are in `tests`

from harness.usage import cluster_processes, idle_usage

from tests.support.cluster import Cluster
from tests.support.containers import main_processes, marked_command
from tests.support.needs import KERNEL
from tests.support.nfs import nfs_server
from tests.support.pods import pod_manifest
from tests.support.remote_storage import PASSWORD, RcloneServer, mounted_share
from tests.support.sites import shell
from tests.support.volume_moves import CLAIM_SPEC, claim, mounting
from tests.support.waiting import wait_until
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.testing.netns import private_network

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "7"))
BLOCK = os.urandom(1 << 20)
SMALL_FILES = 100
MARK = f"bench-{os.getpid()}"
COMMAND = marked_command(MARK, "trap exit TERM; sleep 3600 & wait")
CLAIMS_PER_POD = 10
"""Several, so that the figures are those of the volumes, and not of starting pods."""


@contextmanager
def directory(_root, share, by_hand):
    """Each kind of service mounts `share` at `by_hand`, and yields the arguments of `windlass storage add`."""
    shell("mount", "--bind", share, by_hand)
    try:
        yield [str(share)]
    finally:
        shell("umount", by_hand)


@contextmanager
def nfs(_root, share, by_hand):
    with nfs_server(share) as server:
        shell("mount", "-t", "nfs", "127.0.0.1:/export", by_hand)
        try:
            yield [server.url]
        finally:
            shell("umount", by_hand)


@contextmanager
def through_rclone(protocol, root, share, by_hand):
    (root / "password").write_text(PASSWORD)
    with RcloneServer(share, protocol) as server:
        arguments = [server.url, "--password-file", str(root / "password")]
        options = {"URL": f"http://127.0.0.1:{server.port}"}
        if protocol == "sftp":
            (root / "known_hosts").write_text(server.known_hosts)
            arguments += ["--known-hosts", str(root / "known_hosts")]
            options = {"HOST": "127.0.0.1", "PORT": str(server.port), "SHELL_TYPE": "none", "DISABLE_HASHCHECK": "true"}
        options |= {"USER": "app", "PASS": shell("rclone", "obscure", "-", text=PASSWORD).strip()}
        environment = os.environ | {f"RCLONE_{protocol.upper()}_{key}": value for key, value in options.items()}
        cache = ["--vfs-cache-mode=writes", "--vfs-write-back=1s", "--dir-cache-time=2s", f"--cache-dir={root}/cache"]
        command = ["rclone", "mount", f":{protocol}:", by_hand, "--config=/dev/null", *cache]
        # In a session of its own, like the cluster's: the scheduler shares the CPUs between sessions first.
        with subprocess.Popen(command, env=environment, start_new_session=True) as process:
            try:
                wait_until(by_hand.is_mount)
                yield arguments
            finally:
                process.terminate()


RCLONE_KINDS = ("webdav", "sftp")
SERVICES = {"directory": directory, **{kind: partial(through_rclone, kind) for kind in RCLONE_KINDS}, "nfs": nfs}
DEFAULT_KINDS = ("directory", *RCLONE_KINDS)


def lacking(kind):
    if kind == "nfs":
        return KERNEL["nfs"]()
    return "needs rclone" if kind in RCLONE_KINDS and not shutil.which("rclone") else ""


def start_claims(cluster, kind, count):
    """Create claims, and wait until their pods run."""
    names = [f"c{number}" for number in range(count)]
    cluster.create("default", *(claim(name) | {"spec": CLAIM_SPEC | {"storageClassName": kind}} for name in names))
    pods = names[::CLAIMS_PER_POD]
    for number, pod in enumerate(pods):
        own = names[number * CLAIMS_PER_POD :][:CLAIMS_PER_POD]
        container = {"command": COMMAND, "volumeMounts": [{"name": name, "mountPath": f"/{name}"} for name in own]}
        cluster.create("default", pod_manifest(pod, image="host", container=container, volumes=mounting(*own)))
    waiting = "/api/v1/namespaces/default/pods?fieldSelector=status.phase!%3DRunning"
    wait_until(lambda: not cluster.request("GET", waiting)["items"], 600, interval=0.1)
    return len(pods)


def delete_claims(cluster):
    for kind in ("pods", "persistentvolumeclaims"):
        cluster.request("DELETE", f"/api/v1/namespaces/default/{kind}")
    wait_until(lambda: not cluster.request("GET", "/api/v1/persistentvolumes?limit=1")["items"], 600, interval=0.1)


class Files(NamedTuple):
    """What one round writes or reads. `amount` is that in `unit`."""

    name: str
    count: int
    blocks: list[bytes]
    amount: int
    unit: str

    @property
    def size(self):
        return sum(map(len, self.blocks))

    def paths(self, folder):
        return [folder / str(number) for number in range(self.count)]


def write(files, mount, data):
    """Return the seconds until the files are closed, and until the server has them."""
    name = f"written-{os.urandom(4).hex()}"
    (mount / name).mkdir()
    started = time.perf_counter()
    for path in files.paths(mount / name):
        with path.open("wb", buffering=0) as file:
            for block in files.blocks:
                file.write(block)
    closed = time.perf_counter() - started
    for path in files.paths(data / name):
        while not path.exists() or path.stat().st_size < files.size:
            time.sleep(0.002)
    stored = time.perf_counter() - started
    time.sleep(0.5)  # rclone's mount still checks its last upload
    shutil.rmtree(data / name)
    return {"write until closed": closed, "write until stored": stored}


def read(files, mount, _data):
    """Return the seconds for files that this mount has not cached."""
    buffer = bytearray(len(BLOCK))
    started = time.perf_counter()
    for path in files.paths(mount / files.name):
        with path.open("rb", buffering=0) as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert sum(iter(partial(file.readinto, buffer), 0)) == files.size
    return {"read": time.perf_counter() - started}


def compare(kind, files, data, ours, theirs):
    (data / files.name).mkdir()
    for path in files.paths(data / files.name):
        path.write_bytes(b"".join(files.blocks))
    wait_until(lambda: all(files.paths(mount / files.name)[-1].exists() for mount in (ours, theirs)))
    rates = defaultdict(lambda: {ours: [], theirs: []})
    for measure in (write, read):
        for number in range(ROUNDS):
            for mount in (theirs, ours) if number % 2 else (ours, theirs):
                for figure, seconds in measure(files, mount, data).items():
                    rates[figure][mount].append(files.amount / seconds)
    for figure, of_mounts in rates.items():
        in_pod, manual = map(statistics.median, of_mounts.values())
        result = f"median {in_pod:.0f} {files.unit}/s, by hand {manual:.0f}: {in_pod / manual:.0%}"
        print(f"{kind}, {files.name} files, {figure}: {result}", flush=True)


def compare_throughput(cluster, kind, share, by_hand, mebibytes):
    start_claims(cluster, kind, 1)
    (pid,) = main_processes(MARK)
    (data,) = share.glob("**/pvc-*/data")
    large = Files("large", 1, [BLOCK] * mebibytes, mebibytes, "MiB")
    small = Files("small", SMALL_FILES, [BLOCK[:4096]], SMALL_FILES, "files")
    for files in (large, small):
        compare(kind, files, data, Path(f"/proc/{pid}/root/c0"), by_hand.joinpath(*data.parts[-3:]))
    delete_claims(cluster)


def megabytes(pods):
    """Return the PSS of the cluster's processes, without the server and the mount that this script has started."""
    processes = cluster_processes(COMMAND[2], pods)
    children = Path(f"/proc/self/task/{os.getpid()}/children").read_text().split()
    return idle_usage(
        {pid: process for pid, process in processes.items() if str(pid) not in children}, 0.1, verbose=False
    )[1]


def measure_claims(cluster, kind, count):
    before = megabytes(0)
    started = time.perf_counter()
    pods = start_claims(cluster, kind, count)
    ready_seconds = time.perf_counter() - started
    growth = megabytes(pods) - before
    started = time.perf_counter()
    delete_claims(cluster)
    times = f"running after {ready_seconds:.1f} s, deleted after {time.perf_counter() - started:.1f} s"
    print(f"{kind}, {count} claims in {pods} pods: {times}, {growth:+.0f} MB", flush=True)


def run(kind, root, options):
    """Each kind gets a new cluster, whose memory no earlier claims have grown."""
    variables = {"WINDLASS_DATA_DIR": f"{root}/data", "KUBECONFIG": f"{root}/data/admin.kubeconfig"}
    cluster = Cluster(root / "data", 6443, os.environ | variables, runtime="process")
    by_hand = root / "by-hand"
    by_hand.mkdir()
    with ExitStack() as stack:
        share = mounted_share(root / "share", (4 * options.mebibytes + 64) << 20)
        stack.callback(shell, "umount", "--lazy", share)
        arguments = stack.enter_context(SERVICES[kind](root, share, by_hand))
        stack.callback(cluster.down, "--purge", "--grace=0")
        cluster.up()
        cluster.windlass("storage", "add", kind, *arguments)
        compare_throughput(cluster, kind, share, by_hand, options.mebibytes)
        for count in options.claims if kind != "sftp" else ():  # they cost the same as on WebDAV
            measure_claims(cluster, kind, count)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--kinds",
        nargs="+",
        choices=SERVICES,
        default=DEFAULT_KINDS,
        help="default: all but nfs, which few kernels have",
    )
    parser.add_argument("--claims", nargs="*", type=int, default=[10, 100])
    parser.add_argument("--mebibytes", type=int, default=64, help="the size of the large file")
    options = parser.parse_args()
    if not can(Ability.NODE):
        raise SystemExit("skipped: needs a node's privileges")
    for kind in options.kinds:
        reason = lacking(kind)
        if reason:
            raise SystemExit(f"cannot measure {kind}: {reason}")
        with private_network(), tempfile.TemporaryDirectory() as top:
            run(kind, Path(top), options)
    print(f"load {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
