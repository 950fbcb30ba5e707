"""Each check of a move's planner, on the one state that needs it. `tests/integration/plugins/addons/backups` runs whole moves."""

from datetime import timedelta

import pytest

from tests.support.move_states import NOW, Namespace, outcome, verbs
from windlass.clock import rfc3339
from windlass_backups.moves import objects, plan
from windlass_backups.moves.model import GATE, MovePhase
from windlass_kinds.objects.volumes import SELECTED_NODE

DELETED = {"deletionTimestamp": rfc3339(NOW)}


def test_a_move_begins_with_the_claims_that_share_a_pod():
    state = Namespace("Pending")
    state.add_claim("log")
    state.add_pod("db", "data", "log")
    (write,) = state.plan()
    assert outcome([write]) == ("Preparing", "")
    assert [entry["claimName"] for entry in write.obj["status"]["volumes"]] == ["data", "log"]


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda state: state.move["metadata"].update(DELETED), "Cancelled"),
        (lambda state: state.move["metadata"].pop("finalizers"), "NoAdmission"),
        (lambda state: state.claims.clear(), "ClaimNotMovable"),
        (lambda state: state.claims["data"]["metadata"].update(DELETED), "ClaimNotMovable"),
        (lambda state: state.volumes["old"]["spec"].pop("nodeAffinity"), "ClaimNotMovable"),
        (lambda state: state.move["spec"].update(nodeName="source"), "SameNode"),
        (lambda state: state.move["spec"].update(nodeName="absent"), "TargetNotReady"),
        (lambda state: state.other_moves.append(Namespace("Copying").move), "AlreadyMoving"),
        (lambda state: state.add_pod("bare", "data")["metadata"].pop("ownerReferences"), "UnmanagedPod"),
        (lambda state: state.add_workload("db", "data", nodeName="source"), "PodIsPinned"),
        (lambda state: state.move["spec"].update(backupName="absent"), "NoBackup"),
        (lambda state: state.move["spec"].update(fromBackup=True), "NoBackup"),
    ],
)
def test_a_move_that_cannot_work_fails_before_it_changes_anything(change, reason):
    state = Namespace("Pending")
    change(state)
    assert outcome(state.plan()) == ("Failed", reason)


@pytest.mark.parametrize(("phase", "expected"), [("Succeeded", "Preparing"), ("Running", "Failed")])
def test_a_named_backup_must_have_succeeded(phase, expected):
    state = Namespace("Pending", backupName="chosen")
    state.add_backup("chosen", phase)
    state.add_backup("later", "Succeeded")
    (write,) = state.plan()
    assert write.obj["status"]["phase"] == expected
    assert {entry["backupName"] for entry in write.obj["status"].get("volumes", ())} <= {"chosen"}


@pytest.mark.parametrize(("force", "expected"), [(False, ("Failed", "EmptyBackup")), (True, ("Preparing", ""))])
def test_the_empty_backup_of_a_recreated_claim_needs_force(force, expected):
    state = Namespace("Pending", fromBackup=True, force=force)
    state.add_backup("full", "Succeeded", hours_ago=2, claim={"uid": "earlier"})
    state.add_backup("empty", "Succeeded", sizeBytes=0)
    assert outcome(state.plan()) == expected


def back_date(state):
    state.move["status"]["phaseTime"] = rfc3339(NOW - timedelta(hours=1))


def unbind(state):
    del state.entry["newVolume"]
    state.temporary["spec"].pop("volumeName")
    state.temporary["status"]["phase"] = "Pending"
    state.temporary["metadata"]["annotations"] = {SELECTED_NODE: "target"}


