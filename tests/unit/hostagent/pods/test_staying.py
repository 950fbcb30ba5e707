"""Which pods take further connections on an open WebSocket of `port-forward`."""

import pytest

from tests.support.agent import make_pod
from windlass.apis.resources import PODS


@pytest.mark.parametrize("is_forced", [False, True])
async def test_a_deleted_pod_is_not_staying_although_it_still_runs(boxes, is_forced):
    box = boxes()
    await box.start()
    box.api.put(PODS, make_pod())
    await box.advance(1)
    (sandbox_id,) = box.manager.sandbox_ids("default", "web")
    assert box.manager.is_staying(sandbox_id)
    assert not box.manager.is_staying("unknown")
    pod = box.api.stored("pods", "web")
    if is_forced:
        box.manager.on_event("DELETED", pod, None)
    else:
        metadata = pod["metadata"] | {"deletionTimestamp": "2025-01-01T00:00:00Z", "resourceVersion": "1000"}
        box.manager.on_event("MODIFIED", pod, pod | {"metadata": metadata})
    assert not box.manager.is_staying(sandbox_id)
