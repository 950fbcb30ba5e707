"""A pod gets restarts from the beginning only if it replaces one of a completed rollout."""

import pytest

from windlass_compose.markers import RESTART_LIMITS
from windlass_compose.rollouts.dependencies import Observed
from windlass_compose.rollouts.restarts import plan_limits


@pytest.mark.parametrize(
    ("replica_set", "created", "limits"),
    [("web-1", "12:00:01", ["web=5"]), ("web-1", "11:59:59", []), ("web-2", "12:00:01", [])],
    ids=["replacement", "first pod", "condition of the previous rollout"],
)
def test_only_a_replacement_starts_with_restarts(replica_set, created, limits):
    metadata = {"annotations": {RESTART_LIMITS: "web=0"}}
    progress = {
        "type": "Progressing",
        "reason": "NewReplicaSetAvailable",
        "message": 'ReplicaSet "web-1" has successfully progressed.',
        "lastUpdateTime": "2026-01-01T12:00:00Z",
    }
    deployment = {"metadata": {}, "spec": {"template": {"metadata": metadata}}, "status": {"conditions": [progress]}}
    owner = {"name": replica_set, "controller": True}
    pod = {
        "metadata": {**metadata, "ownerReferences": [owner], "creationTimestamp": f"2026-01-01T{created}Z"},
        "status": {"containerStatuses": [{"name": "web"}]},
    }
    plan = plan_limits(deployment, Observed({}, {("", ""): [pod]}, lambda _time: 0.0))
    assert [annotations[RESTART_LIMITS] for _, annotations in plan.annotate] == limits
