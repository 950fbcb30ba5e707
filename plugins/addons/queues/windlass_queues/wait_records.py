"""The stored format of a wait in a condition whose own reason is taken: `queued (REASON): MESSAGE`. Pure.

There are two such conditions: a pod's `PodScheduled`, whose reason the scheduler sets, and the admission of a Job that
has started in part. A Queue's status has the same facts as fields, but a tenant may not be allowed to read it, it lists
only the first waiters, and some pods have no Queue. The format is stored, so it must not change.
"""

import re
from typing import NamedTuple

from windlass import ObjView

_PARTIAL_PREFIX = "further pods are "
_FORMAT = re.compile(r"queued \((?P<reason>\w+)\): (?P<message>.*)", re.DOTALL)


class WaitRecord(NamedTuple):
    """Why work waits. `reason` is no `Reason`, because another release may have written it."""

    reason: str
    message: str

    def for_pod(self) -> str:
        """Return the message of a pod's condition."""
        return f"queued ({self.reason}): {self.message}"

    def for_started_job(self) -> str:
        """Return the message of the condition of a Job whose remaining pods wait."""
        return _PARTIAL_PREFIX + self.for_pod()


def recorded_wait(condition: ObjView) -> WaitRecord | None:
    """Return the wait in either condition, or None if it records none."""
    found = _FORMAT.fullmatch(condition.get("message", "").removeprefix(_PARTIAL_PREFIX))
    return WaitRecord(found["reason"], found["message"]) if found else None
