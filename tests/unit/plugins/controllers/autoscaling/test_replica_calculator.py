"""How many replicas figures ask for: the cases of Kubernetes' own tests, and what holds for all."""

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.pods import build_pod, ready_condition
from windlass.clock import rfc3339
from windlass_controllers.horizontalpodautoscaler.replica_calculator import (
    AverageValue,
    MetricError,
    Sample,
    Utilization,
    replicas_by_pods,
    replicas_by_share,
    replicas_by_total,
    requests_of,
)

NOW = datetime(2026, 1, 1, 12, tzinfo=UTC)


def pod(name, *, phase="Running", ready=True, started=600, changed=590, going=False):
    """A pod that started and became what it is so many seconds ago."""
    condition = ready_condition(ready, lastTransitionTime=rfc3339(NOW - timedelta(seconds=changed)))
    return build_pod(
        name,
        metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"} if going else {},
        containers=[{"name": "c", "resources": {"requests": {"cpu": "1"}}}],
        status={"phase": phase, "startTime": rfc3339(NOW - timedelta(seconds=started)), "conditions": [condition]},
    )


def ask(pods, used, wanted, replicas=None):
    """Wanted percent of one core each; `used` is thousandths in the order of the pods, None for unknown."""
    samples = {
        one["metadata"]["name"]: Sample(value, NOW, timedelta(seconds=10))
        for one, value in zip(pods, used, strict=True) if value is not None
    }  # fmt: skip
    metric_target = Utilization(wanted, requests_of(pods, "cpu"))
    count = len(pods) if replicas is None else replicas
    return replicas_by_pods(pods, samples, metric_target, count, NOW, is_cpu=True)


def pods(count, **options):
    return [pod(f"p{number}", **options) for number in range(count)]


@pytest.mark.parametrize(
    ("used", "wanted", "replicas"),
    [
        ([300, 500, 700], 30, 5),  # 50% of 30%
        ([300, 500, 700], 50, 3),
        ([540, 540, 540], 50, 3),  # within the tolerance
        ([100, 300, 500, 250, 250], 50, 3),
        ([0, 0, 0], 50, 0),  # the bounds are somebody else's business
        ([None, 950], 100, 2),  # within the tolerance
        ([400, 950, None], 100, 3),  # the missing one counts as busy when there would be fewer
        ([1000, 1000, None], 50, 4),  # and as idle when there would be more: 67% of 50%, of three
    ],
)
def test_by_utilization(used, wanted, replicas):
    assert ask(pods(len(used)), used, wanted)[0] == replicas


def test_starting_pods_do_not_cause_a_scale_up():
    """Their use of processors is that of starting: as if idle when there would be more, ignored when fewer."""
    starting = pod("new", ready=False, started=20, changed=20)
    assert ask([*pods(2), starting], [1000, 1000, 1000], 50)[0] == 4
    assert ask([*pods(2), starting], [100, 100, 1000], 50)[0] == 1
    young = pod("young", started=60, changed=3)  # ready, but measured over a time in which it was not
    assert ask([*pods(2), young], [1000, 1000, 1000], 50)[0] == 4
    broken = pod("broken", ready=False, started=1000, changed=500)  # it was ready once: it counts
    assert ask([*pods(2), broken], [1000, 1000, 1000], 50)[0] == 6


def test_terminating_pods_are_ignored():
    gone = [pod("going", going=True), pod("failed", phase="Failed")]
    assert ask([*pods(2), *gone], [500, 500, 9000, 9000], 50, replicas=2)[0] == 2


def test_missing_data_raises_an_error():
    with pytest.raises(MetricError, match="missing request for cpu in container c of Pod p0"):
        requests_of([{"metadata": {"name": "p0"}, "spec": {"containers": [{"name": "c"}]}}], "cpu")
    with pytest.raises(MetricError, match="pods might be unready"):
        ask(pods(2, phase="Pending"), [None, None], 50)
    with pytest.raises(MetricError, match="No pods returned by selector"):
        ask([], [], 50)


def test_one_container_of_each_pod_and_sidecars():
    spec = pod("p")["spec"]
    spec["containers"].append({"name": "d", "resources": {"requests": {"cpu": "500m"}}})
    spec["initContainers"] = [
        {"name": "side", "restartPolicy": "Always", "resources": {"requests": {"cpu": "1m"}}},
        {"name": "i"},
    ]
    found = {"metadata": {"name": "p"}, "spec": spec}
    assert requests_of([found], "cpu") == {"p": 1501}
    assert requests_of([found], "cpu", "d") == {"p": 500}
    spec["resources"] = {"requests": {"cpu": "4", "memory": "1k"}}
    assert [requests_of([found], *asked)["p"] for asked in (["cpu"], ["memory"], ["cpu", "d"])] == [4000, 10**6, 500]


def test_aggregate_metrics():
    """C-like wholes: value / wanted of the ready pods; of none, what the figure alone asks for."""
    three = pods(3)
    assert replicas_by_total(three, 6000, 3000, 3) == 6
    assert replicas_by_total(three, 3100, 3000, 3) == 3
    assert replicas_by_total([], 6001, 3000, 0) == 3
    assert replicas_by_share(30_000, 10_000, 2) == (3, 15_000)
    assert replicas_by_share(20_500, 10_000, 2) == (2, 10_250)
    assert replicas_by_share(0, 10_000, 0) == (0, 0)


@given(
    st.lists(st.one_of(st.none(), st.integers(0, 3000)), min_size=1, max_size=8), st.integers(1, 200), st.integers(0, 3)
)
def test_missing_metrics_never_reverse_the_direction(used, wanted, pending):
    """Without the unknown pods there is a direction; with them there is the same one, or no change."""
    known = [value for value in used if value is not None]
    if not known:
        return
    every = [*pods(len(used)), *(pod(f"w{number}", phase="Pending") for number in range(pending))]
    count = len(every)
    proposed, current = ask(every, [*used, *[None] * pending], wanted)
    if current["averageUtilization"] > wanted:
        assert proposed >= min(count, len(known))
    if len(known) == count and current["averageUtilization"] < wanted:
        assert proposed <= count


@given(st.integers(1, 10**7), st.integers(1, 10**4))
def test_the_proposed_replicas_meet_the_average_value(value, wanted):
    """With that many pods each has at most what is wanted, up to the tolerance."""
    one = pods(1)
    replicas, _ = replicas_by_pods(one, {"p0": Sample(value)}, AverageValue(wanted), 1, NOW)
    assert value / replicas <= wanted * 1.1


def test_a_pod_that_started_in_the_future_is_not_starting_until_then():
    assert ask(pods(1, started=-86400, changed=-86410), [1000], 50) == ask(pods(1), [1000], 50)
