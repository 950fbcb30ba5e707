"""`ulimits`, from the file to the container's configuration."""

import pytest

from tests.support.compose import of_kind, translated
from windlass import RuntimeDriverError
from windlass_hostagent.pods.steps.ulimits import ULIMITS, ulimits_of


def test_limits_reach_only_their_container_and_a_privilege_is_left_out():
    limits = {"memlock": -1, "nofile": {"soft": 10, "hard": 20}, "core": 0, "rtprio": 99}
    translation = translated({"services": {"db": {"image": "db", "ulimits": limits}}})
    pod = of_kind(translation, "Deployment")["db"]["spec"]["template"]
    assert ulimits_of(pod, "db") == {"memlock": (-1, -1), "nofile": (10, 20), "core": (0, 0)}
    assert ulimits_of(pod, "other") == {}
    assert any("rtprio has no effect" in warning for warning in translation.warnings)


@pytest.mark.parametrize("entry", ["db=rtprio:99:99", "db=nofile:1", "nofile:1:2", "db=nofile:1:-2"])
def test_the_node_rejects_other_entries(entry):
    with pytest.raises(RuntimeDriverError, match="CONTAINER=NAME:SOFT:HARD"):
        ulimits_of({"metadata": {"annotations": {ULIMITS: entry}}}, "db")
