"""Each step of a VolumeRestore, from a given state of the caches."""

import pytest

from tests.support.backup_caches import DELETING, READY, Caches, mounting
from windlass_backups import names
from windlass_backups.controllers.restores import IDLE_RECHECK_SECONDS, Restores
from windlass_backups.controllers.tasks import RECHECK_SECONDS
from windlass_kinds.objects.volumes import SELECTED_NODE

KEY = "default/copy"
TEMPORARY = "restore-task"
SOURCE = {"apiGroup": names.GROUP, "kind": "VolumeBackup", "name": "good"}
ON_NODE = {"annotations": {SELECTED_NODE: "node1"}}
GOOD = {"phase": "Succeeded", "repository": "main", "snapshotID": "id", "namespaceUID": "default", "sizeBytes": 5000}
OF_BLOCK = {"claim": {"storage": "1Mi", "volumeMode": "Block"}}


def owned_by(kind, uid):
    return [{"apiVersion": "v1", "kind": kind, "name": uid, "uid": uid, "controller": True}]


def temporary(kind="VolumeRestore", uid="task"):
    marks = {"labels": {names.TEMPORARY: "true"}, "annotations": {names.FOR_CLAIM: "copy"}}
    return marks | {"ownerReferences": owned_by(kind, uid)}


def add_restore(caches, name="task", owner="copy", **status):
    spec = {"claimName": "copy", "backupName": "good"}
    return caches.put("VolumeRestore", name, spec, status, ownerReferences=owned_by("PersistentVolumeClaim", owner))


def provide(caches):
    caches.add_volume("filled", TEMPORARY)
    caches.add_claim(TEMPORARY, temporary(), volumeName="filled")


@pytest.fixture
def caches():
    caches = Caches()
    caches.put("StorageClass", "local", fields={"volumeBindingMode": "WaitForFirstConsumer", "provisioner": "local"})
    caches.add_backup("good", GOOD | {"claim": {"storage": "1Mi"}})
    caches.add_claim("copy", ON_NODE, dataSourceRef=SOURCE)
    return caches


@pytest.fixture
def loop(caches):
    return Restores(caches.cluster)


async def test_claim_gets_a_restore_only_for_a_backup(caches, loop):
    assert await caches.sync(loop, KEY) == [("create", "volumerestores", "copy-copy")]
    caches.add_claim("copy", dataSourceRef=SOURCE | {"kind": "VolumeMove"})
    assert (await caches.sync(loop, KEY), caches.events) == ([], ["RestoreFailed"])


@pytest.mark.parametrize(
    ("change", "state"),
    [
        (lambda caches: None, ("Assigned", None)),
        (lambda caches: caches.cluster.locks.pruning.add("main"), ("Pending", "RepositoryBusy")),
        (lambda caches: caches.add_claim("copy", DELETING, dataSourceRef=SOURCE), ("Failed", "ClaimNotFound")),
        (lambda caches: caches.add_claim("copy", volumeName="pv"), ("Failed", "AlreadyBound")),
        (
            lambda caches: caches.add_claim("copy", resources={"requests": {"storage": "1k"}}),
            ("Failed", "ClaimTooSmall"),
        ),
        (lambda caches: caches.add_claim("copy", volumeMode="Block"), ("Failed", "WrongVolumeMode")),
        (lambda caches: caches.add_backup("good", GOOD | OF_BLOCK), ("Failed", "WrongVolumeMode")),
        (lambda caches: caches.remove("BackupRepository", "main"), ("Pending", "NoRepository")),
        (lambda caches: caches.remove("VolumeBackup", "good"), ("Pending", "BackupNotFound")),
        (lambda caches: caches.add_backup("good", GOOD | {"phase": "Failed"}), ("Failed", "BackupFailed")),
        (lambda caches: caches.add_backup("good", GOOD | {"phase": "Running"}), ("Pending", "WaitingForBackup")),
        (lambda caches: caches.add_claim(TEMPORARY), ("Failed", "ProvisioningFailed")),
    ],
)
async def test_restore_is_assigned_only_if_nothing_is_in_the_way(caches, loop, change, state):
    add_restore(caches)
    provide(caches)
    caches.put("Pod", TEMPORARY, mounting(TEMPORARY), READY, **temporary())
    change(caches)
    await caches.sync(loop, KEY)
    assert caches.state("task") == state


