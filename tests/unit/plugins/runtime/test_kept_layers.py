"""A kept layer stays whole, wherever the agent crashes and whichever file systems are involved."""

import errno
import itertools
import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerState
from windlass.plugin.interfaces.runtime_features import KeptLayer
from windlass_runtime import kept_layers
from windlass_runtime.docker import upper_directories
from windlass_runtime.kept_layers import KeptLayers


class CrashError(Exception):
    pass


class Runtime:
    """Containers that are only a state and an upper directory."""

    def __init__(self, root):
        self.root = root
        self.states = {}
        self.restart()

    def restart(self):
        self.kept = KeptLayers(self.root / "state", status=self.status, stop=self.stop, locate=self.locate)

    async def status(self, name):
        return SimpleNamespace(id=name, state=self.states[name], labels={}) if name in self.states else None

    async def stop(self, name, _seconds):
        if self.states.get(name) is ContainerState.RUNNING:
            self.states[name] = ContainerState.EXITED

    async def locate(self, name):
        return self.upper(name)

    def upper(self, name):
        return self.root / "docker/overlay2" / name / "diff"

    def create(self, name):
        self.upper(name).mkdir(parents=True)
        (self.upper(name) / "mount-point").mkdir()
        self.states[name] = ContainerState.CREATED

    async def give(self, name):
        await self.kept.keep(KeptLayer("layer", name, {}))

    async def run(self, name, text):
        self.create(name)
        await self.give(name)
        self.states[name] = ContainerState.RUNNING
        (self.upper(name) / "data").write_text(text)

    async def remove(self, name):
        await self.kept.release(name)
        if self.states.pop(name, None):
            shutil.rmtree(self.upper(name).parent)

    def copies(self):
        return {path.parent: path.read_text() for path in self.root.rglob("data")}


class RuntimeWithVolumes(Runtime):
    """Each container also has the `VOLUME`s in `paths`, filled from its image."""

    paths = ("/db", "/db/log")

    def restart(self):
        self.kept = KeptLayers(
            self.root / "state", status=self.status, stop=self.stop, locate=self.locate, locate_volumes=self.volumes
        )

    def volume(self, name, path):
        return self.root / "docker/volumes" / f"{name}{path.replace('/', '-')}" / "_data"

    async def volumes(self, name):
        if name not in self.states:
            raise RuntimeDriverError("not found")
        return {path: self.volume(name, path) for path in self.paths if self.volume(name, path).parent.exists()}

    def create(self, name):
        super().create(name)
        for path in self.paths:
            self.volume(name, path).mkdir(parents=True)
            (self.volume(name, path) / "data").write_text("of the image")

    async def run(self, name, text):
        await super().run(name, text)
        for path in self.paths:
            (self.volume(name, path) / "data").write_text(text + path)

    async def remove(self, name):
        await super().remove(name)
        for path in self.paths:
            shutil.rmtree(self.volume(name, path).parent, ignore_errors=True)


def crash_at(patch, step):
    """Let the step with this number among all renames, removals and records be the first that does not happen."""
    steps = itertools.count()

    def failing(function):
        def call(*arguments, **options):
            if next(steps) >= step:
                raise CrashError
            return function(*arguments, **options)

        return call

    for owner, name in ((Path, "rename"), (kept_layers, "write_atomically"), (kept_layers.trees, "remove")):
        patch.setattr(owner, name, failing(getattr(owner, name)))


def separate_disks(patch, is_crossing):
    rename = Path.rename

    def checked(source, target):
        if is_crossing(source, target):
            raise OSError(errno.EXDEV, "Invalid cross-device link")
        return rename(source, target)

    patch.setattr(Path, "rename", checked)


DISKS = {
    "one disk": lambda _source, _target: False,
    "Docker has its own": lambda source, target: ("state" in source.parts) != ("state" in target.parts),
    "containers have quotas": lambda _source, target: target.name == "diff",
}


