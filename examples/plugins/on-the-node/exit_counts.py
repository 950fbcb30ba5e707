"""Counts the exits of containers by reason, and saves the counts in `exits.json` when the host agent stops."""

import json
from collections import Counter

from windlass import DriverRegistration, NodeContext, hookimpl
from windlass.plugin.interfaces.lifecycle import ContainerEvent, ContainerEventType


class ExitCounts:
    """A container listener."""

    def __init__(self, context: NodeContext) -> None:
        self._file = context.state_dir / "exits.json"
        self._reasons: dict[str, str] = {}  # by container id, because events may be repeated
        LISTENERS.append(self)

    def on_container_event(self, event: ContainerEvent) -> None:
        """Remember why a container exited."""
        if event.type is ContainerEventType.EXITED:
            self._reasons[event.container.id] = event.container.reason

    def save(self) -> None:
        """Write the counts, if there are any."""
        if counts := Counter(self._reasons.copy().values()):  # a copy: the listener has its own thread
            self._file.parent.mkdir(parents=True, exist_ok=True)
            self._file.write_text(json.dumps(counts))


LISTENERS: list[ExitCounts] = []


@hookimpl
def register_container_listeners() -> list[DriverRegistration]:
    """Register the listener."""
    return [DriverRegistration("exit-counts", ExitCounts)]


@hookimpl
def on_shutdown(process: str) -> None:
    """Save the counts."""
    while process == "hostagent" and LISTENERS:
        LISTENERS.pop().save()
