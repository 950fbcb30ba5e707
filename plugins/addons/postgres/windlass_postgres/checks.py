"""What `windlass why` and the notifications report about a database."""

from collections.abc import Iterator
from typing import Any

from windlass import Obj, ObjView
from windlass.objects import from_bytes, get_condition
from windlass_diagnosis import Check, Problem
from windlass_postgres.advice import FAILED_RESTORE, archive_conflict
from windlass_postgres.names import DATABASES, Names

MAX_LAG_BYTES = 256 << 20
MAX_BACKUP_AGE_SECONDS = 2 * 86400
START_SECONDS = 60
"""A new database is not reported for this long."""
LOST_MACHINE = "Start its machine again. If that is gone for good, run `windlass remove NODE`, and add a machine."


def examine(database: Obj, cluster: Any) -> Iterator[Problem]:
    """Yield a database's problems."""
    ready = get_condition(database, "Ready")
    if ready is None:
        return
    if ready["reason"] == "NameTaken":
        yield Problem("NameTaken", ready["message"], "Delete that object, or give the database another name.")
        return
    is_new = cluster.age(database) < START_SECONDS
    yield from _of_instances(database, ready, "note" if is_new else "error")
    yield from _of_settings(database)
    yield from _of_archive(database, cluster)


def _of_instances(database: Obj, ready: ObjView, severity: Any) -> Iterator[Problem]:
    status = database["status"]
    scope = Names.of(database).scope
    instances = status.get("instances") or []
    missing = [_describe(entry) for entry in instances if entry["state"] not in ("Primary", "Standby")]
    if ready["reason"] == "NoPrimary":
        fix = (
            f"`windlass logs statefulset/{scope}` shows what the instances wait for. Start any machine that is down: "
            "an election needs all instances but one, so that it loses no commit."
        )
        if database["spec"].get("restore") and not status.get("archive"):
            fix += f" If the restore fails: {FAILED_RESTORE}"
        if not database["spec"].get("image") and not any(entry["state"] != "Down" for entry in instances):
            fix += " If the image is missing, run `windlass postgres build`."
        yield Problem("NoPrimary", ready["message"], fix, missing, severity=severity, grace_seconds=None)
    elif ready["reason"] == "WritesWait":
        fix = f"Bring a standby back. {LOST_MACHINE} To accept commits on one machine, set `spec.instances` to 1."
        if any(entry["state"] == "Stalled" for entry in instances):
            fix = "If the primary's machine has failed, a standby takes over soon. Otherwise check the network."
        yield Problem("WritesWait", ready["message"], fix, missing, severity=severity, grace_seconds=None)
    elif missing:
        cause = "A standby does not follow the primary, so the database tolerates fewer failures."
        if not status.get("synchronous"):
            cause = "Commits are on only one machine until the first standby has copied the primary."
        fix = f"Each instance needs a machine of its own, which is not cordoned. {LOST_MACHINE}"
        yield Problem("StandbyLost", cause, fix, missing, severity=severity, grace_seconds=None)
    behind = [entry for entry in instances if entry["state"] == "Standby" and entry.get("lagBytes", 0) > MAX_LAG_BYTES]
    if behind:
        fix = "Check the disk and the network of its machine, or write more slowly."
        evidence = list(map(_describe, behind))
        yield Problem("StandbyLags", "A standby is far behind the primary.", fix, evidence, grace_seconds=None)


def _of_settings(database: Obj) -> Iterator[Problem]:
    status = database["status"]
    if status.get("parameterError"):
        cause = "PostgreSQL rejects a setting, so the database keeps its former ones."
        yield Problem("InvalidParameter", cause, "Correct `spec.parameters`.", [status["parameterError"]])
    if status.get("checkError"):
        cause = "No instance can check the new `spec.parameters`, so the database keeps its former ones."
        fix = "The check runs `postgres` in a pod. Check that `windlass exec` works for the database's pods."
        yield Problem("ParametersUnchecked", cause, fix, [status["checkError"]], grace_seconds=None)
    waiting = [entry["name"] for entry in status.get("instances") or () if entry.get("needsRestart")]
    if waiting and status.get("primary") and not status.get("updating"):
        scope = Names.of(database).scope
        cause = "A setting has no effect yet: PostgreSQL lowers some limits only when the primary restarts in place."
        restart = f"windlass exec {status['primary']} -- patronictl restart {scope} --force --role"
        fix = f"Run `{restart} primary`, and then `{restart} replica`. Writes pause meanwhile."
        yield Problem("RestartPending", cause, fix, waiting, severity="warning")


def _describe(entry: Obj) -> str:
    place = f" on {entry['node']}" if entry.get("node") else ""
    lag = f", {from_bytes(entry['lagBytes'])} behind" if entry.get("lagBytes") else ""
    return f"{entry['name']}{place}: {entry['state']}{lag}"


def _of_archive(database: Obj, cluster: Any) -> Iterator[Problem]:
    backup = database["spec"].get("backup") or {}
    archive = database["status"].get("archive") or {}
    if backup.get("readOnly"):
        fix = "If the original database is gone for good, remove `spec.backup.readOnly`."
        yield Problem("ArchiveReadOnly", "The database archives nothing.", fix, severity="warning")
    elif archive.get("error"):
        cause = "The archive fails. WAL stays on the primary's disk until it is archived, and will fill that disk."
        fix = "Repair the repository, or `spec.backup` and its Secret. To give the archive up, remove `spec.backup`."
        waiting = f"WAL that waits: {from_bytes(archive.get('waitingBytes', 0))}"
        yield Problem(
            "ArchiveFailing", cause, archive_conflict(database) or fix, [archive["error"], waiting], grace_seconds=None
        )
    elif cluster.seconds_since(archive.get("lastBackupTime")) > MAX_BACKUP_AGE_SECONDS:
        fix = f"Read `windlass logs {database['status'].get('primary')} -c archive`."
        evidence = [f"last base backup: {archive['lastBackupTime']}"]
        yield Problem("BackupLate", "The daily base backup is late.", fix, evidence, grace_seconds=None)


CHECKS = (Check("databases", DATABASES, examine),)