@pytest.mark.long
@pytest.mark.parametrize("is_removed_first", [False, True])
@pytest.mark.parametrize("disks", DISKS)
async def test_the_next_container_has_the_files_after_a_crash_at_any_step(
    tmp_path, monkeypatch, disks, is_removed_first
):
    separate_disks(monkeypatch, DISKS[disks])
    monkeypatch.setattr(subprocess, "run", without_sync(subprocess.run))
    for step in itertools.count():
        runtime = Runtime(tmp_path / str(step))
        await runtime.run("first", "rows")
        runtime.create("second")
        has_crashed = False
        with monkeypatch.context() as patch:
            crash_at(patch, step)
            try:
                if is_removed_first:
                    await runtime.remove("first")
                await runtime.give("second")
            except CrashError:
                has_crashed = True
        runtime.restart()
        await runtime.remove("first")
        await runtime.give("second")
        assert runtime.copies()[runtime.upper("second")] == "rows"
        await runtime.remove("second")
        assert await runtime.kept.size("layer") > 0
        await runtime.kept.remove("layer")
        assert runtime.copies() == {}
        assert not (runtime.root / "docker" / kept_layers.OUTSIDE).exists()
        if not has_crashed:
            break
    assert step >= 4


VOLUME_DISKS = {
    "one disk": DISKS["one disk"],
    "Docker has its own": DISKS["Docker has its own"],
    "volumes have their own": lambda source, target: ("volumes" in source.parts) != ("volumes" in target.parts),
}


@pytest.mark.long
@pytest.mark.parametrize("disks", VOLUME_DISKS)
async def test_the_images_volumes_move_with_the_layer_after_a_crash_at_any_step(tmp_path, monkeypatch, disks):
    separate_disks(monkeypatch, VOLUME_DISKS[disks])
    monkeypatch.setattr(subprocess, "run", without_sync(subprocess.run))
    for step in itertools.count():
        runtime = RuntimeWithVolumes(tmp_path / str(step))
        await runtime.run("first", "rows")
        size = await runtime.kept.size("layer")
        assert size == 3 * kept_layers.tree_bytes(runtime.upper("first"))
        runtime.create("second")
        has_crashed = False
        with monkeypatch.context() as patch:
            crash_at(patch, step)
            try:
                await runtime.give("second")
            except CrashError:
                has_crashed = True
        runtime.restart()
        await runtime.kept.relabel("layer", {"a": "b"})
        await runtime.remove("first")
        await runtime.remove("second")
        assert await runtime.kept.size("layer") == size
        runtime.create("third")
        await runtime.give("third")
        copies = runtime.copies()
        assert copies[runtime.upper("third")] == "rows"
        assert [copies[runtime.volume("third", path)] for path in runtime.paths] == ["rows/db", "rows/db/log"]
        await runtime.kept.remove("layer")
        assert runtime.copies() == {}
        assert not (runtime.root / "docker" / kept_layers.OUTSIDE).exists()
        if not has_crashed:
            break
    assert step >= 10


async def test_a_volume_that_the_next_container_lacks_stays_until_the_layer_is_removed(tmp_path):
    runtime = RuntimeWithVolumes(tmp_path)
    await runtime.run("first", "old")
    await runtime.remove("first")
    runtime.paths = ("/db",)
    await runtime.run("second", "new")
    await runtime.remove("second")
    assert sorted(runtime.copies().values()) == ["new", "new/db", "old/db/log"]
    await runtime.kept.remove("layer")
    assert runtime.copies() == {}


async def test_a_missing_volume_or_holder_does_not_block_the_next_container(tmp_path):
    runtime = RuntimeWithVolumes(tmp_path)
    await runtime.run("first", "rows")
    shutil.rmtree(runtime.volume("first", "/db/log"))
    runtime.create("second")
    await runtime.give("second")
    assert [runtime.copies()[runtime.volume("second", path)] for path in runtime.paths] == ["rows/db", "of the image"]
    del runtime.states["second"]  # as after `docker rm`
    await runtime.run("third", "new")
    assert runtime.kept.is_holder("third")


