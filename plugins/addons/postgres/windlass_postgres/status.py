"""The status of a database. Pure."""

from datetime import datetime, timedelta

from windlass import Obj
from windlass.clock import parse_rfc3339, rfc3339
from windlass.objects import is_being_deleted, set_condition
from windlass_postgres.manifests import parameters_digest
from windlass_postgres.names import ARCHIVE_REPORT
from windlass_postgres.observing import Instance, Observed, json_annotation
from windlass_postgres.planning import outdated
from windlass_postgres.settings import MEBIBYTE

MAX_STALL = timedelta(minutes=5)
"""After this time, the primary is taken to have deleted the WAL that a standby needs."""


def status_of(observed: Observed, now: datetime) -> Obj:
    """Return the status as a merge patch."""
    database = observed.database
    before = observed.status
    primary = observed.primary
    stalled = {entry["name"]: entry.get("stalledSince") for entry in before.get("instances") or ()}
    moment = rfc3339(now)
    reason, message = _readiness(observed)
    ready = {"type": "Ready", "status": str(reason == "Ready"), "reason": reason, "message": message}
    is_resizing = len(observed.instances) != database["spec"]["instances"]
    is_unchecked = before.get("checkedParameters") != parameters_digest(database["spec"])
    return {
        "observedGeneration": database["metadata"]["generation"],
        "primary": primary.name if primary else None,
        "readyInstances": 1 + len(observed.standbys) if primary else None,
        "synchronous": observed.is_synchronous or None,
        "updating": is_resizing or is_unchecked or bool(outdated(observed)) or None,
        "instances": [_entry(observed, one, stalled.get(one.name) or moment) for one in observed.instances] or None,
        "archive": _archive(observed),
        "conditions": set_condition(before.get("conditions"), ready, moment),
    }


def hopeless_standbys(status: Obj, now: datetime) -> list[str]:
    """Return the standbys that will not catch up by themselves."""
    stalled = [entry for entry in status["instances"] or () if "stalledSince" in entry]
    return [entry["name"] for entry in stalled if now - parse_rfc3339(entry["stalledSince"]) > MAX_STALL]


def _readiness(observed: Observed) -> tuple[str, str]:
    if observed.primary is None:
        return "NoPrimary", "No instance is the primary."
    if observed.is_synchronous and not observed.standbys:
        return "WritesWait", "Commits wait, because no standby follows the primary."
    return "Ready", "The database accepts commits."


def _entry(observed: Observed, instance: Instance, stalled_since: str) -> Obj:
    state = _state(observed, instance)
    position = instance.report.get("xlog_location")
    lag = observed.primary.report.get("xlog_location", 0) - position if observed.primary and position else 0
    entry = {
        "name": instance.name,
        "node": instance.node,
        "state": state,
        "lagBytes": max(lag, 0) // MEBIBYTE * MEBIBYTE,
        "stalledSince": stalled_since if state == "Stalled" else None,
        "needsRestart": instance.report.get("pending_restart"),
    }
    return {key: value for key, value in entry.items() if value}


def _state(observed: Observed, instance: Instance) -> str:
    if observed.works(instance):
        return "Primary" if instance is observed.primary else "Standby"
    if observed.primary is None and instance.is_up and instance.is_streaming:
        return "Standby"  # during a switchover
    pod = instance.pod
    if pod is None or is_being_deleted(pod) or not instance.report or instance.is_streaming:
        return "Down"
    if instance.report.get("role") == "primary":
        return "Down"  # its last report, since another has the lease or its pod is not ready
    is_waiting = observed.primary is not None and instance.report.get("state") == "running"
    return "Stalled" if is_waiting else "Starting"


def _archive(observed: Observed) -> Obj | None:
    backup = observed.database["spec"].get("backup")
    if not backup or backup.get("readOnly"):
        return None
    before = observed.status.get("archive")
    if observed.primary is None:
        return before
    report = json_annotation(observed.primary.pod, ARCHIVE_REPORT)
    if not (report or before):
        return None
    return {
        "error": report.get("error") or None,
        "waitingBytes": report.get("waitingBytes") or None,
        "lastBackupTime": report.get("lastBackupTime") or (before or {}).get("lastBackupTime"),
    }
