"""Keeps a move from leaving behind files that a node has not uploaded to a remote volume. Pure.

Only the claim reports such files, and a move replaces the claim. So this is the last chance to notice them.
"""

from collections.abc import Iterable, Sequence

from windlass import Obj
from windlass.clock import parse_rfc3339
from windlass.objects import is_being_deleted
from windlass_backups.moves.model import is_live
from windlass_backups.moves.objects import name_for
from windlass_backups.moves.steps import MoveFailedError, Plan, View
from windlass_backups.names import UNSENT_WRITES
from windlass_backups.ordering import distance
from windlass_backups.wording import describe_unsent
from windlass_kinds.objects.volumes import unsent_writes

UPLOAD_SECONDS = 60.0
"""How long a node has to upload the files of a stopped pod, and to report that. The application is down meanwhile."""


def check_before_start(view: View, claims: Iterable[str]) -> None:
    """Raise MoveFailedError before any pod is stopped in vain."""
    spec = view.move["spec"]
    unsent = _describe(view, claims)
    if not unsent or spec.get("force"):
        return
    if is_live(view.move):
        unsent += " With --force, the move stops the pods, which closes their files, and checks again."
    elif spec.get("fromBackup"):
        unsent += " With --force, the move leaves these files on their node."
    raise MoveFailedError(UNSENT_WRITES, unsent)


def wait_for_pods(view: View, pods: Sequence[Obj]) -> Plan | None:
    """Wait a while for terminating pods whose node cannot upload their files. Return None if that is not the case."""
    if not all(map(is_being_deleted, pods)):
        return None
    killed_at = max(parse_rfc3339(pod["metadata"]["deletionTimestamp"]) for pod in pods)
    if killed_at > view.now:
        return None
    return wait_for_uploads(view, distance(killed_at, view.now, view.gaps).total_seconds())


def wait_for_uploads(view: View, waited_seconds: float) -> Plan | None:
    """Return None once the old volumes' servers have all files. Raises MoveFailedError if that takes too long."""
    unsent = _describe(view, _old_claims(view))
    if not unsent:
        return None
    if waited_seconds > UPLOAD_SECONDS:
        raise MoveFailedError(UNSENT_WRITES, unsent)
    return view.wait(UNSENT_WRITES, f"waiting up to {UPLOAD_SECONDS:g} s, because {unsent}")


def check_uploaded(view: View) -> None:
    """Raise MoveFailedError if the server of an old or a new volume lacks files."""
    new_claims = [name_for(view.move, name, "new") for name in view.claim_names]
    unsent = _describe(view, [*_old_claims(view), *new_claims])
    if unsent:
        raise MoveFailedError(UNSENT_WRITES, unsent)


def _old_claims(view: View) -> list[str]:
    """Return the claims whose files must not be left behind. A server that is lost for good will never take them."""
    spec = view.move["spec"]
    return [] if spec.get("fromBackup") and spec.get("force") else view.claim_names


def _describe(view: View, claims: Iterable[str]) -> str:
    described = (describe_unsent(name, unsent_writes(view.inventory.claims.get(name, {}))) for name in claims)
    return " ".join(filter(None, described))