@pytest.mark.parametrize("phase", ["Preparing", "Copying"])
@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda state: state.claims.pop("data"), "ClaimDeleted"),
        (lambda state: state.claims["data"]["metadata"].update(uid="recreated"), "ClaimDeleted"),
        (lambda state: state.claims["data"]["metadata"].update(DELETED), "ClaimDeleted"),
        (lambda state: state.volumes.pop("old"), "ClaimDeleted"),
        (lambda state: state.nodes.pop("target"), "TargetNotReady"),
        (lambda state: state.nodes["source"].pop("status"), "NodeNotReady"),
        (lambda state: state.claims.pop(state.temporary["metadata"]["name"]), "ClaimDeleted"),
        (lambda state: state.temporary["spec"].update(volumeName="another"), "ClaimDeleted"),
        (lambda state: state.claims["data"]["spec"]["resources"]["requests"].update(storage="2Gi"), "ClaimResized"),
        (lambda state: (unbind(state), back_date(state)), "ProvisioningFailed"),
        (lambda state: (unbind(state), state.temporary["metadata"].pop("annotations")), "ProvisioningFailed"),
    ],
)
def test_a_move_fails_when_what_it_depends_on_changes(phase, change, reason):
    state = Namespace(phase)
    change(state)
    assert outcome(state.plan()) == ("Failed", reason)


def test_the_target_is_chosen_and_gets_a_volume_before_any_backup():
    state = Namespace("Preparing")
    unbind(state)
    assert outcome(state.plan()) == ("Preparing", "Provisioning")
    state.claims.pop(state.temporary["metadata"]["name"])
    assert verbs(state.plan()) == ["create persistentvolumeclaims"]
    del state.move["status"]["node"]
    assert verbs(state.plan()) == ["create pods"]
    placement = state.add_placement()
    assert outcome(state.plan()) == ("Preparing", "Placing")
    back_date(state)
    assert outcome(state.plan()) == ("Failed", "Unschedulable")
    placement["spec"]["nodeName"] = "target"
    assert state.plan()[0].obj["status"]["node"] == "target"


def test_the_new_volume_is_recorded_before_it_is_filled():
    state = Namespace("Copying")
    del state.entry["newVolume"]
    assert state.plan()[0].obj["status"]["volumes"][0]["newVolume"] == "new"


def test_a_live_move_stops_the_pods_only_after_a_first_backup_that_fits():
    state = Namespace("Preparing")
    assert verbs(state.plan()) == ["create volumebackups"]
    state.add_backup(objects.name_for(state.move, "data", "first"), "Succeeded")
    (write,) = state.plan()
    assert write.obj["spec"]["checkOnly"]
    for space, expected in (
        ({"device": "8:0", "neededBytes": 6, "spareBytes": 5}, ("Failed", "NodeFull")),
        ({"device": "8:0", "neededBytes": 5, "spareBytes": 5}, ("Stopping", "")),
    ):
        state.restores[write.obj["metadata"]["name"]] = write.obj | {"status": {"phase": "Succeeded", "space": space}}
        assert outcome(state.plan()) == expected


def test_a_move_from_a_backup_restores_it_before_the_pods_stop():
    state = Namespace("Preparing", fromBackup=True, nodeName="target")
    state.add_pod("db", "data")
    assert verbs(state.plan()) == ["create pods"]
    state.add_placement()
    assert verbs(state.plan()) == ["create volumerestores"]
    state.add_restore("Succeeded")
    assert outcome(state.plan()) == ("Stopping", "")


def test_a_move_from_a_backup_stops_the_pods_first_if_they_may_be_in_the_way():
    state = Namespace("Preparing", fromBackup=True)
    del state.move["status"]["node"]
    placement = state.add_placement()
    assert outcome(state.plan()) == ("Preparing", "Placing")
    placement["status"]["conditions"] = [{"type": "PodScheduled", "status": "False"}]
    assert outcome(state.plan()) == ("Stopping", "")


def test_a_filled_target_is_used_only_once_the_scheduler_has_confirmed_it():
    state = Namespace("Copying", fromBackup=True, nodeName="target")
    state.add_restore("Succeeded")
    placement = state.add_placement()
    assert outcome(state.plan()) == ("Copying", "Placing")
    placement["spec"]["nodeName"] = "target"
    assert outcome(state.plan()) == ("Switching", "")


def test_a_status_is_written_only_when_it_changes():
    """The API server drops empty fields, so a status with one would be written again and again."""
    state = Namespace("Copying")
    assert state.view.wait("", "") == []


