"""Backups, restores, moves and clones of a volume whose pod runs. It needs restic and kubectl."""

import itertools
import json
import os
import shutil
import tempfile
import time
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from feature_costs.clusters import WINDLASS, command_cpu_ms, running_cluster, servers_of
from feature_costs.row import Row
from windlass_hostlib.copying.timestamps import TICK_NANOSECONDS

numbers = itertools.count()


def claim(name, **spec):
    spec |= {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "500Mi"}}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}


def user_of(name):
    mounts = [{"name": "data", "mountPath": "/mnt"}]
    pod = {
        "terminationGracePeriodSeconds": 0,
        "containers": [{"name": "main", "image": "host", "command": ["sleep", "3600"], "volumeMounts": mounts}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}],
    }
    labels = {"app": name}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def write_large_files(directory, megabytes):
    for number in range(megabytes // 10):
        (directory / f"{number}.bin").write_bytes(os.urandom(10**7))


def write_small_files(directory, count):
    for number in range(count):
        path = directory / str(number // 100) / f"{number}.txt"
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(os.urandom(1000))


class Site:
    """A cluster with a repository and a second StorageClass, and a repository for plain restic."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.home = cluster.data_dir.parent
        password = self.home / "password"
        password.write_text("example")
        (self.home / "repository").mkdir()
        cluster.windlass(
            "volumes", "repository", "add", "main", f"{self.home}/repository", f"--password-file={password}"
        )
        cluster.kubectl("patch", "backuprepository/main", "--type=merge", '--patch={"spec": {"includeCluster": false}}')
        standard = cluster.get("storageclass", "standard")
        cluster.create("", standard | {"metadata": {"name": "other"}})
        options = (f"--repo={self.home}/plain", f"--password-file={password}", f"--cache-dir={self.home}/restic")
        self.restic = partial(command_cpu_ms, "restic", *options)
        self.restic("init")

    def cost_of(self, *command, **options):
        return command_cpu_ms(*command, servers=servers_of(self.cluster), env=self.cluster.environment, **options)

    @contextmanager
    def volume(self, write, size):
        """Yield the name of a claim that a pod uses, and a directory with the same files. Both have a backup."""
        name = f"data-{next(numbers)}"
        self.cluster.create("default", claim(name), user_of(name))
        self.cluster.wait_rolled_out("default", name)
        volume = self.cluster.get("pv", self.cluster.get("pvc", name)["spec"]["volumeName"])
        with tempfile.TemporaryDirectory(dir=self.home) as directory:
            write(Path(directory), size)
            shutil.copytree(directory, volume["spec"]["local"]["path"], dirs_exist_ok=True)
            time.sleep(TICK_NANOSECONDS / 1e9)  # a newer file is always copied again
            self.cluster.windlass("volumes", "backup", name)
            self.restic("backup", directory)
            yield name, directory
        self.remove(name)

    def remove(self, name):
        self.cluster.kubectl("delete", f"deployment/{name}", f"pvc/{name}", "--ignore-not-found")

    def plain_restore(self):
        with tempfile.TemporaryDirectory(dir=self.home) as target:
            return self.restic("restore", "latest", "--verify", f"--target={target}")


@contextmanager
def unchanged_backup(site, write, size):
    with site.volume(write, size) as (name, directory):
        yield [partial(site.cost_of, WINDLASS, "volumes", "backup", name), partial(site.restic, "backup", directory)]


@contextmanager
def restore(site, size):
    def ours():
        target = f"restored-{next(numbers)}"
        cost = site.cost_of(WINDLASS, "volumes", "restore", name, "--to", target)
        site.remove(target)
        return cost

    with site.volume(write_large_files, size) as (name, _):
        yield [ours, site.plain_restore]


@contextmanager
def move(site, size):
    classes = itertools.cycle(("other", "standard"))

    def ours():
        cost = site.cost_of(WINDLASS, "volumes", "move", name, "--storage-class", next(classes))
        site.cluster.wait_rolled_out("default", name)
        return cost

    def theirs():
        """As in a move, the files are new to restic, and a second backup follows once the writer has stopped."""
        return site.restic("backup", "--force", directory) + site.restic("backup", directory) + site.plain_restore()

    with site.volume(write_large_files, size) as (name, directory):
        yield [ours, theirs]


@contextmanager
def clone(site, size):
    def ours():
        target = f"clone-{next(numbers)}"
        objects = [claim(target, dataSource={"kind": "PersistentVolumeClaim", "name": name}), user_of(target)]
        manifest = "\n---\n".join(map(json.dumps, objects))
        cost = site.cost_of(WINDLASS, "apply", "-f", "-", "--wait", input=manifest.encode())
        site.remove(target)
        return cost

    def theirs():
        with tempfile.TemporaryDirectory(dir=site.home) as target:
            return command_cpu_ms("cp", "-a", directory, target)

    with site.volume(write_large_files, size) as (name, directory):
        yield [ours, theirs]


def rows():
    with running_cluster() as cluster:
        site = Site(cluster)
        large = partial(unchanged_backup, site, write_large_files)
        small = partial(unchanged_backup, site, write_small_files)
        yield Row("`volumes backup`, unchanged large files", 20, "MB", "ms CPU", "restic", large)
        yield Row("`volumes backup`, unchanged small files", 1000, "files", "ms CPU", "restic", small)
        yield Row("`volumes restore`", 20, "MB", "ms CPU", "restic", partial(restore, site))
        yield Row("`volumes move`", 20, "MB", "ms CPU", "restic", partial(move, site))
        yield Row("A clone, and the start of its pod", 20, "MB", "ms CPU", "cp", partial(clone, site))
