"""Each step of a VolumeBackup, from a given state of the caches."""

from contextlib import aclosing
from types import SimpleNamespace

import pytest

from tests.support.backup_caches import DELETING, READY, Caches, mounting
from windlass.clock import rfc3339
from windlass_backups import names
from windlass_backups.controllers import placement, snapshots
from windlass_backups.controllers.backups import Backups
from windlass_backups.controllers.obstacles import FailedError
from windlass_backups.controllers.schedules import Schedules
from windlass_backups.controllers.tasks import SILENCE_SECONDS
from windlass_backups.pod_commands import commands_of
from windlass_backups.state import choose_repository, is_scheduled
from windlass_kinds.objects.volumes import GRANTED_TO, PROVISIONED_BY

HOLDER = "backup-new"
RUNNING = {"phase": "Running", **READY}


@pytest.fixture
def caches():
    return Caches()


@pytest.fixture
def loop(caches):
    return Backups(caches.cluster)


def started(caches, **status):
    common = {"startTime": caches.ago(seconds=1), "repository": "main", "clusterID": "kube-system", "method": "Copy"}
    return caches.add_backup("new", {"phase": "Pending", "claim": {"uid": "data"}, **common, **status})


def assigned(caches, **status):
    caches.put("Pod", "app", mounting("data"), RUNNING)
    return started(caches, phase="Assigned", node="node1", pod={"name": "app", "uid": "app"}, **status)


def good(caches, name, claim="data", **status):
    fields = {"phase": "Succeeded", "repository": "main", "pointInTime": caches.ago(minutes=5)}
    return caches.add_backup(name, fields | status, claim)


@pytest.mark.parametrize(
    ("change", "state"),
    [
        (lambda caches: None, ("Pending", None)),
        (lambda caches: caches.remove("PersistentVolumeClaim", "data"), ("Failed", "ClaimNotFound")),
        (lambda caches: caches.add_claim("data", DELETING, volumeName="pv"), ("Failed", "ClaimNotFound")),
        (lambda caches: caches.add_claim("data"), ("Failed", "ClaimNotBound")),
        (lambda caches: caches.add_claim("data", volumeName="pv", volumeMode="Block"), ("Pending", None)),
        (lambda caches: caches.remove("Namespace", "default"), ("Pending", "WaitingForNamespace")),
        (lambda caches: caches.remove("BackupRepository", "main"), ("Failed", "NoRepository")),
        (
            lambda caches: caches.add_repository(namespaceSelector={"matchLabels": {"a": "b"}}),
            ("Failed", "NoRepository"),
        ),
        (lambda caches: caches.add_repository(status={}), ("Pending", "WaitingForRepository")),
        (
            lambda caches: caches.add_repository(
                status={"conditions": [{"type": "Ready", "status": "False", "reason": "WrongPassword"}]}
            ),
            ("Failed", "WrongPassword"),
        ),
        (lambda caches: caches.cluster.locks.closed.add("main"), ("Pending", "RepositoryBusy")),
        (lambda caches: caches.add_backup("new", **DELETING), ("Failed", "Cancelled")),
    ],
)
async def test_backup_starts_only_if_nothing_is_in_the_way(caches, loop, change, state):
    caches.add_backup("new")
    change(caches)
    await caches.sync(loop)
    assert caches.state("new") == state
    assert ("startTime" in caches.status("new")) == (state[1] is None)


async def test_finished_and_imported_backups_are_left_alone(caches, loop):
    good(caches, "good")
    caches.add_backup("imported", annotations={names.IMPORTED: "id"})
    assert (await caches.sync(loop), caches.delay) == ([], None)


@pytest.mark.parametrize("is_failure", [False, True])
async def test_backup_follows_one_that_a_fast_clock_has_dated(caches, loop, is_failure):
    sequence = int(caches.clock.now().timestamp()) + 86400
    good(caches, "fast", sequence=sequence)
    caches.add_backup("new", **(DELETING if is_failure else {}))
    caches.add_backup("waiting", creationTimestamp=caches.ago(days=-2))
    await caches.sync(loop)
    assert caches.status("new")["sequence"] == sequence + 1
    assert caches.state("waiting") == ("Pending", "WaitingForTurn")


@pytest.mark.parametrize(
    ("other", "reason"), [({}, "LimitExceeded"), ({"repository": "second"}, None), ({"phase": "Failed"}, None)]
)
async def test_only_claims_with_a_backup_in_the_repository_count_against_its_limit(caches, loop, other, reason):
    caches.add_repository(maxClaimsPerNamespace=1)
    good(caches, "other", "other", **other)
    caches.add_backup("new")
    await caches.sync(loop)
    assert caches.state("new")[1] == reason


