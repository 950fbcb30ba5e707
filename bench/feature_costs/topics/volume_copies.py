"""Backups, restores, moves and clones of a volume whose pod runs. It needs restic."""

import itertools
import json
import os
import shutil
import tempfile
import time
from contextlib import contextmanager
from functools import cache, partial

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
        patch = {"spec": {"includeCluster": False}}
        path = cluster.api.path("backuprepository", name="main")
        cluster.api.request("PATCH", path, patch, **{"Content-Type": "application/merge-patch+json"})
        standard = cluster.get("storageclass", "standard")
        cluster.create("", standard | {"metadata": {"name": "other"}})
        options = (f"--repo={self.home}/plain", f"--password-file={password}", f"--cache-dir={self.home}/restic")
        self.restic = partial(command_cpu_ms, "restic", *options)
        self.restic("init")
        self.volume = cache(self._create_volume)  # the rows share them, and the cluster's purge deletes all claims

    def cost_of(self, *command, **options):
        return command_cpu_ms(*command, servers=servers_of(self.cluster), env=self.cluster.environment, **options)

    def _create_volume(self, write, size):
        """Return the name of a claim that a pod uses, and a directory with the same files. Both have a backup."""
        name = f"data-{next(numbers)}"
        self.cluster.create("default", claim(name), user_of(name))
        directory = self.home / name
        directory.mkdir()
        write(directory, size)
        self.cluster.wait_rolled_out("default", name)
        volume = self.cluster.get("pv", self.cluster.get("pvc", name)["spec"]["volumeName"])
        shutil.copytree(directory, volume["spec"]["local"]["path"], dirs_exist_ok=True)
        time.sleep(TICK_NANOSECONDS / 1e9)  # a newer file is always copied again
        self.cluster.windlass("volumes", "backup", name)
        self.restic("backup", directory)
        return name, directory

    def plain_restore(self, directory):
        with tempfile.TemporaryDirectory(dir=self.home) as target:
            return self.restic("restore", "latest", f"--path={directory}", "--verify", f"--target={target}")


@contextmanager
def unchanged_backup(site, write, size):
    name, directory = site.volume(write, size)
    yield [partial(site.cost_of, WINDLASS, "volumes", "backup", name), partial(site.restic, "backup", directory)]


@contextmanager
def restore(site, size):
    name, directory = site.volume(write_large_files, size)

    def ours():
        return site.cost_of(WINDLASS, "volumes", "restore", name, "--to", f"restored-{next(numbers)}")

    yield [ours, partial(site.plain_restore, directory)]


@contextmanager
def clone(site, size):
    name, directory = site.volume(write_large_files, size)

    def ours():
        target = f"clone-{next(numbers)}"
        objects = [claim(target, dataSource={"kind": "PersistentVolumeClaim", "name": name}), user_of(target)]
        manifest = "\n---\n".join(map(json.dumps, objects))
        return site.cost_of(WINDLASS, "apply", "-f", "-", "--wait", input=manifest.encode())

    def theirs():
        with tempfile.TemporaryDirectory(dir=site.home) as target:
            return command_cpu_ms("cp", "-a", directory, target)

    yield [ours, theirs]


@contextmanager
def move(site, size):
    name, directory = site.volume(write_large_files, size)
    classes = itertools.cycle(("other", "standard"))

    def ours():
        cost = site.cost_of(WINDLASS, "volumes", "move", name, "--storage-class", next(classes))
        site.cluster.wait_rolled_out("default", name)
        return cost

    def theirs():
        """As in a move, the files are new to restic, and a second backup follows once the writer has stopped."""
        backups = site.restic("backup", "--force", directory) + site.restic("backup", directory)
        return backups + site.plain_restore(directory)

    yield [ours, theirs]


def rows():
    with running_cluster() as cluster:
        site = Site(cluster)
        large = partial(unchanged_backup, site, write_large_files)
        small = partial(unchanged_backup, site, write_small_files)
        yield Row("`volumes backup`, unchanged large files", 20, "MB", "ms CPU", "restic", large)
        yield Row("`volumes backup`, unchanged small files", 1000, "files", "ms CPU", "restic", small)
        yield Row("`volumes restore`", 20, "MB", "ms CPU", "restic", partial(restore, site))
        yield Row("A clone, and the start of its pod", 20, "MB", "ms CPU", "cp", partial(clone, site))
        # Last, because it changes the class of the shared claims.
        yield Row("`volumes move`", 20, "MB", "ms CPU", "restic", partial(move, site))
