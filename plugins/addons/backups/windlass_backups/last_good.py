"""Chooses the backup that a restore, a move or a restored cluster gets if the user names none. Pure."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime

from windlass import Obj, ObjView
from windlass.clock import is_future
from windlass.objects import annotations_of
from windlass_backups.names import GROUP, MOVED_FROM, OTHER_WRITER, Phase, is_incomplete, is_stored, phase_of
from windlass_backups.ordering import order_of, time_of
from windlass_backups.wording import INCOMPLETE_ADVICE, describe_backup


@dataclass(frozen=True, slots=True)
class LastGood:
    """A claim's last good backup. The caller shows the `warnings`.

    An `objection` means that using the backup would probably replace data with nothing, so the user has to confirm it.
    """

    backup: Obj
    warnings: Sequence[str] = ()
    objection: str = ""


def last_good(backups: Iterable[Obj], claim: ObjView | None, now: datetime) -> LastGood | None:
    """Choose among the VolumeBackups of one claim name, or return None if none has succeeded.

    `claim` is the claim that has that name now, if there is one.
    """
    latest_first = sorted(filter(is_stored, backups), key=order_of, reverse=True)
    good = [backup for backup in latest_first if phase_of(backup) == Phase.SUCCEEDED]
    if not good:
        return None
    # Prefer this cluster's backups, and then those with a reliable order. Among equals, the latest stays first.
    chosen, *others = sorted(good, key=lambda backup: (_other_writer(backup) != "", _is_unordered(backup, now)))
    warnings = [*_origin_warnings(chosen, now), *_lineage_warnings(chosen, others, claim, now)]
    if good[0] is not chosen:
        cause = "another cluster wrote it" if _other_writer(good[0]) else "a wrong clock has dated it"
        warnings.append(f"{describe_backup(good[0], now)} is not used, because {cause}")
    incomplete = next(filter(is_incomplete, latest_first), None)
    if incomplete and order_of(incomplete) > order_of(chosen):
        warnings.append(f"{describe_backup(incomplete, now)} is later, but incomplete; {INCOMPLETE_ADVICE}")
    return LastGood(chosen, warnings, _objection(chosen, others, now))


def _other_writer(backup: ObjView) -> str:
    return annotations_of(backup).get(OTHER_WRITER, "")


def _is_unordered(backup: ObjView, now: datetime) -> bool:
    """Return whether nothing shows when a backup was really taken. A stored one may have no sequence number."""
    return "sequence" not in backup["status"] and is_future(time_of(backup), now)


def _origin_warnings(backup: ObjView, now: datetime) -> Iterator[str]:
    writer = _other_writer(backup)
    if writer:
        yield f"{describe_backup(backup, now)} was written by another cluster, {writer}"
    if is_future(time_of(backup), now):
        yield f"{describe_backup(backup, now)} has an unknown age: a clock was fast, or this machine's is slow"


def _lineage_warnings(backup: ObjView, others: Sequence[Obj], claim: ObjView | None, now: datetime) -> Iterator[str]:
    """Notice a claim that was created again, as when a StatefulSet replaces a deleted one with an empty one."""
    name = backup["spec"]["claimName"]
    uid = _claim_uid(backup)
    if claim is not None and _continues_predecessor(claim):
        return
    if claim is not None and claim["metadata"]["uid"] != uid:
        yield f"claim {name} was deleted and created again; the backup is of the deleted claim"
        return
    former = next((other for other in others if _claim_uid(other) != uid), None)
    if former:
        yield f"claim {name} was created again; its predecessor has {describe_backup(former, now)}"


def _continues_predecessor(claim: ObjView) -> bool:
    """Return whether a restore or a move has created the claim, which therefore did not start empty."""
    return (claim["spec"].get("dataSourceRef") or {}).get("apiGroup") == GROUP or MOVED_FROM in annotations_of(claim)


def _claim_uid(backup: ObjView) -> str:
    return str(backup["status"].get("claim", {}).get("uid", ""))


def _objection(backup: ObjView, others: Sequence[Obj], now: datetime) -> str:
    with_data = next((other for other in others if other["status"].get("sizeBytes")), None)
    if with_data is None or backup["status"].get("sizeBytes"):
        return ""
    return f"{describe_backup(backup, now)} is empty, but {describe_backup(with_data, now)} is not"