def test_only_the_volumes_that_docker_has_added_belong_to_a_layer():
    def mount(path, kind="volume", driver="local"):
        return {"Type": kind, "Driver": driver, "Destination": path, "Source": f"/host{path}"}

    mounts = [mount("/own"), mount("/users"), mount("/bound", "bind"), mount("/remote", driver="nfs")]
    attrs = {"HostConfig": {"Mounts": [{"Target": "/users/"}]}, "Mounts": mounts}
    assert upper_directories.declared_volumes_of(attrs) == {"/own": Path("/host/own")}


def without_sync(run):
    """Flushing the machine's disk would take seconds."""
    return lambda command, **options: run(["true"] if command[0] == "sync" else command, **options)


async def test_a_previous_container_that_runs_again_is_stopped_first(tmp_path):
    runtime = Runtime(tmp_path)
    await runtime.run("first", "rows")
    runtime.create("second")
    await runtime.give("second")
    assert runtime.states["first"] is ContainerState.EXITED
    assert runtime.copies() == {runtime.upper("second"): "rows"}


async def test_a_container_that_ran_under_an_earlier_release_has_the_newer_files(tmp_path):
    runtime = Runtime(tmp_path)
    await runtime.run("first", "old")
    await runtime.remove("first")
    runtime.create("second")
    runtime.states["second"] = ContainerState.RUNNING
    (runtime.upper("second") / "data").write_text("new")
    await runtime.give("second")
    assert runtime.states["second"] is ContainerState.RUNNING
    await runtime.remove("second")
    assert list(runtime.copies().values()) == ["new"]


async def test_an_interrupted_removal_is_completed_and_gives_nobody_half_a_layer(tmp_path, monkeypatch):
    runtime = Runtime(tmp_path)
    await runtime.run("first", "rows")
    await runtime.remove("first")
    with monkeypatch.context() as patch:
        crash_at(patch, 0)
        with pytest.raises(CrashError):
            await runtime.kept.remove("layer")
    runtime.restart()
    assert runtime.kept.describe() == []
    await runtime.kept.finish_removals()
    assert list((tmp_path / "state/kept-layers").iterdir()) == []


@pytest.mark.parametrize("name", ["../up", "a.b", ""])
async def test_a_name_cannot_be_a_path(tmp_path, name):
    with pytest.raises(RuntimeDriverError, match="not a valid name"):
        await Runtime(tmp_path).kept.keep(KeptLayer(name, "first", {}))


def test_containerd_is_queried_for_the_layers_of_its_image_store(monkeypatch):
    printed = "mount -t overlay overlay /unused -o index=off,workdir=/s/7/work,upperdir=/s/7/fs,lowerdir=/s/3/fs\n"
    done = SimpleNamespace(stdout=printed, stderr="")
    monkeypatch.setattr(subprocess, "run", lambda *_, **__: done)
    assert upper_directories.upper_of({"Id": "abc"}, {}) == Path("/s/7/fs")
    done.stdout = ""
    done.stderr = "ctr: snapshot abc does not exist"
    with pytest.raises(RuntimeDriverError, match="does not exist"):
        upper_directories.upper_of({"Id": "abc"}, {})


@pytest.mark.parametrize(("driver", "is_reachable"), [("overlay2", True), ("btrfs", False), ("overlayfs", False)])
def test_only_overlays_that_the_agent_sees_are_kept(tmp_path, driver, is_reachable):
    info = {"Driver": driver, "DockerRootDir": str(tmp_path)}
    assert not upper_directories.are_reachable(info)
    (tmp_path / "overlay2").mkdir()
    assert upper_directories.are_reachable(info) is is_reachable
