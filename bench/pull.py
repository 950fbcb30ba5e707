"""Pulls by the process runtime, beside containerd's from the same registry: `bench/pull.py [large] [layers]`.

The image `large` has 300 MB in five layers, and `layers` has 120 small layers. A container must run from each.
Targets: at most 1.5 times containerd's time, and less than 50 MB more memory in the agent. The registry is Debian's,
with TLS and a password, on loopback. The image is made of this machine's own files, so that their sizes and compression
are realistic. Each round starts a new cluster and a new containerd, in turns. Our time is the one in the pod's Event,
and containerd's is that of `ctr images pull`; both include unpacking, and ours also a sync of the disk.
Needs root, containerd and docker-registry.
"""

import gzip
import hashlib
import io
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the registry and the cluster are in `tests`

from servers import cpu_seconds

from tests.support.cluster import Cluster
from tests.support.registries import PASSWORD, USER, docker_registry, sha256
from tests.support.saved_images import ARCHITECTURE
from tests.support.waiting import wait_until
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.testing.dockerd import busybox_layer
from windlass.testing.netns import private_network
from windlass.testing.ports import free_port

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "5"))
LAYER_MB = {"large": (140, 20, 100, 39), "layers": (0.5,) * 119}
"""Compressed sizes. The top layer is busybox, which has about 1 MB."""
SOURCES = ("/usr/share", "/usr/include", "/usr/bin", "/usr/lib", sys.prefix)
MAX_FILE_BYTES = 30e6


def source_files():
    for top in SOURCES:
        for folder, folders, names in os.walk(top):
            folders.sort()
            paths = (Path(folder, name) for name in sorted(names))
            yield from (path for path in paths if path.lstat().st_size < MAX_FILE_BYTES)


def in_whole_seconds(member):
    """Round the time as Docker does. A fraction would give every file an extended header."""
    member.mtime = int(member.mtime)
    return member


def push_image(registry, name):
    """Push the image, and return its name."""
    files = source_files()
    blobs = []
    diff_ids = []
    count = 0
    unpacked = 0
    for megabytes in LAYER_MB[name]:
        blob = io.BytesIO()
        with gzip.GzipFile(fileobj=blob, mode="wb", compresslevel=6) as out, tarfile.open(fileobj=out, mode="w") as tar:
            while blob.tell() < megabytes * 1e6:
                path = next(files)
                tar.add(path, recursive=False, filter=in_whole_seconds)
                tar.inodes.clear()  # a hard link to a file that was skipped would be invalid
                count += 1
                unpacked += path.lstat().st_size
        blobs.append(blob.getvalue())
        with gzip.open(io.BytesIO(blobs[-1])) as tar:
            diff_ids.append(f"sha256:{hashlib.file_digest(tar, 'sha256').hexdigest()}")
    blobs.append(gzip.compress(busybox_layer()))
    diff_ids.append(sha256(gzip.decompress(blobs[-1])))
    print(
        f"{name}: {len(blobs)} layers, {sum(map(len, blobs)) / 1e6:.0f} MB compressed, "
        f"{unpacked / 1e6:.0f} MB in {count:,} files"
    )
    config = {"architecture": ARCHITECTURE, "os": "linux", "rootfs": {"type": "layers", "diff_ids": diff_ids}}
    return registry.push("bench", name, json.dumps(config).encode(), blobs)


def memory_mb(pid, field):
    return int(re.search(rf"{field}:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) * 1024 / 1e6


def pull_with_windlass(root, registry, image):
    """Return the seconds, the agent's CPU seconds, and how far its peak memory rose."""
    config = root / "windlass.toml"
    config.write_text(
        f'[plugins.config.windlass-hostagent]\nlog_root = ""\nregistries.ca_files."{registry.host}" = '
        f'"{registry.ca_file}"\n'
    )
    cluster = Cluster(root / "data", free_port(), dict(os.environ), runtime="process", extra=["--config", str(config)])
    container = {"name": "main", "image": image, "command": ["/bin/sh", "-c", "sleep 1000"]}
    spec = {"imagePullSecrets": [{"name": "login"}], "containers": [container], "terminationGracePeriodSeconds": 0}

    def reported_seconds():
        events = cluster.get("events", "-n", "default")["items"]
        failed = [event["message"] for event in events if "Failed to pull" in event["message"]]
        assert not failed, failed
        found = (re.match(r"Successfully pulled .* in ([\d.]+)s", event["message"]) for event in events)
        return next((float(match[1]) for match in found if match), None)

    try:
        cluster.up()
        agent = cluster.process("hostagent")
        Path(f"/proc/{agent}/clear_refs").write_text("5")  # resets the peak
        memory = memory_mb(agent, "VmRSS")
        cpu = cpu_seconds(agent)
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "bench"}, "spec": spec}
        cluster.create("default", registry.pull_secret, pod)
        seconds = wait_until(reported_seconds, 600, interval=1)
        result = seconds, cpu_seconds(agent) - cpu, memory_mb(agent, "VmHWM") - memory
        cluster.wait_ready("default", "bench")
        return result
    finally:
        cluster.down("--purge")


def pull_with_containerd(root, registry, image):
    """Return the seconds."""
    socket = root / "containerd.sock"
    (root / "config.toml").write_text(
        f'version = 2\nroot = "{root}/root"\nstate = "{root}/state"\ngrpc.address = "{socket}"\n'
        'disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n'
    )
    hosts = root / "hosts" / registry.host
    hosts.mkdir(parents=True)
    (hosts / "hosts.toml").write_text(f'[host."https://{registry.host}"]\nca = "{registry.ca_file}"\n')
    ctr = ["ctr", "--address", socket]
    with subprocess.Popen(["containerd", "--config", root / "config.toml"], stderr=subprocess.DEVNULL) as daemon:
        try:
            wait_until(socket.exists)
            subprocess.run([*ctr, "version"], check=True, capture_output=True)
            options = ["--user", f"{USER}:{PASSWORD}", "--hosts-dir", hosts.parent]
            started = time.perf_counter()
            subprocess.run([*ctr, "images", "pull", *options, image], check=True, stdout=subprocess.DEVNULL)
            return (time.perf_counter() - started,)
        finally:
            daemon.terminate()


def compare(top, registry, image):
    results = {pull_with_windlass: [], pull_with_containerd: []}
    for number in range(ROUNDS):
        for pull in list(results)[:: -1 if number % 2 else 1]:
            os.sync()  # so that the previous pull's writes do not slow this one
            with tempfile.TemporaryDirectory(dir=top) as root:
                results[pull].append(pull(Path(root), registry, image))
            print(f"{pull.__name__}: {', '.join(f'{seconds:.1f}' for seconds in results[pull][-1])}", flush=True)
    ours, theirs = (statistics.median(row[0] for row in rows) for rows in results.values())
    memory = max(row[2] for row in results[pull_with_windlass])
    print(f"median: {ours:.1f} s, containerd {theirs:.1f} s: {ours / theirs:.2f} times its time (target: at most 1.5)")
    print(f"the agent's memory rose by at most {memory:.0f} MB (target: under 50); load {os.getloadavg()[1]:.1f}")


def main():
    if not can(Ability.NODE) or not all(map(shutil.which, ("containerd", "ctr", "docker-registry", "busybox"))):
        raise SystemExit("skipped: needs a node's privileges, containerd, docker-registry and a static busybox")
    with private_network(), tempfile.TemporaryDirectory() as top, docker_registry(Path(top, "registry")) as registry:
        for name in sys.argv[1:] or LAYER_MB:
            compare(top, registry, push_image(registry, name))


if __name__ == "__main__":
    main()
