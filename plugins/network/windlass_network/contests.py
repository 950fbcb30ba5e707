"""Detects that another controller keeps undoing the addresses that Windlass writes into a status.

Two controllers that both restore their own value write as fast as the API allows. The other one cannot be recognized
beforehand: MetalLB without a free address, for example, only clears the status. So the repeated writes are counted.
"""

import math
from dataclasses import dataclass

from windlass import Clock, ObjView
from windlass.apimachinery.meta import key_of

REASON = "LeftToOtherController"
MAX_WRITES = 5
"""Of one value. More than two, because a user may clear a status, and a cache may lag behind a write."""
RETRY_SECONDS = 600.0
"""How often an object without an address gets one more attempt, in case the other controller was removed."""


@dataclass(slots=True)
class _Writes:
    value: object
    count: int = 0
    version: str = ""
    """The resource version that the last write was a reaction to."""
    time: float = 0.0
    reported: float = -math.inf


class Contests:
    """Counts how often one value was written to each object. A new process starts counting again."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._writes: dict[str, _Writes] = {}

    def may_write(self, obj: ObjView, addresses: object) -> bool:
        """Return whether to write addresses that an object's status lacks. Call `record` after the write."""
        writes = self._writes.get(key_of(obj))
        if writes is None or writes.value != _value(obj, addresses) or writes.count < MAX_WRITES:
            return True
        if writes.version == obj["metadata"]["resourceVersion"]:
            return True  # the last write is not visible yet, so it may have lasted
        has_address = ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress")
        return not has_address and self._clock.monotonic() - writes.time >= RETRY_SECONDS

    def record(self, obj: ObjView, addresses: object) -> None:
        """Count a successful write. `obj` is the object as it was before."""
        now = self._clock.monotonic()
        value = _value(obj, addresses)
        writes = self._writes.get(key_of(obj))
        # A value that has lasted was not contested. After a retry, the count stays, so one more removal suffices.
        if writes is None or writes.value != value or (writes.count < MAX_WRITES and now - writes.time > RETRY_SECONDS):
            writes = self._writes[key_of(obj)] = _Writes(value)
        version = obj["metadata"]["resourceVersion"]
        if version != writes.version:
            writes.count += 1
        writes.version = version
        writes.time = now

    def is_report_due(self, obj: ObjView) -> bool:
        """Return whether to record an Event for an object that may not be written. It is repeated, as Events expire."""
        writes = self._writes[key_of(obj)]
        now = self._clock.monotonic()
        if now - writes.reported < RETRY_SECONDS:
            return False
        writes.reported = now
        return True

    def forget(self, key: str) -> None:
        """Drop the count of an object that is deleted, or no longer served."""
        self._writes.pop(key, None)


def _value(obj: ObjView, addresses: object) -> object:
    """Return what identifies a contest. An edited or recreated object may have another controller."""
    return obj["metadata"]["uid"], obj.get("spec"), addresses
