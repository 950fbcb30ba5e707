"""Backups and tasks in the words of commands, reports and moves. Pure."""

from collections.abc import Mapping
from datetime import datetime

from windlass import Obj, ObjView
from windlass.clock import is_future
from windlass_backups.names import is_stored
from windlass_backups.ordering import time_of

UNITS = ((2 * 86400, 86400, "days"), (7200, 3600, "h"), (120, 60, "min"))
"""For each unit: the age in seconds from which it is used, its length in seconds, and its name."""
DISCARD_ADVICE = "`windlass why -A` lists the old copies of moved claims, which `windlass volumes discard` deletes"
INCOMPLETE_ADVICE = "`windlass volumes restore --backup` restores what it has"
FREE_SPACE_ADVICE = f"Free some space: {DISCARD_ADVICE}"


def age_text(moment: datetime, now: datetime) -> str:
    """Return the time since a moment, with its unit."""
    seconds = max(0, int((now - moment).total_seconds()))
    for minimum, length, unit in UNITS:
        if seconds >= minimum:
            return f"{seconds // length} {unit}"
    return f"{seconds} s"


def describe_backup(backup: ObjView, now: datetime) -> str:
    """Return a backup's name, point in time, age and size."""
    taken = time_of(backup)
    details = f"{age_text(now, taken)} in the future" if is_future(taken, now) else f"{age_text(taken, now)} ago"
    if is_stored(backup):
        details += f", {mebibytes(backup['status'].get('sizeBytes', 0))}"
    return f"backup {backup['metadata']['name']} of {taken:%Y-%m-%d %H:%M:%S} UTC ({details})"


def describe_task(task: Obj) -> str:
    """Return the state of a backup, a restore or a move as one line."""
    status = task.get("status") or {}
    progress = status.get("progress") or {}
    words = [status.get("phase") or "Pending"]
    if status.get("node"):
        words.append(f" on node {status['node']}")
    if progress.get("totalBytes"):
        words.append(f", {mebibytes(progress.get('bytesDone', 0))} of {mebibytes(progress['totalBytes'])}")
    if status.get("message"):
        words.append(f": {status['message']}")
    return "".join(words)


def describe_unsent(claim_name: str, unsent: Mapping[str, str]) -> str:
    """Return what the nodes report about a claim's unsent files, or ''. Each report names its node."""
    if not unsent:
        return ""
    reports = " ".join(f"{sentence.removesuffix('.')}." for _, sentence in sorted(unsent.items()))
    return f"claim {claim_name} has files that its server lacks. {reports}"


def mebibytes(size_bytes: int) -> str:
    """Return a size, rounded up."""
    return f"{-(-size_bytes // 2**20)} MiB"
