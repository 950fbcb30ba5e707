from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.pods import build_pod
from windlass.clock import rfc3339, wall_age
from windlass.controllers.namespace.plan import DeletionPass, finalized, needs_emptying, plan_status
from windlass_controllers.nodelifecycle.plan import (
    EvictionLimiter,
    eviction_rate,
    grace_period,
    needs_eviction,
    not_ready_pod,
    plan_taints,
    plan_unknown_conditions,
    ready_status,
)
from windlass_controllers.podgc.plan import (
    beyond,
    failed_status,
    is_half_collected,
    is_orphaned,
    is_stuck_unscheduled,
)
from windlass_controllers.tainteviction.plan import plan_eviction
from windlass_controllers.taints import NOT_READY, UNREACHABLE, UNSCHEDULABLE, is_out_of_service, is_tolerated

NOW = datetime(2026, 1, 1, tzinfo=UTC)
STAMP = rfc3339(NOW)


def node(ready="True", *, taints=(), unschedulable=False, **conditions):
    told = [{"type": "Ready", "status": ready, "lastTransitionTime": STAMP}] if ready else []
    told += [{"type": kind, "status": value, "lastTransitionTime": STAMP} for kind, value in conditions.items()]
    return {
        "metadata": {"name": "n"},
        "spec": {"taints": list(taints), "unschedulable": unschedulable},
        "status": {"conditions": told},
    }


def ids(taints):
    return {(taint["key"], taint["effect"]) for taint in taints}


def test_a_node_without_heartbeats_becomes_unknown_once():
    assert plan_unknown_conditions(node(), 40, STAMP) is None
    conditions = plan_unknown_conditions(node(), 41, STAMP)
    quiet = {"metadata": {}, "status": {"conditions": conditions}}
    assert ready_status(quiet) == "Unknown"
    assert conditions[0]["reason"] == "NodeStatusUnknown"
    assert plan_unknown_conditions(quiet, 100, STAMP) is None


@pytest.mark.parametrize(
    ("lease", "seconds"), [(None, 40), ({"spec": {}}, 40), ({"spec": {"leaseDurationSeconds": 12}}, 12)]
)
def test_the_grace_period_is_the_duration_of_the_lease(lease, seconds):
    assert plan_unknown_conditions(node(), seconds, STAMP, grace_period(lease)) is None
    assert plan_unknown_conditions(node(), seconds + 1, STAMP, grace_period(lease))[0]["status"] == "Unknown"


@pytest.mark.parametrize(
    ("observed", "may_evict", "expected"),
    [
        (node(), True, None),
        (node("False"), True, {(NOT_READY, "NoSchedule"), (NOT_READY, "NoExecute")}),
        (node("Unknown"), True, {(UNREACHABLE, "NoSchedule"), (UNREACHABLE, "NoExecute")}),
        (node("Unknown"), False, {(UNREACHABLE, "NoSchedule")}),
        (node(unschedulable=True), True, {(UNSCHEDULABLE, "NoSchedule")}),
        (node(MemoryPressure="True"), True, {("node.kubernetes.io/memory-pressure", "NoSchedule")}),
        (node(taints=[{"key": UNSCHEDULABLE, "effect": "NoSchedule"}]), True, set()),
        (
            node(taints=[{"key": NOT_READY, "effect": "NoExecute"}, {"key": "mine", "effect": "NoExecute"}]),
            True,
            {("mine", "NoExecute")},
        ),
    ],
)
def test_taints_follow_conditions_and_cordon(observed, may_evict, expected):
    taints = plan_taints(observed, STAMP, may_evict=may_evict)
    assert (ids(taints) if taints is not None else None) == expected


@given(
    st.sampled_from(["True", "False", "Unknown"]),
    st.booleans(),
    st.booleans(),
    st.sets(
        st.tuples(
            st.sampled_from([NOT_READY, UNREACHABLE, UNSCHEDULABLE, "mine"]),
            st.sampled_from(["NoSchedule", "NoExecute"]),
        )
    ),
)
def test_taints_settle_and_leave_others_alone(ready, unschedulable, may_evict, before):
    start = node(ready, taints=[{"key": k, "effect": e} for k, e in sorted(before)], unschedulable=unschedulable)
    taints = plan_taints(start, STAMP, may_evict=may_evict)
    after = taints if taints is not None else start["spec"]["taints"]
    assert {i for i in before if i[0] == "mine"} == {i for i in ids(after) if i[0] == "mine"}
    again = {**start, "spec": {**start["spec"], "taints": after}}
    assert plan_taints(again, STAMP, may_evict=may_evict) is None
    assert needs_eviction(again) <= (ready != "True")


def test_no_pod_is_evicted_when_all_or_most_nodes_are_down():
    """A slow store must not empty the cluster."""
    assert eviction_rate(3, ready=0) == 0
    assert eviction_rate(2, ready=1) > 0
    assert eviction_rate(10, ready=4) == 0
    assert eviction_rate(100, ready=40) == 0.01
    assert eviction_rate(0, ready=0) == 0


def test_the_limiter_lets_one_through_then_waits():
    limiter = EvictionLimiter()
    assert limiter.may_evict(0.1, 100.0)
    assert not limiter.may_evict(0.1, 105.0)
    assert limiter.may_evict(0.1, 110.0)
    assert not limiter.may_evict(0.0, 500.0)


def pod(*tolerations, **metadata):
    return build_pod(metadata=metadata, nodeName="n", tolerations=list(tolerations), status={})


def taint(key, seconds_ago=0, effect="NoExecute", value=""):
    return {"key": key, "effect": effect, "value": value, "timeAdded": rfc3339(NOW - timedelta(seconds=seconds_ago))}


