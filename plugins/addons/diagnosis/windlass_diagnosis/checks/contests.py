"""Services and Ingresses whose status Windlass has left to another controller."""

from windlass import Obj
from windlass_diagnosis.reader import ClusterReader, time_of

REASON = "LeftToOtherController"
CURRENT_SECONDS = 720.0
"""The event is repeated about every ten minutes while it is true."""


async def current_event(obj: Obj, cluster: ClusterReader) -> Obj | None:
    """Return the event that reports it, unless that is outdated."""
    events = await cluster.warnings(obj, REASON)
    return events[0] if events and cluster.seconds_since(time_of(events[0])) < CURRENT_SECONDS else None