def test_the_switch_follows_the_last_backup_and_its_restore():
    state = Namespace("Copying")
    state.add_pod("replacement", "data", is_gated=True)
    assert verbs(state.plan()) == ["create volumebackups"]
    for phase, expected in (
        ("Running", ("Copying", "WaitingForVolumeBackup")),
        ("Failed", ("Failed", "VolumeBackupFailed")),
    ):
        state.add_backup("last", phase)
        assert outcome(state.plan()) == expected
    state.add_backup("last", "Succeeded")
    assert verbs(state.plan()) == ["create volumerestores"]
    state.add_restore("Running")
    assert outcome(state.plan()) == ("Copying", "WaitingForVolumeRestore")
    state.add_restore("Succeeded")
    assert outcome(state.plan()) == ("Switching", "")


@pytest.mark.parametrize(
    ("backup", "restore"),
    [(None, None), ("Running", None), ("Succeeded", None), ("Succeeded", "Running"), ("Succeeded", "Succeeded")],
)
@pytest.mark.parametrize("pod_phase", ["Pending", "Running"])
def test_a_pod_that_starts_during_the_last_copy_fails_the_move(backup, restore, pod_phase):
    """What it writes would stay on the old volume."""
    state = Namespace("Copying")
    if backup:
        state.add_backup("last", backup)
    if restore:
        state.add_restore(restore)
    state.add_pod("gated", "data", is_gated=True)
    state.add_pod("late", "data")["status"]["phase"] = pod_phase
    assert outcome(writes := state.plan()) == ("Failed", "PodStarted")
    assert "pod late" in writes[0].obj["status"]["message"]


@pytest.mark.parametrize(
    ("spec", "verb", "repeated"),
    [({}, "evict", False), ({"force": True}, "delete", False), ({"fromBackup": True}, "force delete", True)],
)
def test_pods_are_stopped_once_and_their_gated_replacements_stay(spec, verb, repeated):
    state = Namespace("Stopping", **spec)
    state.add_pod("replacement", "data", is_gated=True)
    state.add_pod("unrelated", "other")
    state.add_pod("finished", "data")["status"]["phase"] = "Succeeded"
    assert outcome(state.plan()) == ("Copying", "")
    pod = state.add_pod("db", "data")
    assert [(write.verb, write.obj) for write in state.plan()] == [(verb, pod)]
    pod["metadata"] |= DELETED | {"deletionGracePeriodSeconds": 30}
    assert verbs(state.plan()) == [f"{verb} pods" if repeated else "update status volumemoves"]
    pod["metadata"]["deletionGracePeriodSeconds"] = 0
    assert outcome(state.plan()) == ("Stopping", "Stopping")


@pytest.mark.parametrize("phase", MovePhase)
def test_only_the_gate_of_a_move_is_removed_and_only_when_it_is_over(phase):
    state = Namespace(phase)
    state.add_pod("db", "data", is_gated=True)["spec"]["schedulingGates"].append({"name": "example.com/other"})
    gates = [write.obj["spec"]["schedulingGates"] for write in plan.plan_gates([state.move], state.pods)]
    assert gates == ([] if phase in ("Stopping", "Copying", "Switching") else [[{"name": "example.com/other"}]])
    assert {"name": GATE} in state.pods[0]["spec"]["schedulingGates"]


@pytest.mark.parametrize(("phase", "deletes_volume"), [("Failed", True), ("Succeeded", False)])
def test_a_finished_move_removes_its_own_objects_once(phase, deletes_volume):
    state = Namespace(phase)
    state.reserve_new_volume()
    state.add_placement()
    state.add_restore("Succeeded")
    state.move["metadata"]["finalizers"].append("example.com/other")
    *deletions, last = state.plan()
    own = ["force delete pods", "delete volumerestores", "delete persistentvolumeclaims"]
    assert verbs(deletions) == own + ["delete persistentvolumes"] * deletes_volume
    assert last.obj["metadata"]["finalizers"] == ["example.com/other"]
    state.move = last.obj
    assert state.plan() == []
