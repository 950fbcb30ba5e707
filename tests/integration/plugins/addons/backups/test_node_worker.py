"""The node's worker with a real API server and restic. The test plays the manager and the agent."""

import asyncio
import shutil
import subprocess
from contextlib import asynccontextmanager
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
import pytest_asyncio

from tests.support.api_server import serving
from tests.support.pods import build_pod
from tests.support.restic import PASSWORD, create_repository, describe_tree, fill
from tests.support.waiting import eventually
from windlass import ForbiddenError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, SECRETS
from windlass.client import Client, InProcessTransport
from windlass.clock import SystemClock
from windlass.plugin.interfaces.runtime import ExecResult
from windlass.plugin.node_workers import ClaimMount, holder_pod_spec
from windlass_backups.names import (
    AFTER_COMMAND,
    BACKUPS,
    BEFORE_COMMAND,
    REPOSITORIES,
    RESTORES,
    TASK,
    node_secret_name,
)
from windlass_backups.node import block_devices
from windlass_backups.node.worker import MAX_CONCURRENT, Worker
from windlass_backups.restic.errors import failure
from windlass_backups.restic.repository import Repository
from windlass_backups.tags import backup_of

pytestmark = [pytest.mark.restic, pytest.mark.asyncio(loop_scope="module")]


class HurriedClock(SystemClock):
    async def sleep(self, seconds):
        await asyncio.sleep(seconds / 100)


class Node:
    """A `WorkerNode` whose claims are directories. A command named in `hanging` never returns."""

    def __init__(self, server, directory):
        self.name = directory.name.replace("_", "-")
        self.admin = Client(server.transport)
        self.client = Client(InProcessTransport(server.app, user=f"system:node:{self.name}", groups=["system:nodes"]))
        self._authorized_get = self.client.get
        self.client.get = self._get
        self.clock = HurriedClock()
        self.directory = directory
        self.repository = Repository(str(create_repository(directory / "repository")), {"password": PASSWORD})
        self.by_name, self.steps, self.hanging = {}, [], set()
        self.changed = asyncio.Event()
        self.thresholds = (0, 0)
        self.key_hints = {}

    async def _get(self, resource, *arguments):
        if resource == PERSISTENTVOLUMECLAIMS:  # the API has neither the claims nor the pods that allow reading them
            return {}
        return await self._authorized_get(resource, *arguments)

    def pods(self):
        return list(self.by_name.values())

    async def pods_changed(self):
        await self.changed.wait()
        self.changed.clear()

    def claim_mounts(self, namespace, claim):
        pods = [pod for pod in self.pods() if pod["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"] == claim]
        return [ClaimMount(pod, str(self.directory / claim), ["holder"]) for pod in pods]

    async def eviction_thresholds(self, path):
        return self.thresholds

    async def exec(self, pod, container, command, *, timeout_seconds):
        self.steps.append(command[-1])
        if command[-1] in self.hanging:
            await asyncio.Event().wait()
        return ExecResult(int(command[-1] == "fail"), b"\x1b[31mpassword")

    @asynccontextmanager
    async def pause(self, namespace, claim, *, max_seconds):
        self.steps.append("pause")
        volume = self.directory / claim
        (volume if volume.is_block_device() else volume / "last").write_text("write")
        yield
        self.steps.append("resume")

    def add_application(self, claim, before="lock", after="unlock"):
        spec = holder_pod_spec(claim)
        spec["containers"][0]["command"] = ["database"]
        status = {"containerStatuses": [{"name": "holder", "state": {"running": {}}}]}
        metadata = {"namespace": "default", "uid": "app", "annotations": {BEFORE_COMMAND: before, AFTER_COMMAND: after}}
        self.by_name["app"] = build_pod("app", metadata=metadata, spec=spec, status=status)
        self.changed.set()

    async def assign(self, claim, /, snapshot_id="", spec=None, **status):
        """Assign a backup, or with `snapshot_id` a restore."""
        if not (self.directory / claim).exists():
            (self.directory / claim).mkdir()
        resource, spec = BACKUPS, {"claimName": claim, **(spec or {})}
        fields = {"method": "Copy", "claim": {"uid": "u", "storage": "1Gi"}}
        if snapshot_id:
            resource, spec, fields = RESTORES, {**spec, "backupName": "any"}, {"snapshotID": snapshot_id}
        created = await self.admin.create(resource, {"metadata": {"generateName": "task-"}, "spec": spec}, "default")
        name = created["metadata"]["name"]
        fields |= {"phase": "Assigned", "node": self.name, "repository": self.name, "clusterID": "c"}
        fields |= {"namespaceUID": "n", "pod": {"name": name, "uid": name, "volume": "held"}, **status}
        await self.admin.patch(resource, name, {"status": fields}, "default", subresource="status")
        metadata = {"namespace": "default", "uid": name, "annotations": {TASK: name}}
        self.by_name[name] = build_pod(name, metadata=metadata, spec=holder_pod_spec(claim))
        self.changed.set()
        return Assigned(self.admin, resource, name)

    async def work(self):
        await Worker(self, self.directory / "state", self.key_hints).run()

    async def run(self, claim, /, snapshot_id="", **status):
        task = await self.assign(claim, snapshot_id, **status)
        await self.work()
        return await task.status()


