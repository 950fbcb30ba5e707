"""What the diagnosis says about the backups of volumes, for `windlass status` and `doctor`. Pure.

The plugin `windlass-backups` gives each claim a note, once the cluster has a repository.
"""

from collections.abc import Iterator, Sequence

from windlass.apimachinery.types import Obj
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.wording import shortened
from windlass_cluster.doctor.problems import MAX_LINES, WHOLE_CLUSTER, describe_problem, listed_problems

BACKUPS_API = "/apis/backup.windlass.dev/v1"
"""Not served without that plugin."""
CLAIMS = "/api/v1/persistentvolumeclaims"
AGE = "BackupAge"
MISSING = "BackupMissing"
UNCOVERED = "NotBackedUp"
MAX_CLAIMS = 10


def _notes(diagnosis: Obj, reasons: Sequence[str] = (AGE, MISSING)) -> list[Obj]:
    return [note for note in diagnosis.get("notes", ()) if note["reason"] in reasons]


def describe_backups(diagnosis: Obj) -> Iterator[str]:
    """Yield the failures that the list of problems has left out, the age of each claim's backup, and other data."""
    failures = [problem for problem in listed_problems(diagnosis)[MAX_LINES:] if problem["reason"].startswith("Backup")]
    entries = [*failures, *_notes(diagnosis)]
    if entries:
        yield "volume backups:"
        yield from map(describe_problem, entries[:MAX_CLAIMS])
    if len(entries) > MAX_CLAIMS:
        yield "  and more; see `windlass volumes list -A`"
    uncovered = _notes(diagnosis, [UNCOVERED])
    if uncovered:
        yield "data outside claims:"
        yield from map(describe_problem, uncovered)


def check_backups(diagnosis: Obj, claims: Sequence[Obj]) -> Iterator[Finding]:
    """Mention the claims that have no backup, which may be intended, and warn of failures."""
    unknown = [entry["message"] for entry in diagnosis.get("skipped", ()) if entry["resource"] == WHOLE_CLUSTER]
    if unknown:
        yield Finding(Level.SKIPPED, "backups", unknown[0])
        return
    for problem in diagnosis["problems"]:
        if problem["reason"].startswith("Backup"):
            yield Finding(Level.WARNING, "backups", describe_problem(problem).strip(), problem["fix"])
    for note in _notes(diagnosis, [UNCOVERED]):
        yield Finding(Level.NOTE, "backups", describe_problem(note).strip(), note["fix"])
    notes = _notes(diagnosis)
    bound = [claim["metadata"] for claim in claims if claim["spec"].get("volumeName")]
    if notes:
        missing = [note["object"] for note in notes if note["reason"] == MISSING]
        fix = "run `windlass volumes backup CLAIM`, or give a BackupRepository a schedule"
    else:
        missing = bound
        fix = "add a repository with `windlass volumes repository add`"
    if missing:
        names = shortened([f"{claim['namespace']}/{claim['name']}" for claim in missing], MAX_CLAIMS)
        yield Finding(Level.NOTE, "backups", f"these claims have no backup: {names}", fix)
    elif notes and len(notes) >= len(bound):  # the number of notes has a limit
        yield Finding(Level.OK, "backups", "every claim has a backup")
