"""Which repositories a claim uses, and the state of its backups. Pure."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from windlass import Obj, ObjView
from windlass.clock import is_future
from windlass.objects import from_label_selector, is_being_deleted, labels_of
from windlass_backups.builtin_objects import is_short_lived
from windlass_backups.last_good import LastGood, last_good
from windlass_backups.names import FINISHED, Phase, phase_of, schedule_of
from windlass_backups.ordering import order_of, time_of


@dataclass(frozen=True, slots=True)
class ClaimBackups:
    """A claim's latest VolumeBackups: the one that succeeded, the one that failed, and one that has not finished.

    `taken` is the point in time of the last good backup that is not dated in the future, and so shows a real age.
    """

    last_good: LastGood | None
    taken: datetime | None
    last_failure: Obj | None
    running: Obj | None

    @property
    def failure(self) -> Obj | None:
        """The last failed backup, unless one has succeeded since."""
        if self.last_good and self.last_failure and order_of(self.last_good.backup) > order_of(self.last_failure):
            return None
        return self.last_failure


def backups_of(claim_name: str, backups: Iterable[Obj]) -> list[Obj]:
    """Select among a namespace's backups by the claim's name, since a restore or a move creates the claim again."""
    return [backup for backup in backups if backup["spec"]["claimName"] == claim_name]


def claim_state(claim: ObjView, backups: Iterable[Obj], now: datetime) -> ClaimBackups:
    """Summarize the backups of one claim."""
    own = sorted(backups, key=order_of, reverse=True)
    datable = last_good((backup for backup in own if not is_future(time_of(backup), now)), claim, now)
    return ClaimBackups(
        last_good=last_good(own, claim, now),
        taken=time_of(datable.backup) if datable else None,
        last_failure=next((backup for backup in own if phase_of(backup) == Phase.FAILED), None),
        running=next((backup for backup in own if phase_of(backup) not in FINISHED), None),
    )


def repositories_for[View: ObjView](namespace: ObjView, repositories: Iterable[View]) -> list[View]:
    """Return the repositories that a namespace may use, oldest first."""
    allowed = [repository for repository in repositories if _selects(repository, "namespaceSelector", namespace)]
    return sorted(allowed, key=lambda found: (found["metadata"]["creationTimestamp"], found["metadata"]["name"]))


def choose_repository[View: ObjView](backup: ObjView, namespace: ObjView, repositories: Iterable[View]) -> View | None:
    """Return the repository of a new backup, or None if its namespace may not use the one it names, or any."""
    wanted = (backup.get("spec") or {}).get("repository")
    allowed = repositories_for(namespace, repositories)
    return next((found for found in allowed if not wanted or found["metadata"]["name"] == wanted), None)


def is_scheduled(claim: ObjView, namespace: ObjView, repository: ObjView) -> bool:
    """Return whether a repository's schedule, even a suspended one, covers a claim. None covers a short-lived one."""
    if not schedule_of(repository) or is_short_lived(claim):
        return False
    if not claim["spec"].get("volumeName") or is_being_deleted(claim):
        return False
    return _selects(repository, "namespaceSelector", namespace) and _selects(repository, "claimSelector", claim)


def _selects(repository: ObjView, field: str, obj: ObjView) -> bool:
    return from_label_selector(repository["spec"].get(field) or {}).matches(labels_of(obj))