class Assigned:
    def __init__(self, client, resource, name):
        self.client, self.resource, self.name = client, resource, name

    async def status(self):
        return (await self.client.get(self.resource, self.name, "default"))["status"]


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def server(tmp_path_factory):
    async with serving(tmp_path_factory.mktemp("server"), "memory") as server:
        spec = {"url": "/backups", "secretName": "main", "maxRequestsPerHour": 100}
        await Client(server.transport).create(REPOSITORIES, {"metadata": {"name": "main"}, "spec": spec})
        yield server


@pytest_asyncio.fixture(loop_scope="module")
async def node(server, tmp_path):
    node = Node(server, tmp_path)
    data = {"url": node.repository.url, "password": PASSWORD}
    await node.admin.create(
        SECRETS, {"metadata": {"name": node_secret_name(node.name)}, "stringData": data}, "kube-system"
    )
    return node


@asynccontextmanager
async def working_until(node, step):
    """Run the worker until it hangs in a command."""
    node.hanging = {step}
    work = asyncio.create_task(node.work())
    await eventually(lambda: step in node.steps)
    yield work
    await work


async def test_a_volume_in_use_is_paused_between_the_commands_and_restored(node):
    source = fill(node.directory / "data")
    node.add_application("data")
    status = await node.run("data")
    assert (status["phase"], node.steps) == ("Succeeded", ["lock", "pause", "resume", "unlock"])
    assert list((node.directory / "state/mirrors").iterdir()) == []
    (snapshot,) = await node.repository.snapshots()
    recreated = backup_of(snapshot, node.name)["status"]
    assert all(recreated[field] == status[field] for field in recreated.keys() - {"completionTime"})

    (node.directory / "new/lost+found").mkdir(parents=True)
    assert (await node.run("new", snapshot.id))["phase"] == "Succeeded"
    restored = describe_tree(node.directory / "new")
    del restored["lost+found"]
    assert restored == describe_tree(source)


async def test_after_its_first_backup_a_node_tries_only_its_own_key(node):
    fill(node.directory / "data")
    snapshot_id = (await node.run("data"))["snapshotID"]
    for digit in "0123456789abcdef":
        (node.directory / "repository/keys" / (digit * 64)).write_text("restic fails if it tries this key")
    assert (await node.run("data"))["phase"] == "Succeeded"
    assert (await node.run("new", snapshot_id))["phase"] == "Succeeded"


async def test_a_backup_succeeds_if_the_keys_cannot_be_listed(node, monkeypatch):
    monkeypatch.setattr(Repository, "current_key", AsyncMock(side_effect=failure("Locked", "")))
    assert (await node.run("data"))["phase"] == "Succeeded"
    assert node.key_hints == {}


async def test_a_restore_needs_its_namespaces_snapshot_and_an_empty_unused_volume(node):
    fill(node.directory / "data")
    snapshot_id = (await node.run("data"))["snapshotID"]
    assert node.steps == []
    assert (await node.run("new", snapshot_id, namespaceUID="other"))["reason"] == "SnapshotNotFound"
    assert (await node.run("data", snapshot_id))["reason"] == "NotEmpty"
    node.add_application("new")
    assert (await node.run("new", snapshot_id))["reason"] == "VolumeInUse"
    assert list((node.directory / "new").iterdir()) == []


@pytest.fixture
def device(node):
    """Give a claim a loop device with some content."""
    devices = []

    def attach(claim, content):
        image = node.directory / f"{claim}.img"
        image.write_bytes(content)
        devices.append(subprocess.check_output(["losetup", "--find", "--show", image], text=True).strip())
        (node.directory / claim).symlink_to(devices[-1])
        return node.directory / claim

    yield attach
    subprocess.run(["losetup", "--detach", *devices], check=True)


