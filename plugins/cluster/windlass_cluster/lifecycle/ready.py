"""Wait for a local cluster's processes to be ready."""

import time
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import orjson

from windlass.clock import parse_rfc3339
from windlass.errors import WindlassError
from windlass_cluster.api import REPORTS, Api, error_message
from windlass_cluster.output import progress, warn
from windlass_cluster.processes import ProcessTable

POLL_SECONDS, SLOW_POLL_SECONDS = 0.05, 0.25
"""Fast at first, because a normal start takes about a second. A slow start needs the CPU more than the polls do."""
START_SECONDS, PROBLEM_SECONDS, QUIET_SECONDS = 300, 55, 5
TAINT_SECONDS = 60
TAINT_CONTROLLER = "controllers/nodelifecycle"
OTHER_CONTROLLER_SECONDS = 2
"""How long a plugin that runs instead of `TAINT_CONTROLLER` gets to remove the taint."""
READINESS_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
NO_NETWORK_PLUGIN = "container runtime network not ready: NetworkPluginNotReady: "
"""How the Node's condition starts if its agent runs, and waits for a pod to install the network."""
RESTART_HOLDER = "windlass restart"
"""The holder of a Node's Lease while that command renews it, which does not show that the agent runs."""


class NotReadyError(WindlassError):
    """A process exited or did not become ready in time. The message includes the last lines of its log."""


class LeaseRenewal:
    """Detects that a Lease was renewed after `since`, also if its holder's clock differs or the clock was set."""

    def __init__(self, api: Api, path: str, since: datetime) -> None:
        self._api, self._path, self._since = api, path, since
        self._first_seen = ""

    def has_happened(self) -> bool:
        """Return whether the Lease is held, and is dated between `since` and now or has changed since the first call."""
        spec = self._api.get(self._path).get("spec", {})
        if not (spec.get("holderIdentity") and (renewed := spec.get("renewTime"))):
            return False
        self._first_seen = self._first_seen or renewed
        if spec["holderIdentity"] == RESTART_HOLDER:
            return False
        return renewed != self._first_seen or self._since <= parse_rfc3339(renewed) <= datetime.now(UTC)


def node_lease_path(node: str) -> str:
    """Return the path of the Lease that is a node's heartbeat."""
    return f"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{node}"


def wait_for_node(api: Api, node: str, since: datetime, processes: ProcessTable, name: str) -> bool:
    """Wait until a Node is Ready and its agent has renewed its Lease after `since`. Raises NotReadyError.

    Warn and return False if the Node lacks only its network plugin, which the user can install once this command returns.
    """
    began = time.monotonic()
    lease = LeaseRenewal(api, node_lease_path(node), since)

    def is_alive() -> bool:
        # At first, the problem may be one that the previous agent reported.
        lacks_plugin = time.monotonic() > began + QUIET_SECONDS and problem().startswith(NO_NETWORK_PLUGIN)
        return (lacks_plugin or _readiness(api, node).get("status") == "True") and lease.has_happened()

    def problem() -> str:
        condition = _readiness(api, node)
        return str(condition.get("message", "")) if condition.get("status") == "False" else ""

    def goal() -> str:
        code, body = api.fetch(f"/api/v1/nodes/{node}")
        if code == 0:
            return f"reach the API server at {api.server} ({body.decode()})"
        if code != 200:
            return f"register node {node} ({error_message(code, body)})"
        return f"report that node {node} is Ready"

    wait_until(is_alive, processes, name, problem, goal=goal)
    if (reason := problem()).startswith(NO_NETWORK_PLUGIN):
        warn(f"node {node} is not Ready, and starts only host-network pods: {reason.removeprefix(NO_NETWORK_PLUGIN)}")
        return False
    return True


