"""Pushes and pulls of images. It needs skopeo and docker-registry."""

import itertools
import json
import os
import random
import shutil
import socket
import subprocess
import sysconfig
import tempfile
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from feature_costs.clusters import WINDLASS, command_cpu_ms, cpu_ms_of, running_cluster, servers_of
from feature_costs.row import Row
from tests.support.saved_images import Saved, docker_archive, entry, layer

PEER_PORT = 5000
FILE_BYTES = 50_000
numbers = itertools.count()


def new_archive(path, megabytes):
    """Write an image whose layer is new. Its files are pieces of Python's library, so they compress as programs do."""
    library = Path(sysconfig.get_path("stdlib"))
    content = b"".join(file.read_bytes() for file in (*library.glob("*.py"), *library.glob("lib-dynload/*.so")))
    starts = random.choices(range(len(content) - FILE_BYTES), k=megabytes * 10**6 // FILE_BYTES)
    files = (entry(f"lib/{number}", content[start : start + FILE_BYTES]) for number, start in enumerate(starts))
    program = entry("sleep", Path(shutil.which("busybox")).read_bytes(), mode=0o755)
    path.write_bytes(docker_archive(Saved([layer(program, *files)], config={"Cmd": ["/sleep", "3600"]})))


@contextmanager
def plain_registry(home):
    config = {"version": 0.1, "storage": {"filesystem": {"rootdirectory": f"{home}/registry"}}}
    config["http"] = {"addr": f"127.0.0.1:{PEER_PORT}"}
    (home / "registry.yaml").write_text(json.dumps(config))
    command = ["docker-registry", "serve", home / "registry.yaml"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as registry:
        try:
            yield registry.pid
        finally:
            registry.terminate()


def is_listening():
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", PEER_PORT)) == 0


class Site:
    """A cluster, a plain registry, and the archive that is pushed to both."""

    def __init__(self, cluster, registry_pid):
        self.cluster = cluster
        self.home = cluster.data_dir.parent
        self.archive = self.home / "image.tar"
        environment = cluster.environment | {"XDG_CACHE_HOME": f"{self.home}/cache"}
        self.windlass = partial(command_cpu_ms, WINDLASS, servers=servers_of(cluster), env=environment)
        self.peer = partial(command_cpu_ms, servers=[registry_pid])
        self.remote = f"docker://127.0.0.1:{PEER_PORT}/app:1"

    def push(self):
        return self.windlass("images", "push", self.archive, "app:1")

    def plain_push(self):
        return self.peer("skopeo", "copy", "--dest-tls-verify=false", f"docker-archive:{self.archive}", self.remote)


@contextmanager
def first_push(site, megabytes):
    def ours():
        new_archive(site.archive, megabytes)
        return site.push()

    yield [ours, site.plain_push]


@contextmanager
def unchanged_push(site, megabytes):
    new_archive(site.archive, megabytes)
    yield [site.push, site.plain_push]


@contextmanager
def pull(site, megabytes):
    def ours():
        new_archive(site.archive, megabytes)
        site.push()
        name = f"puller-{next(numbers)}"
        container = {"name": "main", "image": "windlass.internal/default/app:1", "imagePullPolicy": "Always"}
        spec = {"containers": [container], "terminationGracePeriodSeconds": 0}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
        before = cpu_ms_of(servers_of(site.cluster))
        site.cluster.create("default", pod)
        site.cluster.wait_ready("default", name)
        return cpu_ms_of(servers_of(site.cluster)) - before

    def theirs():
        site.plain_push()
        with tempfile.TemporaryDirectory(dir=site.home) as target:
            cost = site.peer(
                "skopeo", "copy", "--src-tls-verify=false", "--dest-decompress", site.remote, f"dir:{target}"
            )
            largest = max(Path(target).iterdir(), key=os.path.getsize)
            return cost + site.peer("tar", "--extract", f"--file={largest}", f"--directory={target}")

    yield [ours, theirs]


def rows():
    with running_cluster() as cluster, plain_registry(cluster.data_dir.parent) as registry_pid:
        cluster.wait(is_listening)
        site = Site(cluster, registry_pid)
        yield Row("`images push`, new", 5, "MB", "ms CPU", "skopeo", partial(first_push, site))
        yield Row("`images push`, unchanged", 5, "MB", "ms CPU", "skopeo", partial(unchanged_push, site))
        yield Row("A pull, and the start of its pod", 5, "MB", "ms CPU", "skopeo and tar", partial(pull, site))
