"""A claim's data in a Docker volume, with real directories and a fake daemon."""

import copy
import shutil
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest

from windlass import VolumeDriverError
from windlass.apimachinery.names import RETAINED
from windlass.cli.local.datadir import DataDir
from windlass.plugin.interfaces.named_volumes import NamedVolume
from windlass.plugin.node_workers import holder_pod_spec
from windlass_backups.commands.docker_volumes import wait_for_docker
from windlass_cluster.lifecycle.docker_volumes import remove_created
from windlass_cluster.volumes import describe_retained, docker_links
from windlass_hostagent.provisioning import links
from windlass_hostagent.provisioning.docker_volumes import FOLDER, DockerVolumes
from windlass_hostagent.provisioning.plan import is_shared
from windlass_kinds.objects.docker_volumes import (
    CREATES_VOLUMES,
    DOCKER_VOLUME,
    MOVE_IN,
    NOT_IN_DOCKER,
    REPLACED_FILES,
    REQUEST,
    DockerVolumeRequest,
)

NEW_POD = {"spec": {"containers": []}}
PROJECT = "com.docker.compose.project"


class FakeDocker:
    def __init__(self, root):
        self.root = root
        self.volumes = {}
        self.held = set()
        self.running = []

    async def find_named_volume(self, name):
        return self.volumes.get(name)

    async def create_named_volume(self, name, labels):
        return self.volumes.get(name) or self.add(name, labels)

    async def remove_named_volume(self, name):
        if name not in self.held:
            shutil.rmtree(self.root / self.volumes.pop(name).name)
        return name not in self.held

    async def named_volume_users(self, _name):
        return self.running

    def add(self, name, labels=None, file=""):
        self.volumes[name] = NamedVolume(name, str(self.root / name / "_data"), labels or {})
        create(Path(self.volumes[name].path), file)
        return self.volumes[name]

    def files(self):
        return {name: files_in(volume.path) for name, volume in self.volumes.items()}


class Node:
    """An agent's part, which is also its API client, clock and recorder."""

    def __init__(self, data_dir, docker):
        self.folder = data_dir / FOLDER
        self.stored = {}
        self.used = {}
        self.events = []
        context = SimpleNamespace(data_dir=data_dir, client=self, clock=self, recorder=self)
        self.volumes = DockerVolumes(context, docker, self.used.get)

    async def get(self, _resource, name):
        return copy.deepcopy(self.stored[name])

    async def update(self, _resource, volume):
        self.stored[volume["metadata"]["name"]] = volume
        return volume

    async def sleep(self, _seconds):
        pass

    def event(self, _obj, _type, reason, _text):
        self.events.append(reason)

    def provision(self, file="", *, restored=False, namespace="shop", project="shop", name="shop_data", **fields):
        uid = str(len(self.stored))
        request = DockerVolumeRequest(name, {PROJECT: project}, **{"adopts": True, **fields})
        annotations = {REQUEST: request.to_annotation(), MOVE_IN: str(restored).lower()}
        metadata = {"name": name, "namespace": namespace, "uid": uid}
        create(self.folder / f"pvc-{uid}", file)
        spec = {"local": {"path": str(self.folder / f"pvc-{uid}")}, "claimRef": metadata}
        self.stored[f"pvc-{uid}"] = {"metadata": {"name": f"pvc-{uid}"}, "spec": spec}
        return {"metadata": {**metadata, "annotations": annotations}}

    def volume(self, claim):
        return self.stored[f"pvc-{claim['metadata']['uid']}"]

    def path(self, claim):
        return Path(self.volume(claim)["spec"]["local"]["path"])

    async def attach(self, claim, pod=None):
        return (await self.volumes.attach(claim, self.volume(claim), pod))["metadata"].get("annotations")

    async def deploy(self, file, **options):
        claim = self.provision(**options)
        await self.attach(claim)
        create(self.path(claim), file)
        return claim

    async def delete(self, claim):
        await self.volumes.release(self.volume(claim))


def create(directory, file):
    directory.mkdir(parents=True, exist_ok=True)
    if file:
        (directory / file).touch()


def files_in(path):
    return sorted(entry.name for entry in Path(path).iterdir())


@pytest.fixture
def docker(tmp_path, monkeypatch):
    run = links._run
    monkeypatch.setattr(
        links, "_run", lambda *command: command[0] == "sync" or run(*command)
    )  # waits for the whole disk
    return FakeDocker(tmp_path / "docker")


