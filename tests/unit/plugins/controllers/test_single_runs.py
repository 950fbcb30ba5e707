"""A ReplicaSet does not replace a pod that runs once."""

from datetime import UTC, datetime

import pytest

from windlass_controllers.replicaset.plan import ReplicaPlan, plan_replicas, plan_status
from windlass_kinds.objects.pods import PODS_LOST, RUNS_ONCE

NOW = datetime(2030, 1, 1, tzinfo=UTC)


def pod(phase="Running", *, container_id="docker://1", once="main", reason="", **metadata):
    owner = {"kind": "ReplicaSet", "controller": True}
    return {
        "metadata": {"name": "load", "annotations": {RUNS_ONCE: once}, "ownerReferences": [owner], **metadata},
        "spec": {"containers": [{"name": "main"}]},
        "status": {"phase": phase, "reason": reason, "containerStatuses": [{"containerID": container_id}]},
    }


def after(*syncs):
    """Return a ReplicaSet after syncs, each with a number of replicas and the pods."""
    replica_set = {"metadata": {"annotations": {RUNS_ONCE: "main"}}}
    for replicas, pods in syncs:
        replica_set["spec"] = {"replicas": replicas}
        replica_set["status"], _ = plan_status(replica_set, pods, NOW, None)
    return replica_set


@pytest.mark.parametrize(
    ("earlier", "created"),
    [(pod(), 0), (pod("Failed"), 0), (pod("Pending", container_id=""), 1), (pod(once="other"), 1)],
)
def test_a_deleted_pod_is_replaced_only_if_no_work_is_repeated(earlier, created):
    assert plan_replicas(after((1, [earlier]), (1, [])), [], NOW).create == created


@pytest.mark.parametrize("present", [pod(), pod("Succeeded", reason="Completed")])
def test_a_running_or_completed_pod_is_not_lost(present):
    replica_set = after((1, [pod()]), (2, [present]))
    assert plan_replicas(replica_set, [present], NOW) == ReplicaPlan(create=1)
    assert PODS_LOST not in [condition["type"] for condition in replica_set["status"]["conditions"]]


def test_scaling_down_forgets_a_run():
    leaving = pod(deletionTimestamp="2030-01-01T00:00:00Z")
    assert plan_replicas(after((1, [pod()]), (0, [pod()]), (1, [leaving])), [leaving], NOW).create == 1
    assert plan_replicas(after((1, [pod()]), (0, [])), [pod("Failed")], NOW).delete == [pod("Failed")]


def test_removing_the_annotation_replaces_a_lost_pod():
    replica_set = after((1, [pod()]), (1, []))
    assert plan_replicas(replica_set | {"metadata": {}}, [], NOW).create == 1
