"""Which statuses of a large ReplicaSet may wait for further changes."""

import pytest

from windlass_controllers.replicaset.plan import is_partial_progress


def status(ready, **fields):
    return {"replicas": 50, "readyReplicas": ready, "availableReplicas": ready, "observedGeneration": 1, **fields}


@pytest.mark.parametrize(
    ("before", "after", "can_wait"),
    [
        (status(1), status(2), True),
        (status(0), status(1), False),
        (status(49), status(50), False),
        (status(2), status(1), False),
        (status(2), status(2), False),
        (status(2), status(3, availableReplicas=1), False),
        (status(1), status(2, observedGeneration=2), False),
        (status(1), status(2, replicas=49), False),
        (status(1), status(2, conditions=[{"type": "ReplicaFailure"}]), False),
    ],
)
def test_only_progress_between_the_first_and_the_last_pod_can_wait(before, after, can_wait):
    assert is_partial_progress(before, after) is can_wait