@pytest.mark.parametrize(("labels", "reason"), [({}, "LimitExceeded"), ({names.SCHEDULED: "main"}, None)])
async def test_scheduled_backups_do_not_count_as_requests(caches, loop, labels, reason):
    caches.add_repository(maxRequestsPerHour=0)
    caches.add_backup("new", labels=labels)
    await caches.sync(loop)
    assert caches.state("new")[1] == reason


async def test_only_surplus_failures_are_deleted_and_a_recent_shared_one_stays(caches, loop):
    good(caches, "good", pointInTime=caches.ago(days=9))
    shared = {"reason": "SharedVolume", "node": "node1"}
    for name, minutes, status in (("old", 90, shared), ("recent", 30, shared), ("plain", 20, {})):
        caches.add_backup(name, {"phase": "Failed", "completionTime": caches.ago(minutes=minutes), **status})
    for name in "abc":
        caches.add_backup(name, {"phase": "Failed", "completionTime": caches.ago(minutes=1)})
    assert [name for _, _, name in await caches.sync(loop)] == ["old", "plain"]


async def test_pod_is_released_only_by_a_finished_backup(caches, loop):
    good(caches, "good")
    caches.add_backup("imported", annotations={names.IMPORTED: "id"})
    for task in ("good", "imported"):
        caches.put("Pod", f"of-{task}", mounting("data"), annotations={names.TASK: task})
    assert await caches.sync(loop) == [("patch", "pods", "of-good")]


@pytest.mark.parametrize(("minutes", "reason"), [(4, "WaitingForMount"), (6, "Timeout"), (-1440, "Timeout")])
async def test_preparation_times_out_even_after_a_clock_was_fast(caches, loop, minutes, reason):
    started(caches, startTime=caches.ago(minutes=minutes))
    assert ("create", "pods", HOLDER) in await caches.sync(loop)
    assert caches.state("new")[1] == reason


def holder(caches, status, node="node1"):
    spec = mounting("data", node)
    spec["containers"][0]["command"] = ["hold-volumes.windlass.dev"]
    caches.put("Pod", HOLDER, spec, status)


@pytest.mark.parametrize(
    ("change", "state"),
    [
        (lambda caches: holder(caches, RUNNING), ("Assigned", None)),
        (lambda caches: holder(caches, {}), ("Pending", "WaitingForMount")),
        (lambda caches: holder(caches, {"phase": "Failed"}), ("Failed", "PodFailed")),
        (lambda caches: holder(caches, {}, "lost"), ("Failed", "NodeLost")),
        (
            lambda caches: holder(caches, {"conditions": [{"type": "PodScheduled", "status": "False"}]}, ""),
            ("Pending", "Unschedulable"),
        ),
        (lambda caches: caches.add_claim("data", {"uid": "again"}, volumeName="pv"), ("Failed", "ClaimNotFound")),
        (lambda caches: caches.remove("Node", "node1"), ("Failed", "NodeLost")),
        (lambda caches: caches.put("Node", "node1", labels={"host": "node1"}), ("Failed", "NodeLost")),
    ],
)
async def test_backup_is_assigned_once_its_holder_has_the_volume(caches, loop, change, state):
    started(caches)
    change(caches)
    await caches.sync(loop)
    assert caches.state("new") == state


@pytest.mark.parametrize(("status", "phase"), [(RUNNING, "Assigned"), ({"phase": "Pending"}, "Pending")])
async def test_claim_for_one_pod_waits_until_that_pod_runs(caches, loop, status, phase):
    caches.add_claim("data", volumeName="pv", accessModes=["ReadWriteOncePod"])
    caches.put("Pod", "app", mounting("data"), status)
    started(caches)
    await caches.sync(loop)
    assert caches.state("new")[0] == phase


@pytest.mark.parametrize(
    ("spec", "status", "reason"),
    [
        (mounting("data", "node2"), RUNNING, "SharedVolume"),
        (mounting("data", "node2", readOnly=True), RUNNING, None),
        (mounting("data", "node2"), {"phase": "Succeeded"}, None),
        (mounting("data", ""), {}, None),
    ],
)
async def test_copy_fails_if_a_pod_of_another_node_can_write(caches, loop, spec, status, reason):
    assigned(caches)
    caches.put("Pod", "other", spec, status)
    await caches.sync(loop)
    assert caches.state("new")[1] == reason