@pytest.mark.root
@pytest.mark.loop
async def test_a_block_volume_is_paused_and_restored_into_a_blank_device(node, device, monkeypatch):
    monkeypatch.setattr(block_devices, "PIECE_BYTES", 4096)
    source = device("data", bytes(8192) + b"rows" * 1024)
    block = {"claim": {"uid": "u", "storage": "1Gi", "volumeMode": "Block"}}
    idle_id = (await node.run("data", **block))["snapshotID"]
    assert node.steps == []
    node.add_application("data")
    status = await node.run("data", **block)
    assert (status["phase"], node.steps) == ("Succeeded", ["lock", "pause", "resume", "unlock"])
    assert list((node.directory / "state/mirrors").iterdir()) == []

    target = device("new", bytes(12288))
    assert (await node.run("new", idle_id, spec={"checkOnly": True}))["space"]["neededBytes"] == 12288
    assert (await node.run("new", status["snapshotID"]))["phase"] == "Succeeded"
    assert target.read_bytes() == source.read_bytes() == b"write" + bytes(8187) + b"rows" * 1024
    device("used", bytes(12287) + b"x")
    assert (await node.run("used", idle_id))["reason"] == "NotEmpty"
    device("small", bytes(8192))
    assert (await node.run("small", idle_id))["reason"] == "VolumeFull"
    blank = await node.run("small", **block)
    assert (blank["sizeBytes"], (await node.run("small", blank["snapshotID"]))["phase"]) == (0, "Succeeded")

    taken = "2026-01-01T00:00:00Z"
    of_clone = await node.run("new", method="Snapshot", pointInTime=taken, **block)
    assert (of_clone["pointInTime"], of_clone["sizeBytes"]) == (taken, 12288)
    monkeypatch.setattr(block_devices, "MAX_PAUSE_SECONDS", 0)
    node.steps.clear()
    assert ("too long to pause" in (await node.run("data", **block))["message"], node.steps) == (True, [])


@pytest.fixture
def disk(node, monkeypatch):
    """A node's disk of 1,000 blocks of 4 KiB, of which 150 and 10 inodes must stay free. Tests set what is free."""
    disk = SimpleNamespace(f_blocks=1000, f_frsize=4096, f_bavail=1000, f_bfree=1000, f_files=1000, f_favail=1000)
    monkeypatch.setattr("windlass_backups.node.disks.os", SimpleNamespace(statvfs=lambda _path: disk))
    node.thresholds = (150 * 4096, 10)
    return disk


async def back_up_blocks(node, count):
    """Back up files of one byte, each of which takes a block."""
    (node.directory / "data").mkdir()
    for number in range(count):
        (node.directory / "data" / str(number)).write_text("x")
    return (await node.run("data"))["snapshotID"]


async def test_a_restore_starts_only_if_it_stays_above_the_eviction_thresholds(node, disk):
    snapshot_id = await back_up_blocks(node, 20)
    disk.f_bavail = 179
    status = await node.run("new", snapshot_id)
    assert (status["reason"], "windlass volumes discard" in status["message"]) == ("NodeFull", True)
    disk.f_bavail, disk.f_favail = 180, 29
    assert "needs 20 inodes" in (await node.run("new", snapshot_id))["message"]
    disk.f_files = 0  # as on Btrfs
    space = (await node.run("new", snapshot_id, spec={"checkOnly": True}))["space"]
    assert (space["neededBytes"], space["spareBytes"]) == (20 * 4096, 20 * 4096)
    assert list((node.directory / "new").iterdir()) == []

    node.thresholds, disk.f_bavail, disk.f_bfree = (0, 0), 0, 17  # a volume with its own file system
    assert (await node.run("new", snapshot_id))["reason"] == "VolumeFull"
    disk.f_bfree = 19  # close enough to try, but not to stop a pod for it
    assert (await node.run("new", snapshot_id, spec={"checkOnly": True}))["reason"] == "VolumeFull"
    assert (await node.run("new", snapshot_id))["phase"] == "Succeeded"


async def test_a_backup_without_a_footprint_is_measured_by_restic(node, disk):
    (node.directory / "data").mkdir()
    (node.directory / "data/file").write_bytes(b"x" * 40_000)
    (node.directory / "data/link").hardlink_to(node.directory / "data/file")
    snapshot = await node.repository.backup(node.directory / "data", series="old", tags={"namespace-uid": "n"})
    assert (await node.run("new", snapshot.id, spec={"checkOnly": True}))["space"]["neededBytes"] == 40_000


