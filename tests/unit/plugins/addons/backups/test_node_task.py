"""What a node's task makes of the node's pods, and what a node may do."""

import os
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.backup_caches import DELETING, mounting
from windlass import Attributes, ForbiddenError, RuntimeDriverError, UserInfo
from windlass.plugin.hostfs.files import descriptor_of
from windlass.plugin.interfaces.runtime import ExecResult, ExecTimeoutError
from windlass.plugin.node_workers import ClaimMount, holder_pod_spec
from windlass.testing.clock import FakeClock
from windlass_backups import names
from windlass_backups.kinds.tasks import _percent_done
from windlass_backups.node import backup
from windlass_backups.node.access import TaskAuthorizer
from windlass_backups.node.commands import MAX_ATTEMPTS, Commands
from windlass_backups.node.task import Task, TaskError, WithdrawnError
from windlass_backups.node.worker import Worker
from windlass_hostlib.copying import footprint

NODE = UserInfo("system:node:node1", groups=("system:nodes",))


def pod(name, spec, status=None, **metadata):
    metadata = {"name": name, "uid": name, "namespace": "default", **metadata}
    return {"metadata": metadata, "spec": spec, "status": status or {}}


def node_with(*pods, mounted=()):
    mounts = [ClaimMount(one, f"/{one['metadata']['name']}", ["app"]) for one in mounted]
    clock = SimpleNamespace(sleep=AsyncMock(), now=FakeClock().now)
    return SimpleNamespace(name="node1", pods=lambda: pods, claim_mounts=lambda *_: mounts, clock=clock)


def task_on(node, **status):
    status = {"pod": {"name": "holder", "uid": "holder", "volume": "held"}, **status}
    return Task(node, names.BACKUPS, pod("task", {}, status))


HOLDER = pod("holder", holder_pod_spec("data"))
APPLICATION = pod("app", mounting("data"))


def test_task_reaches_its_volume_only_through_its_own_pod():
    other = pod("other", holder_pod_spec("other"))
    task = task_on(node_with(other, HOLDER, mounted=[APPLICATION, HOLDER]))
    assert (task.claim(), str(task.directory())) == ("data", "/holder")
    with pytest.raises(TaskError, match="not mounted"):
        task_on(node_with(HOLDER, mounted=[APPLICATION])).directory()
    with pytest.raises(TaskError, match="was deleted"):
        task_on(node_with(pod("holder", HOLDER["spec"], **DELETING))).claim()


@pytest.mark.parametrize(
    ("pods", "mounted", "is_used"),
    [
        ([], [HOLDER], False),
        ([APPLICATION], [], True),
        ([], [APPLICATION], True),
        (
            [pod("app", mounting("data"), {"phase": "Succeeded"}), pod("app", mounting("data"), namespace="other")],
            [],
            False,
        ),
    ],
)
def test_volume_is_used_by_pods_that_run_or_are_about_to(pods, mounted, is_used):
    assert task_on(node_with(HOLDER, *pods, mounted=mounted)).is_volume_used() == is_used


async def test_task_is_withdrawn_after_repeated_denials():
    node = node_with()
    node.client = SimpleNamespace(patch=AsyncMock(side_effect=[ForbiddenError("no")] * 3 + [{}]))
    with pytest.raises(WithdrawnError):
        await task_on(node).report({})


@pytest.mark.parametrize(
    ("method", "pods", "source"),
    [("Snapshot", [APPLICATION], "volume"), ("Copy", [], "volume"), ("Copy", [APPLICATION], "mirror")],
)
async def test_only_a_volume_in_use_is_copied_first(monkeypatch, tmp_path, method, pods, source):
    monkeypatch.setattr(backup, "upload", AsyncMock(return_value="volume"))
    monkeypatch.setattr(backup.Backups, "_upload_mirror", AsyncMock(return_value="mirror"))
    monkeypatch.setattr(backup, "series_of", lambda _: "series")
    task = task_on(node_with(HOLDER, *pods, mounted=[HOLDER]), method=method)
    task.node.client = SimpleNamespace(get=AsyncMock(return_value={}))
    assert await backup.Backups(None, None, tmp_path).back_up(task, SimpleNamespace(url="s3:x")) == source


@pytest.mark.parametrize(
    ("outcomes", "calls", "fails"),
    [
        ([RuntimeDriverError("restarting"), ExecResult(0, b"")], 2, False),
        ([RuntimeDriverError("down")] * MAX_ATTEMPTS, MAX_ATTEMPTS, True),
        ([ExecTimeoutError("slow"), ExecResult(0, b"")], 1, True),
    ],
)
async def test_after_command_is_repeated_while_the_runtime_is_down(tmp_path, outcomes, calls, fails):
    node = node_with(HOLDER, APPLICATION)
    node.exec = AsyncMock(side_effect=outcomes)
    commands = Commands(node, tmp_path)
    await commands._run_persistently("deleted", "app", ["thaw"])
    with pytest.raises(TaskError) if fails else nullcontext():
        await commands._run_persistently("app", "app", ["thaw"])
    assert [call.args[0] for call in node.exec.await_args_list] == [APPLICATION] * calls


async def test_worker_takes_each_unfinished_task_once(tmp_path):
    node = node_with(APPLICATION, pod("holder", {}, annotations={names.TASK: "new"}))
    tasks = [pod("new", {}, {"phase": "Assigned"}), pod("done", {}, {"phase": "Succeeded"})]
    node.client = SimpleNamespace(list=AsyncMock(side_effect=[{"items": []}, {"items": tasks}] * 2))
    worker = Worker(node, tmp_path, {})
    assert worker._announcements() == {("holder", "new")}
    assert [[task.uid for task in await worker._new_tasks()] for _ in range(2)] == [["new"], []]


def test_footprint_counts_a_file_once_and_opens_nothing_that_replaced_it(tmp_path):
    (tmp_path / "file").write_text("x")
    (tmp_path / "link").hardlink_to(tmp_path / "file")
    assert footprint.measure(tmp_path) == footprint.Footprint(4096, 4096, 1)
    (tmp_path / "other").write_text("")
    with descriptor_of(str(tmp_path), os.O_RDONLY) as parent:
        assert footprint._written_bytes(parent, "other", (tmp_path / "file").stat()) == 1


@pytest.mark.parametrize(
    ("verb", "namespace", "name", "is_allowed"),
    [
        ("get", "kube-system", "backup-nodes-main", True),
        ("update", "kube-system", "backup-nodes-main", False),
        ("get", "default", "backup-nodes-main", False),
        ("get", "kube-system", "backup-nodes-other", False),
    ],
)
def test_node_reads_only_the_credential_of_its_task(verb, namespace, name, is_allowed):
    reader = SimpleNamespace(list=lambda *_: [{"status": {"phase": "Running", "node": "node1", "repository": "main"}}])
    attributes = Attributes(NODE, verb, "", "v1", "secrets", "", namespace, name)
    assert bool(TaskAuthorizer().authorize(attributes, reader).allowed) == is_allowed


@pytest.mark.parametrize(
    ("status", "cell"),
    [({"phase": "Succeeded"}, "100%"), ({}, "<none>"), ({"progress": {"bytesDone": 1, "totalBytes": 4}}, "25%")],
)
def test_table_shows_the_progress(status, cell):
    assert _percent_done({"status": status}) == cell
