"""How far and how fast replicas change."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass_controllers.horizontalpodautoscaler.behavior import History, apply_behavior

NOW = 43200.0
BOUNDS = {"minReplicas": 1, "maxReplicas": 100}


def ago(*pairs):
    return [(NOW - seconds, count) for seconds, count in pairs]


def rules(*policies, select="Max", window=0):
    listed = [{"type": kind, "value": value, "periodSeconds": seconds} for kind, value, seconds in policies]
    return {"selectPolicy": select, "policies": listed, "stabilizationWindowSeconds": window}


@pytest.mark.parametrize(
    ("replicas", "recommended", "expected", "reason"),
    [
        (3, 3, 3, "DesiredWithinRange"),
        (3, 5, 5, "DesiredWithinRange"),
        (3, 50, 7, "ScaleUpLimit"),  # four more
        (10, 50, 20, "ScaleUpLimit"),  # twice as many
        (90, 150, 100, "TooManyReplicas"),
        (5, 2, 2, "DesiredWithinRange"),
        (5, 0, 1, "TooFewReplicas"),
    ],
)
def test_without_a_behaviour(replicas, recommended, expected, reason):
    limited = apply_behavior(BOUNDS, replicas, recommended, History(), NOW)
    assert (limited.replicas, limited.limited[0]) == (expected, reason)
    assert limited.is_limited == (reason != "DesiredWithinRange")


def test_scale_down_waits_for_the_stabilization_window():
    history = History(recommendations=ago((400, 20), (200, 8), (10, 4)))
    limited = apply_behavior(BOUNDS, 10, 3, history, NOW)
    assert (limited.replicas, limited.able[0]) == (8, "ScaleDownStabilized")
    assert apply_behavior(BOUNDS, 10, 3, history, NOW + 299).replicas == 3


def test_scale_up_stabilization_window():
    spec = {**BOUNDS, "behavior": {"scaleUp": rules(("Percent", 900, 15), window=60)}}
    history = History(recommendations=ago((50, 4)))
    limited = apply_behavior(spec, 2, 9, history, NOW)
    assert (limited.replicas, limited.able[0]) == (4, "ScaleUpStabilized")
    assert apply_behavior(spec, 2, 9, History(), NOW).replicas == 9


@pytest.mark.parametrize(("select", "up", "down"), [("Max", 15, 5), ("Min", 13, 7), ("Disabled", 10, 10)])
def test_policies(select, up, down):
    """Of 10: 50% is five, and three pods are three. What changed in the period counts."""
    both = rules(("Percent", 50, 60), ("Pods", 3, 60), select=select)
    spec = {**BOUNDS, "behavior": {"scaleUp": both, "scaleDown": both}}
    assert apply_behavior(spec, 10, 90, History(), NOW).replicas == up
    assert apply_behavior(spec, 10, 1, History(), NOW).replicas == down
    if select == "Min":
        assert apply_behavior(spec, 13, 90, History(changes=ago((30, 3))), NOW).replicas == 13
        assert apply_behavior(spec, 13, 90, History(changes=ago((61, 3))), NOW).replicas == 16


changes = st.lists(st.tuples(st.integers(0, 4000), st.integers(-20, 20)), max_size=5)
directions = st.builds(
    lambda policies, select, window: rules(*policies, select=select, window=window),
    st.lists(
        st.tuples(st.sampled_from(["Pods", "Percent"]), st.integers(1, 200), st.integers(1, 1800)),
        min_size=1,
        max_size=3,
    ),
    st.sampled_from(["Max", "Min", "Disabled"]),
    st.integers(0, 3600),
)


@given(st.integers(1, 100), st.integers(0, 300), changes, changes, directions, directions)
def test_scaling_stays_within_limits_and_never_reverses(replicas, recommended, recommendations, done, up, down):
    history = History(ago(*((seconds, abs(count)) for seconds, count in recommendations)), ago(*done))
    limited = apply_behavior(
        {**BOUNDS, "behavior": {"scaleUp": up, "scaleDown": down}}, replicas, recommended, history, NOW
    )
    assert 1 <= limited.replicas <= 100
    assert min(replicas, recommended) <= max(1, limited.replicas)
    assert limited.replicas <= max(replicas, recommended)
