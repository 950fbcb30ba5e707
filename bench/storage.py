"""Throughput of a remote volume beside the same mount made by hand, and the time and memory for 10 and 100 claims.

A real one-node cluster gets a class for each kind of service: a mounted directory, WebDAV through rclone, and NFS if
the kernel has it. The servers keep their files in memory, so that no disk hides an overhead. One program writes and
reads through a pod's mount and through the other in turns. Target: at least 95%. Needs root.
"""

import argparse
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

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

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "21"))
BLOCK = os.urandom(1 << 20)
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
def webdav(root, share, by_hand):
    (root / "password").write_text(PASSWORD)
    with RcloneServer(share) as server:
        remote = [f"--webdav-url=http://127.0.0.1:{server.port}", "--webdav-user=app", "--config=/dev/null"]
        cache = ["--vfs-cache-mode=writes", "--vfs-write-back=1s", f"--cache-dir={root}/cache"]
        environment = os.environ | {"RCLONE_WEBDAV_PASS": shell("rclone", "obscure", "-", text=PASSWORD).strip()}
        command = ["rclone", "mount", ":webdav:", by_hand, *remote, *cache]
        # In a session of its own, like the cluster's: the scheduler shares the CPUs between sessions first.
        with subprocess.Popen(command, env=environment, start_new_session=True) as process:
            try:
                wait_until(by_hand.is_mount)
                yield [server.url, "--password-file", str(root / "password")]
            finally:
                process.terminate()


SERVICES = {"directory": directory, "webdav": webdav, "nfs": nfs}


def lacking(kind):
    if kind == "nfs":
        return KERNEL["nfs"]()
    return "needs rclone" if kind == "webdav" and not shutil.which("rclone") else ""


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


def write(mount, _number, mebibytes):
    """Return the seconds until a file is synced and closed. With rclone it is then in the cache, and never uploaded."""
    started = time.perf_counter()
    with (mount / "written").open("wb", buffering=0) as file:
        for _ in range(mebibytes):
            file.write(BLOCK)
        os.fsync(file)
    seconds = time.perf_counter() - started
    (mount / "written").unlink()
    return seconds


def read(mount, number, mebibytes):
    """Return the seconds for a file that this mount has not cached."""
    buffer = bytearray(len(BLOCK))
    with (mount / f"read{number}").open("rb", buffering=0) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        started = time.perf_counter()
        size = sum(iter(lambda: file.readinto(buffer), 0))
        seconds = time.perf_counter() - started
    assert size == mebibytes * len(BLOCK)
    return seconds


def compare_throughput(cluster, kind, share, by_hand, mebibytes):
    start_claims(cluster, kind, 1)
    (pid,) = main_processes(MARK)
    (data,) = share.glob("**/pvc-*/data")
    (data / "read0").write_bytes(BLOCK * mebibytes)
    for number in range(1, ROUNDS):
        (data / f"read{number}").hardlink_to(data / "read0")
    ours = Path(f"/proc/{pid}/root/c0")
    theirs = by_hand.joinpath(*data.parts[-3:])
    wait_until(lambda: all((mount / f"read{ROUNDS - 1}").exists() for mount in (ours, theirs)))
    for measure in (write, read):
        rates = {ours: [], theirs: []}
        for number in range(ROUNDS):
            for mount in (theirs, ours) if number % 2 else (ours, theirs):
                rates[mount].append(mebibytes / measure(mount, number, mebibytes))
        in_pod, manual = map(statistics.median, rates.values())
        result = f"median {in_pod:.0f} MiB/s, by hand {manual:.0f} MiB/s: {in_pod / manual:.0%} (target: at least 95%)"
        print(f"{kind}, {measure.__name__}: {result}", flush=True)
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
        for count in options.claims:
            measure_claims(cluster, kind, count)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kinds", nargs="+", choices=SERVICES, help="default: all that the kernel supports")
    parser.add_argument("--claims", nargs="*", type=int, default=[10, 100])
    parser.add_argument("--mebibytes", type=int, default=64, help="the size of a file")
    options = parser.parse_args()
    if not can(Ability.NODE):
        raise SystemExit("skipped: needs a node's privileges")
    for kind in options.kinds or SERVICES:
        reason = lacking(kind)
        if reason and kind == "nfs" and not options.kinds:
            print(f"{kind}: skipped: {reason}")
            continue
        if reason:
            raise SystemExit(f"cannot measure {kind}: {reason}")
        with private_network(), tempfile.TemporaryDirectory() as top:
            run(kind, Path(top), options)
    print(f"load {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
