"""What an autoscaler makes of several figures, and what its status says."""

from datetime import UTC, datetime

from windlass.apimachinery.meta import find_condition
from windlass_controllers.horizontalpodautoscaler.behavior import History
from windlass_controllers.horizontalpodautoscaler.plan import Failure, Proposal, decide, decide_by_limits, status_of

NOW = datetime(2026, 1, 1, 12, tzinfo=UTC)
SPEC = {"minReplicas": 2, "maxReplicas": 10}
LOST = Failure("FailedGetPodsMetric", "nobody knows", "failed to get pods metric value: nobody knows")


def wants(replicas, name="cpu"):
    return Proposal(replicas, name, {"type": "Resource"})


def conditions(decision):
    return {kind: (status, reason) for kind, status, reason, _ in decision.conditions}


def test_the_largest_proposal_wins():
    decision = decide(SPEC, 3, [wants(2), wants(5, "queue"), wants(4)], History(), 0.0)
    assert (decision.replicas, decision.reason) == (5, "queue above target")
    assert conditions(decision)["ScalingActive"] == ("True", "ValidMetricFound")


def test_a_failed_metric_allows_scaling_up_but_not_down():
    assert decide(SPEC, 3, [LOST, wants(5)], History(), 0.0).replicas == 5
    decision = decide(SPEC, 3, [wants(2), LOST], History(), 0.0)
    assert decision.replicas is None
    assert conditions(decision)["ScalingActive"] == ("False", "FailedGetPodsMetric")
    assert decide(SPEC, 3, [LOST], History(), 0.0).replicas is None


def test_replica_limits_apply_without_metrics():
    assert decide_by_limits(SPEC, 3) is None
    assert decide_by_limits(SPEC, 1).replicas == 2
    assert decide_by_limits(SPEC, 11).replicas == 10
    off = decide_by_limits(SPEC, 0)
    assert (off.replicas, conditions(off)["ScalingActive"]) == (0, ("False", "ScalingDisabled"))


def test_unchanged_input_gives_an_unchanged_status():
    decision = decide(SPEC, 3, [wants(3)], History(), 0.0)
    first = status_of({}, 3, decision, has_scaled=False, now=NOW)
    later = datetime(2026, 1, 2, tzinfo=UTC)
    assert status_of(first, 3, decision, has_scaled=False, now=later) == first
    assert "lastScaleTime" not in first
    assert find_condition(first["conditions"], "ScalingLimited")["status"] == "False"