@pytest.fixture
def node(tmp_path, docker):
    return Node(tmp_path / "data/agent/one", docker)


async def test_a_new_volume_is_dockers_until_its_claim_is_deleted(node, docker):
    claim = await node.deploy("rows")
    annotations = await node.attach(claim, NEW_POD)
    assert annotations[DOCKER_VOLUME] == "shop_data"
    assert RETAINED not in annotations
    assert docker.files() == {"shop_data": ["rows"]}
    assert docker.volumes["shop_data"].labels[PROJECT] == "shop"
    await node.delete(claim)
    assert docker.files() == {}


async def test_an_existing_volume_is_adopted_and_never_deleted_or_reset(node, docker):
    docker.add("shop_data", file="old")
    claims = [await node.deploy("first"), await node.deploy("second")]
    assert "docker volume rm shop_data" in (await node.attach(claims[0]))[RETAINED]
    for claim in claims:
        await node.delete(claim)
    assert docker.files() == {"shop_data": ["first", "old", "second"]}


async def test_a_volume_stays_while_another_claim_or_a_container_has_it(node, docker):
    first = await node.deploy("shop")
    second = await node.deploy("blog", namespace="blog", project="blog")
    await node.delete(first)
    docker.held.add("shop_data")
    await node.delete(second)
    await node.deploy("again")
    assert docker.files() == {"shop_data": ["again", "blog", "shop"]}
    assert node.events == ["DockerVolumeKept"]


@pytest.mark.parametrize(("file", "restored"), [("backup", True), ("", True), ("", False)])
async def test_the_next_volume_of_a_claim_takes_the_name_and_the_old_copy_is_kept(node, docker, file, restored):
    old = await node.deploy("current")
    await node.attach(node.provision(file, restored=restored))
    assert files_in(node.path(old)) == ["current"]
    await node.delete(old)
    assert docker.files() == {"shop_data": file.split()}


@pytest.mark.parametrize("had_files", [False, True])
async def test_a_restore_mentions_replaced_files_only_if_there_are_some(node, docker, capsys, had_files):
    if had_files:
        docker.add("shop_data", file="current")
    claim = node.provision("backup", restored=True) | {"spec": {"volumeName": "pvc-0"}}
    await node.attach(claim)

    async def get(_resource, name, _namespace=""):
        return node.stored.get(name, claim)

    await wait_for_docker(SimpleNamespace(get=get), "shop", "data")
    printed = capsys.readouterr().err
    assert printed.startswith("claim data is the Docker volume shop_data")
    assert ("shop_data-replaced-0" in printed) == had_files


async def test_a_restore_waits_for_running_containers(node, docker):
    docker.add("shop_data", file="current")
    docker.running = ["shop-db-1"]
    claim = node.provision("backup", restored=True)
    with pytest.raises(VolumeDriverError, match="stop shop-db-1"):
        await node.attach(claim)
    assert "stop shop-db-1" in node.volume(claim)["metadata"]["annotations"][NOT_IN_DOCKER]
    assert docker.files() == {"shop_data": ["current"]}
    docker.running = []
    assert NOT_IN_DOCKER not in await node.attach(claim)
    await node.delete(claim)
    assert docker.files() == {"shop_data": ["backup"], "shop_data-replaced-0": ["current"]}


@pytest.mark.parametrize(("same_mount", "step"), [*((True, n) for n in range(5)), *((False, n) for n in range(5))])
async def test_an_interrupted_restore_is_finished(node, docker, monkeypatch, same_mount, step):
    old = await node.deploy("current")
    new = node.provision("backup", restored=True)
    rename = Path.rename
    calls = count()

    def fail_once(source, target):
        if next(calls) == step:
            raise OSError("killed")
        return rename(source, target)

    if not same_mount:
        monkeypatch.setattr(links, "_can_rename", lambda *_: False)
    monkeypatch.setattr(Path, "rename", fail_once)
    with pytest.raises(VolumeDriverError, match="killed"):
        await node.attach(new)
    annotations = await node.attach(new)
    assert docker.files()[annotations[REPLACED_FILES]] == ["current"]
    assert docker.files()["shop_data"] == files_in(node.path(new)) == ["backup"]
    assert files_in(node.path(old)) == ["current"]
    assert files_in(node.folder) == ["pvc-0", "pvc-1"]


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"file": "earlier"}, "already had files"),
        ({"namespace": "staging", "restored": True}, "in namespace shop uses that"),
        ({"namespace": "team", "project": "blog", "adopts": False, "restored": True}, "not created for this namespace"),
    ],
)
async def test_a_claim_keeps_its_own_directory(node, docker, options, reason):
    await node.deploy("rows")
    claim = node.provision(**options)
    assert reason in (await node.attach(claim))[NOT_IN_DOCKER]
    assert "rows" not in files_in(node.path(claim))
    await node.delete(claim)
    assert docker.files() == {"shop_data": ["rows"]}


