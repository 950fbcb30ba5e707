"""Decides when the cluster is backed up. Pure."""

from collections.abc import Iterable
from datetime import datetime, timedelta

from windlass import ObjView
from windlass.clock import parse_rfc3339, rfc3339
from windlass_backups.names import Phase, phase_of

CONDITION = "ClusterBackedUp"
MAX_LAG = timedelta(minutes=1)
"""How much older than a volume's backup the cluster's may be. It limits the rate at which tenants cause one."""


def is_due(repository: ObjView, backups: Iterable[ObjView], now: datetime) -> bool:
    """Return whether the cluster has no backup yet, or none since the schedule has run, or none for a volume's backup.

    A claim is bound when its first backup starts, so any later backup of the cluster has it.

    `now` is the manager's time. A last backup after it has an unknown age. Any other time after it is ignored, because
    no backup could satisfy it.
    """
    status = repository.get("status") or {}
    present = rfc3339(now)
    last = status.get("lastClusterBackupTime")
    if not last or last > present:
        return True
    if last < status.get("lastScheduleTime", "") <= present:
        return True
    outdated = rfc3339(parse_rfc3339(last) + MAX_LAG)
    first_starts: dict[str, str] = {}
    for backup in backups:
        task = backup.get("status") or {}
        is_here = task.get("repository") == repository["metadata"]["name"]
        if is_here and "startTime" in task and task["startTime"] <= present and phase_of(backup) != Phase.FAILED:
            if task["startTime"] >= outdated:
                return True
            claim_uid = task.get("claim", {}).get("uid", "")
            first_starts[claim_uid] = min(task["startTime"], first_starts.get(claim_uid, outdated))
    return any(start >= last for start in first_starts.values())
