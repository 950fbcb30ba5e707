"""A container that starts when a client has attached."""

import pytest

from tests.support.agent import make_pod
from windlass import ConflictError
from windlass.apis.resources import PODS
from windlass.plugin.interfaces.runtime import ContainerState
from windlass_hostagent.attachment import AWAITS_ATTACH, HOLD_SECONDS
from windlass_hostagent.server.lookup import Lookup


async def states(box):
    return [container.state for container in await box.runtime.list_containers()]


@pytest.mark.parametrize("client", ["attaches", "is too early for the runtime", "never comes"])
async def test_the_container_waits_for_its_client(boxes, monkeypatch, client):
    box = boxes()
    await box.start()
    box.api.put(PODS, make_pod(annotations={AWAITS_ATTACH: "true"}))
    await box.advance(HOLD_SECONDS / 2)
    assert await states(box) == [ContainerState.CREATED]
    lookup = Lookup(box.runtime, box.manager)
    held = lookup.held("default", "web", "main")
    if client == "attaches":
        monkeypatch.setattr(box.runtime, "attach_before_start", lambda _id, stdin: states(box), raising=False)
        assert await held.attach(box.runtime, stdin=True) == [ContainerState.CREATED]
    elif client == "never comes":
        await box.advance(HOLD_SECONDS)
    else:
        with pytest.raises(ConflictError):
            await held.attach(box.runtime, stdin=True)
    await box.settle()
    assert await states(box) == [ContainerState.RUNNING]
    assert lookup.held("default", "web", "main") is None
