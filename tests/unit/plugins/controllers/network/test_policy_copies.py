"""When each policy gets its own copy of its peers' slices."""

import math
from unittest.mock import Mock

import pytest

from windlass_controllers.networkpolicy.copies import ROLLBACK_SECONDS, Copies, reads_only_copies
from windlass_hostagent.pods.features import declared_features


@pytest.mark.parametrize(
    ("version", "features", "is_old"),
    [
        ("v1.36.0+windlass.0.6.0", ["EnvFiles"], True),
        ("v1.36.0+windlass.0.7.0", declared_features(None, is_simulated=False), False),
        ("v1.34.3", None, False),
        (None, None, False),
    ],
)
def test_only_an_agent_without_the_feature_needs_copies(version, features, is_old):
    node = {"status": {"nodeInfo": {"kubeletVersion": version}, "declaredFeatures": features}}
    assert reads_only_copies(node) == is_old


def test_copies_outlast_the_last_old_agent_in_case_of_a_rollback():
    old_nodes = set()
    stored = set()
    clock = Mock(monotonic=Mock(return_value=0.0))
    copies = Copies(Mock(index_values=lambda _: old_nodes), Mock(index_values=lambda _: stored), clock)
    assert copies.seconds_left() == 0, "a new cluster"
    stored.add("yes")
    assert copies.seconds_left() == ROLLBACK_SECONDS, "a manager that starts after the last agent was upgraded"
    old_nodes.add("yes")
    clock.monotonic.return_value = 5000.0
    assert copies.seconds_left() == math.inf
    old_nodes.clear()
    assert copies.seconds_left() == ROLLBACK_SECONDS
    clock.monotonic.return_value += ROLLBACK_SECONDS + 1
    assert copies.seconds_left() == 0
