"""When a pod without a health check is ready."""

import pytest

from windlass_compose.rollouts.readiness import SETTLE_SECONDS, awaited_ports


@pytest.mark.parametrize(
    ("own", "previous", "seconds", "must_listen", "awaited"),
    [
        ([], [], 0, False, ""),
        ([], [80], 0, False, "port 80"),
        ([9090], [80, 9090], 0, False, "port 80"),
        ([80, 40001], [80, 40000], 0, False, ""),
        ([], [50051], 0, False, "any port"),
        ([81], [80], SETTLE_SECONDS, False, ""),
        ([], [80], 1000, False, "port 80"),
        ([], [], 0, True, "any port"),
        ([], [], SETTLE_SECONDS, True, ""),
    ],
)
def test_a_new_pod_must_listen_as_the_old_one_does(own, previous, seconds, must_listen, awaited):
    assert awaited_ports(set(own), set(previous), seconds, must_listen=must_listen) == awaited