async def test_a_pod_that_waits_for_the_volume_on_another_node_is_no_writer(caches, loop):
    assigned(caches)
    caches.put("PersistentVolume", "pv", annotations={GRANTED_TO: "node1"})
    caches.put("Pod", "other", mounting("data", "node2"), {"phase": "Pending"})
    await caches.sync(loop)
    assert caches.state("new")[1] is None


async def test_a_live_backup_accepts_writers_on_several_nodes(caches, loop):
    assigned(caches, method="Live")
    caches.put("Pod", "other", mounting("data", "node2"), RUNNING)
    await caches.sync(loop)
    assert caches.state("new")[1] is None


@pytest.mark.parametrize(("heartbeat", "reason"), [({}, "NodeUnsupported"), ({"heartbeatTime": "x"}, "NodeSilent")])
async def test_silent_node_fails_its_task(caches, loop, heartbeat, reason):
    assigned(caches, **heartbeat)
    assert await caches.sync(loop) == [("patch", "pods", "app")]
    caches.clock.move(SILENCE_SECONDS)
    await caches.sync(loop)
    assert caches.state("new") == ("Failed", reason)


async def test_task_fails_with_its_pod(caches, loop):
    assigned(caches)
    caches.put("Pod", "app", mounting("data"), RUNNING, uid="successor")
    await caches.sync(loop)
    assert caches.state("new") == ("Failed", "PodDeleted")


@pytest.mark.parametrize(
    ("snapshot", "state"),
    [
        ({}, ("Pending", "WaitingForSnapshot")),
        ({"error": {"message": "no"}}, ("Failed", "SnapshotFailed")),
        ({"readyToUse": True}, ("Pending", "WaitingForVolume")),
    ],
)
async def test_clone_is_created_from_a_ready_snapshot(caches, loop, snapshot, state):
    started(caches, method="Snapshot", pointInTime=caches.ago(seconds=1))
    caches.put("VolumeSnapshot", HOLDER, {}, snapshot)
    writes = await caches.sync(loop)
    assert caches.state("new") == state
    assert (("create", "persistentvolumeclaims", HOLDER) in writes) == ("readyToUse" in snapshot)


async def test_snapshot_is_taken_once(caches, loop):
    caches.put("Pod", "app", mounting("data"), RUNNING)
    started(caches, method="Snapshot")
    assert ("create", "volumesnapshots", HOLDER) in await caches.sync(loop)
    assert caches.status("new")["pointInTime"] == rfc3339(caches.clock.now())
    started(caches, method="Snapshot", reason="TakingSnapshot")
    assert ("create", "volumesnapshots", HOLDER) not in await caches.sync(loop)
    assert caches.state("new") == ("Failed", "Interrupted")


def with_commands(caches, **annotations):
    spec = mounting("data")
    spec["containers"].insert(0, {"name": "sidecar", "volumeMounts": [{"name": "other"}]})
    spec["volumes"].append({"name": "other", "emptyDir": {}})
    running = {"containerStatuses": [{"name": "app", "state": {"running": {}}}]}
    keys = {f"{names.GROUP}/{key}": value for key, value in annotations.items()}
    return caches.put("Pod", "app", spec, running, annotations=keys)


def test_commands_run_in_the_first_container_that_mounts_the_claim(caches):
    assert commands_of(with_commands(caches), "data") is None
    assert commands_of(with_commands(caches, after="thaw"), "data").container == "app"
    with pytest.raises(ValueError, match="must name one of its containers"):
        commands_of(with_commands(caches, after="thaw", container="absent"), "data")


async def test_failed_command_prevents_the_snapshot(caches, loop):
    with_commands(caches, before="freeze")
    caches.client.transport = None
    started(caches, method="Snapshot")
    assert ("create", "volumesnapshots", HOLDER) not in await caches.sync(loop)
    assert "cannot open a WebSocket" in caches.status("new")["message"]
    with_commands(caches, after="thaw")
    caches.put("VolumeSnapshot", HOLDER, {}, {"readyToUse": True})
    assert ("create", "volumesnapshots", HOLDER) in await caches.sync(loop)


@pytest.mark.parametrize(
    ("result", "problem"), [(b'{"status": "Success"}', ""), (b'{"message": "exit 1"}', "exit 1. Its output may")]
)
async def test_output_of_a_command_stays_out_of_the_status(caches, monkeypatch, result, problem):
    async def messages():
        yield 2, b"password"
        yield 3, b""
        yield 3, result

    monkeypatch.setattr(snapshots, "HttpTransport", SimpleNamespace)
    caches.client.transport = SimpleNamespace()
    monkeypatch.setattr("windlass.client.channels.open_channels", lambda *_: aclosing(messages()))
    found = await snapshots.execute(caches.cluster, with_commands(caches), "app", ["freeze"])
    assert (found[: len(problem) or None], "password" in found) == (problem, False)


