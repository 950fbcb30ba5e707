"""Decides which backups of one claim are kept, with the rules of `restic forget`. Pure."""

from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, timedelta

from windlass import Obj, ObjView
from windlass.clock import Gap, is_future, seconds_in_gaps
from windlass.objects import labels_of
from windlass_backups.names import SCHEDULED, is_incomplete
from windlass_backups.ordering import order_of, time_of

PERIODS = {"hourly": "%Y%j%H", "daily": "%Y%j", "weekly": "%G%V", "monthly": "%Y%m"}
KEPT_INCARNATIONS = 3


def snapshot_id(backup: ObjView) -> str:
    """Return the ID of a stored backup's snapshot."""
    return str(backup["status"]["snapshotID"])


def has_expired(
    backups: Sequence[Obj], retention: ObjView, steady_now: datetime | None, gaps: Sequence[Gap] = ()
) -> bool:
    """Return whether the backups of a claim that no longer exists are all removed."""
    days = retention.get("deletedClaimDays")
    if not (days and steady_now):
        return False
    newest = max(map(time_of, backups))
    skipped = seconds_in_gaps(gaps, newest.timestamp())
    return newest < steady_now - timedelta(days=days, seconds=skipped)


def kept_ids(backups: Sequence[Obj], retention: ObjView, now: datetime) -> set[str]:
    """Return the snapshots to keep, which include the last good one. `backups` are one claim's, oldest upload first."""
    good = [backup for backup in backups if not is_incomplete(backup)]
    incomplete_ids = {snapshot_id(backup) for backup in backups if is_incomplete(backup)}
    # A good backup pushes out an incomplete one, but never the reverse.
    return _select(good, retention, now) | (_select(backups, retention, now) & incomplete_ids)


def _select(backups: Sequence[Obj], retention: ObjView, now: datetime) -> set[str]:
    newest_first = sorted(backups, key=order_of)[::-1]
    # What a node with a wrong clock has dated in the future must not take the place of the latest backups.
    past = [backup for backup in newest_first if not is_future(time_of(backup), now)]
    scheduled = [backup for backup in past if SCHEDULED in labels_of(backup)]
    manual = [backup for backup in past if SCHEDULED not in labels_of(backup)]
    kept = [backup for backup in backups if is_future(time_of(backup), now)]
    kept += scheduled[: retention["last"]] + manual[: retention["manual"]]
    for rule, period in PERIODS.items():
        periods = (time_of(backup).astimezone(UTC).strftime(period) for backup in scheduled)
        kept += _first_of_each(scheduled, periods)[: retention.get(rule, 0)]
    # A claim that was deleted and created again is empty. Its backups must not push out the last one with the data.
    kept += _first_of_each(past, (backup["status"]["claim"].get("uid", "") for backup in past))[:KEPT_INCARNATIONS]
    return {snapshot_id(backup) for backup in kept}


def _first_of_each(backups: Sequence[Obj], groups: Iterable[str]) -> list[Obj]:
    first: dict[str, Obj] = {}
    for backup, group in zip(backups, groups, strict=True):
        first.setdefault(group, backup)
    return list(first.values())