def tolerates(key, seconds=None, operator="Exists"):
    found = {"key": key, "operator": operator, "effect": "NoExecute"}
    return found if seconds is None else {**found, "tolerationSeconds": seconds}


@pytest.mark.parametrize(
    ("tolerations", "taints", "expected"),
    [
        ([], [], None),
        ([], [taint("a")], 0),
        ([], [taint("a", effect="NoSchedule")], None),
        ([tolerates("a")], [taint("a")], None),
        ([tolerates("a", 300)], [taint("a", 100)], 200),
        ([tolerates("a", 300)], [taint("a", 400)], 0),
        ([tolerates("a", 300), tolerates("b", 50)], [taint("a"), taint("b")], 50),
        ([tolerates("a", 300)], [taint("a"), taint("b")], 0),
        ([tolerates("a", -5)], [taint("a")], 0),
        ([{"operator": "Exists"}], [taint("a"), taint("b")], None),
    ],
)
def test_eviction_time(tolerations, taints, expected):
    """C256: without the taint there is no deadline at all."""
    assert plan_eviction(pod(*tolerations), node(taints=taints), {}, wall_age(NOW)) == expected


def test_a_taint_without_a_time_counts_from_when_it_was_seen():
    bare = {"key": "a", "value": "x", "effect": "NoExecute"}
    seen = {("a", "x"): rfc3339(NOW - timedelta(seconds=10))}
    assert plan_eviction(pod(tolerates("a", 60)), node(taints=[bare]), seen, wall_age(NOW)) == 50


def test_a_terminating_pod_is_not_evicted():
    assert plan_eviction(pod(deletionTimestamp=STAMP), node(taints=[taint("a")]), {}, wall_age(NOW)) is None


@pytest.mark.parametrize(
    ("toleration", "expected"),
    [
        ({"operator": "Exists"}, True),
        ({}, False),
        ({"key": "a", "value": "v"}, True),
        ({"key": "a", "value": "w"}, False),
        ({"key": "a", "operator": "Exists", "effect": "NoSchedule"}, False),
    ],
)
def test_toleration(toleration, expected):
    assert is_tolerated({"key": "a", "value": "v", "effect": "NoExecute"}, toleration) is expected


def test_pods_of_an_unreachable_node_are_not_ready():
    ready = {"status": {"conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": STAMP}]}}
    conditions = not_ready_pod(ready, STAMP)
    assert conditions[0]["status"] == "False"
    assert not_ready_pod({"status": {"conditions": conditions}}, STAMP) is None


@pytest.mark.parametrize(("ready", "tainted"), [("True", True), ("Unknown", False), ("Unknown", True)])
def test_a_node_is_out_of_service_when_it_is_not_ready_and_tainted(ready, tainted):
    """Else its pods might still write to their volumes."""
    taints = [{"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}] if tainted else []
    node = {"spec": {"taints": taints}, "status": {"conditions": [{"type": "Ready", "status": ready}]}}
    assert is_out_of_service(node) == (ready != "True" and tainted)


def test_evicted_and_oldest_pods_beyond_the_limit_are_deleted():
    def ended(name, minute, reason=None):
        return {
            "metadata": {"name": name, "creationTimestamp": f"2026-01-01T00:0{minute}:00Z"},
            "status": {"reason": reason},
        }

    pods = [ended("new", 3), ended("old", 1), ended("evicted", 4, "Evicted"), ended("newer", 5)]
    assert [pod["metadata"]["name"] for pod in beyond(pods, 2)] == ["evicted", "old"]
    assert beyond(pods, 4) == []


def test_orphaned_and_stuck_pods():
    bound = pod()
    assert not is_orphaned(bound, None)
    assert not is_orphaned(bound, 39)
    assert is_orphaned(bound, 40)
    assert is_stuck_unscheduled({"metadata": {"deletionTimestamp": STAMP}, "spec": {}})
    assert not is_stuck_unscheduled({"metadata": {}, "spec": {}})
    collected = {**bound, "status": failed_status(bound, STAMP)}
    assert collected["status"]["phase"] == "Failed"
    assert is_half_collected(collected), "whoever marked it may have died before deleting it"
    assert not is_half_collected(bound)
    observed = failed_status({**bound, "metadata": {**bound["metadata"], "generation": 2}}, STAMP)
    assert observed["observedGeneration"] == observed["conditions"][-1]["observedGeneration"] == 2
    assert failed_status({**bound, "status": {"phase": "Succeeded"}}, STAMP) == {"phase": "Succeeded"}


def test_a_namespace_reports_what_blocks_it_and_is_then_finalized():
    namespace = {"metadata": {"name": "x", "deletionTimestamp": STAMP}, "spec": {"finalizers": ["kubernetes", "mine"]}}
    assert needs_emptying(namespace)
    found = DeletionPass()
    found.note("pods", [{"metadata": {"finalizers": ["f"]}}, {"metadata": {}}], 2)
    assert not found.is_empty
    conditions = {c["type"]: c for c in plan_status(namespace, found, STAMP)["conditions"]}
    assert conditions["NamespaceContentRemaining"]["status"] == "True"
    assert "pods has 2" in conditions["NamespaceContentRemaining"]["message"]
    assert "f in 1" in conditions["NamespaceFinalizersRemaining"]["message"]
    assert not DeletionPass(discovery_failures={"x/v1": "down"}).is_empty
    assert DeletionPass().is_empty
    after = finalized(namespace)
    assert after["spec"]["finalizers"] == ["mine"]
    assert not needs_emptying(after)