def wait_untainted(api: Api, node: str) -> None:
    """Wait until the manager has removed the readiness taints of a Ready Node. Only warns if it does not."""
    began, announced = time.monotonic(), False
    while key := _readiness_taint(api, node):
        waited = time.monotonic() - began
        if waited > TAINT_SECONDS or (waited > OTHER_CONTROLLER_SECONDS and _is_disabled(api, TAINT_CONTROLLER)):
            warn(
                f"node {node} is Ready but still has the taint {key}, so no pod is scheduled on it. Have a "
                f"manager run {TAINT_CONTROLLER}, or run `kubectl taint node {node} {key}-`"
            )
            return
        if waited > QUIET_SECONDS and not announced:
            progress(f"waiting for {TAINT_CONTROLLER} to remove the taint {key} from node {node}")
            announced = True
        time.sleep(POLL_SECONDS if waited < OTHER_CONTROLLER_SECONDS else SLOW_POLL_SECONDS)


def _readiness_taint(api: Api, node: str) -> str:
    taints = api.get(f"/api/v1/nodes/{node}").get("spec", {}).get("taints") or ()
    return next((taint["key"] for taint in taints if taint["key"] in READINESS_TAINTS), "")


def _is_disabled(api: Api, controller: str) -> bool:
    """Return whether the managers report that none runs a controller. A joined node cannot read the reports."""
    specs = (report["spec"] for report in api.get(REPORTS).get("items", ()))
    plugins = [plugin for spec in specs if spec["process"] == "manager" for plugin in spec.get("plugins") or ()]
    return bool(plugins) and not any(controller in plugin.get("drivers", ()) for plugin in plugins)


def wait_for_api(api: Api, processes: ProcessTable, *, for_pods: bool = True) -> None:
    """Wait until this machine's API server is ready. With `for_pods`, check that it serves them. Raises NotReadyError."""
    wait_until(
        lambda: api.fetch("/readyz")[0] == 200,
        processes,
        "apiserver",
        lambda: why_api_not_ready(api),
        goal=lambda: f"respond at {api.server}",
    )
    if not for_pods:
        return
    require_served(api, "/api/v1/pods", "no pod can run", "windlass-kinds-core")
    require_served(api, "/api/v1/nodes", "no pod can run", "windlass-api-node-revocation, and windlass-kinds-core")


def require_served(api: Api, path: str, consequence: str, plugin: str) -> None:
    """Raise NotReadyError if the API server does not serve the collection at a path."""
    if api.fetch(f"{path}?limit=1")[0] == 404:
        raise NotReadyError(
            f"the API server does not serve {path.rpartition('/')[2]}, so {consequence}; in the configuration's "
            f"[plugins], allow {plugin} and its kinds"
        )


def why_api_not_ready(api: Api) -> str:
    """Return the failed checks of an API server that responds, or its TLS error. Otherwise return ''."""
    code, body = api.fetch("/readyz")
    if code == 0 and b"CERTIFICATE" in body:
        return f"{body.decode()}; run `windlass doctor`"
    lines = body.decode(errors="replace").splitlines() if code else []
    return "; ".join(line.removeprefix("[-]") for line in lines if line.startswith("[-]"))


def _readiness(api: Api, node: str) -> dict[str, Any]:
    """Return a Node's condition Ready, {} when there is none."""
    conditions = api.get(f"/api/v1/nodes/{node}").get("status", {}).get("conditions", [])
    return next((condition for condition in conditions if condition["type"] == "Ready"), {})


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
    not ready, the reason is printed and the process has PROBLEM_SECONDS left. Another reason is progress, and restarts them.
    """
    began, reported, announced = time.monotonic(), "", ""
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
        if now > began + QUIET_SECONDS and (reason := problem()) and reason != reported:
            progress(f"{name} is not ready yet: {reason}")
            deadline = min(began + START_SECONDS, now + PROBLEM_SECONDS)
            reported = reason
        if now > began + QUIET_SECONDS and not reported and (step := goal()) != announced:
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
    except (ValueError, KeyError, TypeError):
        return False
