"""The conformance suite for container listeners. Subclass `ListenerConformance` and provide the fixture `listener`.

The suite sends each sequence of events that an agent can produce. What the listener does with them is for your own
tests.
"""

import inspect
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

import pytest

from windlass.apimachinery.types import Obj
from windlass.plugin.interfaces.lifecycle import ContainerEvent, ContainerEventType, ContainerListener
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus

TIMEOUT_SECONDS = 60


def container_event(kind: str, *, is_orphan: bool = False, **status: Any) -> ContainerEvent:
    """Return an event of the container `main` in the pod `shop/web`.

    `status` overrides fields of its ContainerStatus.
    """
    container = ContainerStatus(
        "container-1", "sandbox-1", "main", 0, ContainerState.RUNNING, "web:1", "sha256:1", 1e9, 1e9, 0, 0, "", "", {}
    )
    if kind != ContainerEventType.STARTED:
        container = replace(container, state=ContainerState.EXITED, finished_at=1e9 + 60, reason="Completed")
    pod: Obj = {"metadata": {"name": "web", "namespace": "shop", "uid": "uid-1"}}
    if not is_orphan:
        pod |= {"spec": {"containers": [{"name": "main", "image": "web:1"}]}, "status": {"phase": "Pending"}}
    return ContainerEvent(
        ContainerEventType(kind), pod, replace(container, **status), () if is_orphan else ("10.244.0.2",)
    )


_SEQUENCES: dict[str, tuple[Sequence[str], dict[str, Any]]] = {
    "complete": (("started", "exited", "removed"), {}),
    "repeated by a restarted agent": (("started", "started", "exited", "started", "exited", "removed"), {}),
    "failed to start": (("exited", "removed"), {"started_at": 0, "exit_code": 128, "reason": "StartError"}),
    "killed with its sandbox": (("started", "removed"), {"state": ContainerState.RUNNING, "finished_at": 0}),
    "only created": (("removed",), {"state": ContainerState.CREATED, "started_at": 0, "finished_at": 0}),
    "pod deleted while the agent was down": (("started", "exited", "removed"), {"is_orphan": True}),
}


class ListenerConformance:
    """The tests that every container listener must pass."""

    @pytest.mark.parametrize("sequence", _SEQUENCES)
    def test_the_listener_accepts_the_sequence(self, listener: ContainerListener, sequence: str) -> None:
        """The listener is synchronous, works in a thread other than the one that built it, and does not raise."""
        handle: Callable[[ContainerEvent], Any] = listener.on_container_event
        assert not inspect.iscoroutinefunction(handle), "on_container_event must not be `async def`"
        kinds, options = _SEQUENCES[sequence]
        with ThreadPoolExecutor(1) as thread:
            for kind in kinds:
                assert thread.submit(handle, container_event(kind, **options)).result(TIMEOUT_SECONDS) is None
