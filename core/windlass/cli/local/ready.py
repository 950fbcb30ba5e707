"""Wait for a local cluster's processes to be ready."""

import shlex
import time
from collections.abc import Callable
from datetime import UTC, datetime

import orjson

from windlass.cli.local.api import ApiConnection
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress
from windlass.cli.local.processes.table import ProcessTable
from windlass.clock import parse_rfc3339
from windlass.errors import WindlassError

# Fast at first, because a normal start takes about a second. A slow start needs the CPU more than the polls do.
POLL_SECONDS = 0.05
SLOW_POLL_SECONDS = 0.25

START_SECONDS = 300
PROBLEM_SECONDS = 55
QUIET_SECONDS = 5
RESTART_HOLDER = "windlass restart"
"""The holder of a Node's Lease while that command renews it, which does not show that the agent runs."""


class NotReadyError(WindlassError):
    """A process exited or did not become ready in time. The message includes the last lines of its log."""


class LeaseRenewal:
    """Detects that a Lease was renewed after `since`, also if its holder's clock differs or the clock was set."""

    def __init__(self, api: ApiConnection, path: str, since: datetime) -> None:
        self._api = api
        self._path = path
        self._since = since
        self._first_seen = ""

    def has_happened(self) -> bool:
        """Return whether the Lease is held and fresh.

        It is fresh if it is dated between `since` and now or has changed since the first call.
        """
        spec = self._api.get(self._path).get("spec", {})
        renewed = spec.get("renewTime")
        if not spec.get("holderIdentity") or not renewed:
            return False
        self._first_seen = self._first_seen or renewed
        if spec["holderIdentity"] == RESTART_HOLDER:
            return False
        return renewed != self._first_seen or self._since <= parse_rfc3339(renewed) <= datetime.now(UTC)


def wait_for_apiserver(api: ApiConnection, processes: ProcessTable) -> None:
    """Wait until this machine's API server is ready. Raises NotReadyError."""
    wait_until(
        lambda: api.fetch("/readyz")[0] == 200,
        processes,
        "apiserver",
        lambda: why_api_not_ready(api),
        goal=lambda: f"respond at {api.server}",
    )


def why_api_not_ready(api: ApiConnection) -> str:
    """Return the failed checks of an API server that responds, or its TLS error. Otherwise return ''."""
    code, body = api.fetch("/readyz")
    if code == 0 and b"CERTIFICATE" in body:
        return f"{body.decode()}; run `windlass doctor`"
    lines = body.decode(errors="replace").splitlines() if code else []
    return "; ".join(line.removeprefix("[-]") for line in lines if line.startswith("[-]"))


def wait_until(
    probe: Callable[[], bool],
    processes: ProcessTable,
    name: str,
    problem: Callable[[], str] = lambda: "",
    *,
    goal: Callable[[], str] = lambda: "start",
) -> None:
    """Wait until a probe is true, while the process of that name runs. Raises NotReadyError.

    A process that is only slow gets START_SECONDS, and its `goal` is printed. Once `problem` returns a reason why it is
    not ready, the reason is printed and the process has PROBLEM_SECONDS left. Another reason is progress, and restarts
    them.
    """
    began = time.monotonic()
    reported = ""
    announced = ""
    deadline = began + START_SECONDS
    while True:
        record = processes.get(name)
        if record is None or not record.running:
            raise NotReadyError(
                f"{name} {processes.exit_reason(name)} before it was ready; {log_tail(processes, name)}"
            )
        if probe():
            return
        now = time.monotonic()
        if now > began + QUIET_SECONDS:
            reason = problem()
            if reason and reason != reported:
                progress(f"{name} is not ready yet: {reason}")
                deadline = min(began + START_SECONDS, now + PROBLEM_SECONDS)
                reported = reason
        if now > began + QUIET_SECONDS and not reported:
            step = goal()
            if step != announced:
                progress(f"waiting for {name} to {step}; its log is {processes.log_path(name)}")
                announced = step
        if now > deadline:
            why = f" ({reported})" if reported else f" (it did not {announced})"
            raise NotReadyError(f"{name} was not ready within {now - began:.0f} s{why}; {log_tail(processes, name)}")
        time.sleep(POLL_SECONDS if now < began + QUIET_SECONDS else SLOW_POLL_SECONDS)


def log_tail(processes: ProcessTable, name: str) -> str:
    """Return the last lines of a process's log, for an error message."""
    path = processes.log_path(name)
    lines = path.read_text(errors="replace").splitlines()[-5:] if path.exists() else []
    while any(line.startswith("windlass: ") for line in lines[:-1]) and lines[-1].startswith("windlass: "):
        del lines[0]  # the error of an earlier start
    return f"last lines of {path}:\n" + "\n".join(line for line in lines if not _is_repeated_in(line, lines[-1]))


def _is_repeated_in(line: str, last: str) -> bool:
    """Return whether a line is a log record whose reason is repeated in the process's final error."""
    try:
        reason = orjson.loads(line)["reason"]
        return bool(reason) and last.startswith("windlass: ") and reason in last
    except ValueError, KeyError, TypeError:
        return False


def ready_line(began: float, server: str, store: str, nodes: str = "") -> str:
    """Return the line with which `up` reports success. `began` is a monotonic time, and `nodes` describes the Nodes."""
    seconds = time.monotonic() - began
    scheme = store.partition("://")[0]
    return f"Windlass is ready after {seconds:.1f} s: {server}, {nodes or 'no host agent'}, store {scheme}"


def export_line(data_dir: DataDir) -> str:
    """Return the last line of `up`, which points a shell to the cluster."""
    return f"export KUBECONFIG={shlex.quote(str(data_dir.kubeconfig('admin')))}"
