"""The time and the order of a claim's backups. Pure.

A clock that was wrong for one backup would misplace it for good. So each backup gets a sequence number when it starts:
the time in seconds, or one more than the claim's highest number if that is more. With a correct clock it agrees with
the point in time, which replaces it in stored backups that have none.
"""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from windlass import ObjView
from windlass.clock import Gap, parse_rfc3339, seconds_in_gaps
from windlass_backups.names import is_stored


def distance(moment: datetime, now: datetime, gaps: Sequence[Gap] = ()) -> timedelta:
    """Return how long ago a stored time was. One in the future counts the same, so that no timeout waits for it."""
    return abs(now - moment) - timedelta(seconds=seconds_in_gaps(gaps, moment.timestamp()))


def time_of(backup: ObjView) -> datetime:
    """Return the point in time of a stored backup, when another one failed, or else when it was created."""
    field = "pointInTime" if is_stored(backup) else "completionTime"
    return parse_rfc3339((backup.get("status") or {}).get(field) or backup["metadata"]["creationTimestamp"])


def order_of(backup: ObjView) -> tuple[int, int]:
    """Return the key that sorts a claim's backups from the first to the last."""
    sequence = (backup.get("status") or {}).get("sequence") or int(time_of(backup).timestamp())
    return sequence, int(backup["metadata"].get("resourceVersion", 0))


def next_sequence(backups: Iterable[ObjView], now: datetime) -> int:
    """Return the sequence number of a backup that follows these."""
    return max([int(now.timestamp()), *(order_of(backup)[0] + 1 for backup in backups)])