async def test_a_mounted_directory_is_not_moved(node, docker):
    claim = node.provision("rows", restored=True)
    node.used["pvc-0"] = ""
    assert "a pod" in (await node.attach(claim))[NOT_IN_DOCKER]
    assert docker.files() == {}


async def test_another_cluster_neither_replaces_nor_deletes_a_volume(node, docker, tmp_path):
    claim = await node.deploy("rows")
    other = Node(tmp_path / "other", docker)
    assert "another cluster" in (await other.attach(other.provision("backup", restored=True)))[NOT_IN_DOCKER]
    copied = Node(tmp_path / "copy", docker)
    shutil.copytree(node.folder, copied.folder, symlinks=True)
    await remove_created(docker, [copied.folder / "pvc-0"])
    await copied.volumes.release(node.volume(claim))
    assert docker.files() == {"shop_data": ["rows"]}


async def test_only_a_new_pod_gets_a_removed_volume_again(node, docker):
    claim = await node.deploy("rows")
    await docker.remove_named_volume("shop_data")
    await node.attach(claim)
    for pod in (
        {"metadata": {}, "spec": holder_pod_spec("data")},
        {**NEW_POD, "status": {"containerStatuses": [{"containerID": "1"}]}},
    ):
        with pytest.raises(VolumeDriverError, match="Docker no longer has the volume shop_data"):
            await node.attach(claim, pod)
    await node.attach(claim, NEW_POD)
    assert docker.files() == {"shop_data": []}
    assert node.events == ["DockerVolumeCreated"]


async def test_the_holder_of_compose_create_gets_a_removed_volume_again(node, docker):
    claim = await node.deploy("rows")
    await docker.remove_named_volume("shop_data")
    await node.attach(claim, {"metadata": {"annotations": {CREATES_VOLUMES: "true"}}, "spec": holder_pod_spec("data")})
    assert docker.files() == {"shop_data": []}


async def test_a_removed_volume_that_was_taken_over_is_created_again_unless_it_is_external(node, docker):
    external = node.provision(is_external=True)
    own = node.provision()
    for claim in (external, own):
        node.path(claim).rmdir()
        node.volume(claim)["metadata"]["annotations"] = {DOCKER_VOLUME: "shop_data"}
    await node.attach(own)
    with pytest.raises(VolumeDriverError, match='external volume "shop_data" not found'):
        await node.attach(external, NEW_POD)
    await node.attach(own, NEW_POD)
    assert docker.files() == {"shop_data": []}


async def test_a_volume_with_options_is_an_error_instead_of_an_empty_one(node, docker):
    docker.volumes["shop_data"] = NamedVolume("shop_data", "")
    with pytest.raises(VolumeDriverError, match="has a driver or options"):
        await node.attach(node.provision(), NEW_POD)


async def test_a_purge_deletes_only_unused_volumes_of_its_own_and_names_the_others(node, docker, tmp_path):
    docker.add("adopted")
    docker.held.add("held")
    for name in ("adopted", "created", "held"):
        await node.deploy("rows", name=name)
    data_dir = DataDir(tmp_path / "data")
    await remove_created(docker, docker_links(data_dir))
    assert [note.split()[3] for note in describe_retained(data_dir)] == list(docker.volumes) == ["adopted", "held"]


@pytest.mark.parametrize("text", ["", "[]", '{"name": 1}', '{"name": "../etc"}', '{"name": "ab", "labels": []}'])
def test_an_invalid_request_is_none(text):
    assert DockerVolumeRequest.of({"metadata": {"annotations": {REQUEST: text}}}) is None


def test_a_directory_is_shared_while_another_volume_for_it_is_bound():
    def volume(path, phase):
        return {"spec": {"local": {"path": path}}, "status": {"phase": phase}}

    released = volume("/a", "Released")
    assert is_shared(released, [released, volume("/a", "Bound")])
    assert not is_shared(released, [released, volume("/b", "Bound")])