def test_snapshots_need_a_class_of_the_driver_that_deletes_them(caches):
    volume = caches.add_volume("pv", "data", csi={"driver": "ours"})
    classes = [
        {"metadata": {"name": name}, "driver": driver, "deletionPolicy": policy}
        for name, driver, policy in (("a", "theirs", "Delete"), ("b", "ours", "Retain"), ("c", "ours", "Delete"))
    ]
    assert placement.snapshot_class_for(caches.add_claim("data"), volume, classes) == "c"
    copied = caches.add_claim("data", {"annotations": {names.METHOD: "Copy"}})
    assert placement.snapshot_class_for(copied, volume, classes) == ""


async def test_a_block_volume_of_the_loop_driver_is_copied_on_the_node_of_its_user(caches, loop):
    volume = {"metadata": {"annotations": {PROVISIONED_BY: placement.LOOP_DRIVER}}, "spec": {}}
    classes = [{"metadata": {"name": "loop"}, "driver": placement.LOOP_DRIVER, "deletionPolicy": "Delete"}]
    assert placement.method_for(caches.add_claim("data"), volume, classes) == "Snapshot"
    claim = caches.add_claim("data", volumeName="pv", volumeMode="Block")
    assert placement.method_for(claim, volume, classes) == "Copy"
    spec = mounting("data") | {"containers": [{"name": "app", "volumeDevices": [{"name": "v"}]}]}
    assert placement.writing_nodes([{"metadata": {}, "spec": spec}], "data") == {"node1"}
    caches.add_backup("new")
    await caches.sync(loop)
    assert caches.status("new")["claim"]["volumeMode"] == "Block"


def test_volume_is_reached_on_a_node_that_can_mount_it(caches):
    nodes = caches.cluster.nodes.list()
    assert placement.node_for(caches.add_volume("pv", "data", "node2"), ["node1"], nodes) == "node2"
    with pytest.raises(FailedError, match="no longer exists"):
        placement.node_for(caches.add_volume("pv", "data", "lost"), [], nodes)
    pod = {"metadata": {}, "spec": {"volumes": [{"name": "other", "emptyDir": {}}, *mounting("data")["volumes"]]}}
    assert placement.volume_entry(pod, "data")["name"] == "v"


def test_backup_gets_the_repository_that_it_names(caches):
    repositories = [caches.add_repository(name) for name in ("a", "b")]
    assert choose_repository({"spec": {"repository": "b"}}, {"metadata": {}}, repositories) == repositories[1]


def test_schedule_covers_only_lasting_claims_with_a_volume(caches):
    namespace, hourly = {"metadata": {}}, caches.add_repository(schedule="@hourly")
    claims = [
        caches.add_claim("data", volumeName="pv"),
        caches.add_claim("data"),
        caches.add_claim("data", DELETING, volumeName="pv"),
        caches.add_claim("data", {"labels": {names.TEMPORARY: "true"}}, volumeName="pv"),
    ]
    assert [is_scheduled(claim, namespace, hourly) for claim in claims] == [True, False, False, False]


async def scheduled(caches, last_run, **spec):
    """Return the claims that get a backup."""
    caches.add_repository(status={**READY, "lastScheduleTime": last_run}, schedule="*/10 * * * *", **spec)
    caches.client.writes.clear()
    await Schedules(caches.cluster)._reconcile("main")
    return [body["spec"]["claimName"] for verb, _, _, body in caches.client.writes if verb == "create"]


async def test_schedule_serves_each_claim_once_a_round(caches):
    caches.add_claim("unbound")
    assert await scheduled(caches, caches.ago(seconds=0)) == []
    assert await scheduled(caches, caches.ago(minutes=11), suspend=True) == []
    assert await scheduled(caches, caches.ago(minutes=11)) == ["data"]
    labels = {names.SCHEDULED: "main"}
    caches.add_backup("round", {"phase": "Failed"}, labels=labels, creationTimestamp=caches.ago(seconds=0))
    assert await scheduled(caches, caches.ago(minutes=11)) == []


async def test_schedule_goes_on_after_the_clock_was_a_day_fast(caches):
    tomorrow = caches.ago(days=-1)
    caches.add_backup("fast", {"phase": "Succeeded"}, labels={names.SCHEDULED: "main"}, creationTimestamp=tomorrow)
    assert await scheduled(caches, tomorrow) == ["data"]
    assert caches.status("main") == {"lastScheduleTime": caches.ago(seconds=0)}
