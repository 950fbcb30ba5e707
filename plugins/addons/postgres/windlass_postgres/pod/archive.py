"""Takes the primary's base backups, and reports the archive's state in an annotation of the pod."""

import json
import os
import signal
import ssl
import subprocess
import sys
import time
import urllib.request
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
WAL_STATUS = Path("/data/postgres/pg_wal/archive_status")
SEGMENT_BYTES = 16 << 20
POLL_SECONDS = 5
RETRY_SECONDS = 30
MAX_WAIT_SECONDS = 60
"""WAL that has waited for longer means that the archive fails, hangs or is too slow."""
DAY_SECONDS = 86400
TIMELINE = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) WHERE NOT pg_is_in_recovery()"


class CommandError(Exception):
    """A program has failed."""


def run(*command: str) -> str:
    """Return a program's output."""
    done = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603
    if done.returncode:
        raise CommandError(" ".join((done.stderr or done.stdout).split())[:500])
    return done.stdout


def primary_timeline() -> str:
    """Return the timeline as the names of WAL files have it, or '' unless this instance is a running primary."""
    try:
        return run("psql", "--no-psqlrc", "-At", "--username=postgres", "--command", TIMELINE).strip()
    except CommandError:
        return ""


def due_backup(backups: list[dict[str, Any]], timeline: str, now: float) -> str:
    """Return the type of the base backup that is due, or ''.

    A new timeline needs one, because the former primary may have failed before it had archived all of its WAL.
    """
    full = [backup["timestamp"]["stop"] for backup in backups if backup["type"] == "full"]
    if not full or now - full[-1] > 7 * DAY_SECONDS:
        return "full"
    last = backups[-1]
    is_current = last["archive"]["stop"].startswith(timeline) and now - last["timestamp"]["stop"] < DAY_SECONDS
    return "" if is_current else "diff"


def list_backups() -> list[dict[str, Any]]:
    """Return the base backups, oldest first."""
    return list(json.loads(run("pgbackrest", "info", "--output=json"))[0]["backup"])


def back_up(timeline: str) -> float:
    """Take a base backup if one is due, and return the time of the last."""
    run("pgbackrest", "stanza-create")  # it fails if the archive is another database's
    kind = due_backup(list_backups(), timeline, time.time())
    if kind:
        run("pgbackrest", "backup", f"--type={kind}")
    return float(list_backups()[-1]["timestamp"]["stop"])


def waiting_times() -> list[float]:
    """Return how long each WAL file has waited for the archive."""
    times = []
    for path in WAL_STATUS.glob("*.ready"):
        try:
            times.append(time.time() - path.stat().st_mtime)
        except FileNotFoundError:
            continue
    return times


def publish(report: dict[str, Any]) -> None:
    """Write the annotation. Raises OSError."""
    host = os.environ["KUBERNETES_SERVICE_HOST"]
    server = f"{f'[{host}]' if ':' in host else host}:{os.environ['KUBERNETES_SERVICE_PORT']}"
    url = f"https://{server}/api/v1/namespaces/{os.environ['NAMESPACE']}/pods/{os.environ['POD_NAME']}"
    patch = {"metadata": {"annotations": {"postgres.windlass.dev/archive": json.dumps(report)}}}
    token = (ACCOUNT / "token").read_text()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/merge-patch+json"}
    request = urllib.request.Request(url, json.dumps(patch).encode(), headers, method="PATCH")
    context = ssl.create_default_context(cafile=ACCOUNT / "ca.crt")
    urllib.request.urlopen(request, timeout=10, context=context).close()  # noqa: S310


class Archive:
    """Backups run in a thread, so that one that hangs does not delay the report."""

    def __init__(self) -> None:
        self._threads = ThreadPoolExecutor(1)
        self._running: Future[float] | None = None
        self._timeline = ""
        self._started = 0.0
        self._last_backup = 0.0
        self._error = ""

    def poll(self) -> dict[str, Any]:
        """Start a backup if one may be due, and return the report."""
        timeline = primary_timeline()
        if not timeline:
            return {}
        self._collect()
        waiting = waiting_times()
        is_stuck = max(waiting, default=0) > MAX_WAIT_SECONDS
        is_old = time.time() - self._last_backup > DAY_SECONDS
        is_due = is_old or is_stuck or bool(self._error) or timeline != self._timeline
        if is_due and not self._running and time.monotonic() - self._started > RETRY_SECONDS:
            self._timeline = timeline
            self._started = time.monotonic()
            self._running = self._threads.submit(back_up, timeline)
        last = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self._last_backup))
        return {
            "error": self._error or ("WAL has waited for over a minute; see the primary's log" if is_stuck else ""),
            "waitingBytes": len(waiting) * SEGMENT_BYTES,
            "lastBackupTime": last if self._last_backup else "",
        }

    def _collect(self) -> None:
        if not self._running or not self._running.done():
            return
        try:
            self._last_backup = self._running.result()
            self._error = ""
        except CommandError as error:
            self._error = str(error)
            sys.stderr.write(f"{error}\n")
        self._running = None


def main() -> None:
    """Report until the pod stops."""
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    archive = Archive()
    published = None
    while True:
        report = archive.poll()
        try:
            if report != published:
                publish(report)
                published = report
        except OSError as error:
            sys.stderr.write(f"cannot report the archive's state: {error}\n")
        time.sleep(POLL_SECONDS)


if __name__ == "__main__":
    main()