async def test_the_backup_of_a_block_volume_is_restored_into_one(caches, loop):
    caches.add_backup("good", GOOD | OF_BLOCK)
    caches.add_claim("copy", ON_NODE, dataSourceRef=SOURCE, volumeMode="Block")
    add_restore(caches)
    await caches.sync(loop, KEY)
    (claim,) = (body for _, plural, _, body in caches.client.writes if plural == "persistentvolumeclaims")
    assert (claim["spec"]["volumeMode"], "dataSourceRef" in claim["spec"]) == ("Block", False)


@pytest.mark.parametrize(("reason", "event_type"), [("WaitingForRepository", "Normal"), ("NoRepository", "Warning")])
async def test_opening_the_repository_is_no_warning(caches, loop, reason, event_type):
    events = []
    caches.cluster.recorder.event = lambda _claim, *fields: events.append(fields)
    add_restore(caches, phase="Pending", reason=reason, message="text")
    await caches.sync(loop, KEY)
    assert events == [(event_type, reason, "text")]


async def test_restore_waits_for_a_consumer_then_for_its_volume_and_then_gets_a_holder(caches, loop):
    caches.add_claim("copy", dataSourceRef=SOURCE)
    add_restore(caches, reason="WaitingForConsumer", message="")
    assert await caches.sync(loop, KEY) == [("update", "volumerestores", "task")]
    assert caches.delay == IDLE_RECHECK_SECONDS
    caches.add_claim("copy", ON_NODE, dataSourceRef=SOURCE)
    add_restore(caches)
    assert (await caches.sync(loop, KEY))[0] == ("create", "persistentvolumeclaims", TEMPORARY)
    assert caches.delay == RECHECK_SECONDS
    caches.add_claim(TEMPORARY, ON_NODE)
    assert await caches.sync(loop, KEY) == [("update", "volumerestores", "task")]
    provide(caches)
    assert (await caches.sync(loop, KEY))[0] == ("create", "pods", TEMPORARY)
    assert caches.client.writes[0][3]["spec"]["nodeName"] == "node1"


@pytest.mark.parametrize(
    ("reason", "minutes", "writes"),
    [
        ("Unreachable", 0, []),
        ("Unreachable", 2, ["delete"]),
        ("Unreachable", -1440, ["delete"]),
        ("NodeFull", 2, ["patch", "delete"]),
        ("VolumeFull", 2, []),
    ],
)
async def test_failed_restore_is_repeated_after_a_minute_if_that_can_help(caches, loop, reason, minutes, writes):
    add_restore(caches, phase="Failed", reason=reason, completionTime=caches.ago(minutes=minutes))
    assert [verb for verb, _, _ in await caches.sync(loop, KEY)] == writes


async def test_restore_of_an_earlier_claim_does_not_fill_its_successor(caches, loop):
    add_restore(caches, owner="earlier", phase="Succeeded", volumeName="filled")
    assert await caches.sync(loop, KEY) == [("create", "volumerestores", "copy-copy")]


async def test_volume_is_handed_over_only_after_its_holder_and_only_if_it_is_intact(caches, loop):
    add_restore(caches, phase="Succeeded", volumeName="filled")
    provide(caches)
    caches.put("Pod", TEMPORARY, mounting(TEMPORARY), READY, **temporary())
    caches.put("Pod", "backup-other", mounting("copy"), READY, **temporary("VolumeBackup", "other"))
    assert await caches.sync(loop, KEY) == [("delete", "pods", TEMPORARY)]
    caches.remove("Pod", TEMPORARY)
    assert await caches.sync(loop, KEY) == [("update", "persistentvolumes", "filled")]
    assert caches.client.writes[0][3]["spec"]["claimRef"]["name"] == "copy"
    caches.add_volume("filled", "somebody")
    assert await caches.sync(loop, KEY) == [("delete", "volumerestores", "task")]


def test_only_a_backup_s_own_restores_and_claims_with_tasks_are_woken(caches, loop):
    add_restore(caches)
    assert loop._keys_of_backup(caches.add_backup("good")) == [KEY]
    assert loop._keys_of_backup(caches.add_backup("other")) == []
    assert loop._with_tasks([KEY, "default/data"]) == [KEY]
