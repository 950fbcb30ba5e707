"""Container listeners, which are notified when the containers of a node start, exit and are removed.

Pods never wait for a listener. Each listener has its own thread and queue, and receives the events in order.

If a call raises or takes over ten seconds, or its queue of 10,000 events overflows, the Node has `RuntimeDegraded`,
which names the plugin.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Protocol

from windlass.apimachinery.types import Obj
from windlass.plugin.interfaces.runtime import ContainerStatus


class ContainerEventType(StrEnum):
    """A container's events, in order.

    One that cannot start has no STARTED, and one killed with its sandbox no EXITED.
    """

    STARTED = "started"
    EXITED = "exited"
    REMOVED = "removed"


@dataclass(frozen=True, slots=True)
class ContainerEvent:
    """One event. `container` is the last known status, and each restart is a container with a new id.

    `pod` is the listener's own copy. It has only a name, namespace and uid if it was deleted while the agent was not
    running.
    """

    type: ContainerEventType
    pod: Obj
    container: ContainerStatus
    pod_ips: Sequence[str] = ()


class ContainerListener(Protocol):
    """Receives the container events of one node."""

    def on_container_event(self, event: ContainerEvent) -> None:
        """Handle an event. May block. If it raises, the event is not repeated.

        A restarted agent repeats the events of the containers that still exist, so this must be idempotent.
        """
        ...