@pytest.mark.parametrize(("keeps_holes", "phase"), [(False, "Failed"), (True, "Succeeded")])
async def test_holes_count_only_if_restic_fills_them(node, disk, monkeypatch, keeps_holes, phase):
    (node.directory / "data").mkdir()
    with (node.directory / "data/image").open("wb") as file:
        file.seek(8 << 20)
        file.write(b"end")
    snapshot_id = (await node.run("data"))["snapshotID"]
    monkeypatch.setattr(Repository, "keeps_holes", AsyncMock(return_value=keeps_holes))
    assert (await node.run("new", snapshot_id, spec={"checkOnly": True}))["phase"] == phase


async def test_a_restore_stops_and_frees_its_space_when_others_fill_the_disk(node, disk, monkeypatch):
    async def restore(_repository, _snapshot, directory, **_options):
        fill(directory / "partial")
        disk.f_bavail = 160
        await asyncio.Event().wait()

    snapshot_id = await back_up_blocks(node, 1)
    monkeypatch.setattr(Repository, "restore", restore)
    (node.directory / "new/lost+found").mkdir(parents=True)
    assert "stopped before it filled" in (await node.run("new", snapshot_id))["message"]
    assert [path.name for path in (node.directory / "new").iterdir()] == ["lost+found"]


async def test_a_backup_does_not_fill_the_node_with_its_copy_or_its_repository(node, disk):
    fill(node.directory / "data")
    disk.f_bavail = 160
    assert (await node.run("data"))["reason"] == "Full"
    node.add_application("data")
    assert (await node.run("data"))["reason"] == "NodeFull"
    assert (node.steps, list((node.directory / "state/mirrors").iterdir())) == ([], [])


@pytest.mark.parametrize(
    ("before", "after", "steps"), [("fail", "unlock", ["fail", "unlock"]), ("", "fail", ["pause", "resume", "fail"])]
)
async def test_a_failed_command_fails_the_backup(node, before, after, steps):
    node.add_application("data", before, after)
    status = await node.run("data")
    assert (status["phase"], status["reason"], node.steps) == ("Failed", "CommandFailed", steps)
    assert "password" not in status["message"]
    assert "exit code 1" in status["message"]
    assert await node.repository.snapshots() == []


async def test_the_after_command_runs_after_a_cancellation_and_after_a_crash(node):
    node.add_application("data")
    task = await node.assign("data")
    async with working_until(node, "lock"):
        left_by_a_crash = shutil.copytree(node.directory / "state/commands", node.directory / "copy")
        await node.admin.delete(BACKUPS, task.name, "default")
    assert node.steps == ["lock", "unlock"]

    left_by_a_crash.replace(node.directory / "state/commands")
    assert (await node.run("data", phase="Running"))["reason"] == "AgentRestarted"
    await node.work()
    assert node.steps == ["lock", "unlock", "unlock"]


async def test_tasks_wait_their_turn_and_fail_without_their_pods(node):
    node.add_application("data")
    tasks = [await node.assign("data") for _ in range(MAX_CONCURRENT + 1)]

    async def states():
        return sorted([(status := await task.status()).get("reason") or status["phase"] for task in tasks])

    async def is_queued():
        return await states() == ["Queued", "Running", "Running"]

    async with working_until(node, "lock"):
        await eventually(is_queued)
        node.by_name = {"app": node.by_name["app"]}
        node.changed.set()
    assert await states() == ["PodDeleted"] * len(tasks)
    assert node.steps == ["lock", "unlock"]


async def test_a_node_reads_only_its_tasks_and_their_credential(node, server, tmp_path_factory):
    other = Node(server, tmp_path_factory.mktemp("other"))
    credential = (SECRETS, node_secret_name(node.name), "kube-system")
    task = await node.assign("data")
    await other.assign("data")

    def report(client, **status):
        return client.patch(BACKUPS, task.name, {"status": status}, "default", subresource="status")

    await node.client.get(*credential)
    for request in (
        other.client.get(*credential),
        other.client.list(BACKUPS, field_selector=f"status.node={node.name}"),
        report(other.client, phase="Failed"),
        node.client.list(SECRETS, "kube-system"),
        node.client.list(BACKUPS),
        node.client.delete(BACKUPS, task.name, "default"),
        report(node.client, repository="another"),
        report(node.client, namespaceUID=None),
        report(node.client, phase="Pending"),
    ):
        with pytest.raises(ForbiddenError):
            await request
    await report(node.client, phase="Failed")
    for request in (node.client.get(*credential), report(node.client, message="later")):
        with pytest.raises(ForbiddenError):
            await request
