"""Wait for a local cluster to be ready for pods."""

import time
from datetime import datetime
from typing import Any

import orjson

from windlass.apimachinery.meta import get_condition
from windlass.cli.local.api import REPORTS
from windlass.cli.local.output import progress, warn
from windlass.cli.local.ready import (
    POLL_SECONDS,
    QUIET_SECONDS,
    SLOW_POLL_SECONDS,
    LeaseRenewal,
    NotReadyError,
    wait_for_apiserver,
    wait_until,
)
from windlass.clock import parse_rfc3339
from windlass.plugin.interfaces.degradation import DegradedCondition
from windlass_cluster.api import Api, error_message
from windlass_cluster.processes import ProcessTable

FIRST_REPORT_SECONDS = 15
TAINT_SECONDS = 60
TAINT_CONTROLLER = "controllers/nodelifecycle"
OTHER_CONTROLLER_SECONDS = 2
"""How long a plugin that runs instead of `TAINT_CONTROLLER` gets to remove the taint."""
READINESS_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
NO_NETWORK_PLUGIN = "container runtime network not ready: NetworkPluginNotReady: "
"""How the Node's condition starts if its agent runs, and waits for a pod to install the network."""


def node_lease_path(node: str) -> str:
    """Return the path of the Lease that is a node's heartbeat."""
    return f"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{node}"


def wait_for_node(api: Api, node: str, since: datetime, processes: ProcessTable, name: str) -> bool:
    """Wait until a Node is Ready and its agent has renewed its Lease after `since`. Raises NotReadyError.

    Warn and return False if the Node lacks only its network plugin, which the user can install once this command
    returns.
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
        if error := _webhook_error(api, node):
            return f"renew its Lease ({error}; `windlass why -A` shows the fix)"
        return f"report that node {node} is Ready"

    wait_until(is_alive, processes, name, problem, goal=goal)
    reason = problem()
    if reason.startswith(NO_NETWORK_PLUGIN):
        warn(f"node {node} is not Ready, and starts only host-network pods: {reason.removeprefix(NO_NETWORK_PLUGIN)}")
        return False
    return True


def _webhook_error(api: Api, node: str) -> str:
    """Return why an admission webhook keeps a node from writing its Lease, or ''. It sends a dry run."""
    lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": node}}
    collection = node_lease_path(node).rpartition("/")[0]
    code, body = api.fetch(f"{collection}?dryRun=All", {"Content-Type": "application/json"}, orjson.dumps(lease))
    message = error_message(code, body) if code >= 400 else ""
    return message if "webhook" in message else ""


def wait_for_current_degradations(api: Api, node: str, since: datetime) -> None:
    """Wait until an agent that started after `since` has confirmed or removed the previous one's degraded states.

    It holds its Lease before its first report, and the caller is about to print those states as warnings.
    """
    deadline = time.monotonic() + FIRST_REPORT_SECONDS
    while _has_earlier_degradation(api, node, since):
        if time.monotonic() > deadline:
            warn(f"node {node} has not reported since its start, so warnings about it may be outdated")
            return
        time.sleep(POLL_SECONDS)


def _has_earlier_degradation(api: Api, node: str, since: datetime) -> bool:
    conditions = api.get(f"/api/v1/nodes/{node}").get("status", {}).get("conditions", [])
    own = [condition for condition in conditions if condition["type"] in tuple(DegradedCondition)]
    heartbeats = filter(None, (condition.get("lastHeartbeatTime") for condition in own))
    started = since.replace(microsecond=0)  # heartbeats have whole seconds
    return any(parse_rfc3339(heartbeat) < started for heartbeat in heartbeats)


def wait_untainted(api: Api, node: str) -> None:
    """Wait until the manager has removed the readiness taints of a Ready Node. Only warns if it does not."""
    began = time.monotonic()
    announced = False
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
    """Wait until this machine's API server is ready and, with `for_pods`, serves pods. Raises NotReadyError."""
    wait_for_apiserver(api, processes)
    if not for_pods:
        return
    require_served(api, "/api/v1/pods", "no pod can run", "windlass-kinds-core")
    require_served(api, "/api/v1/nodes", "no pod can run", "windlass-api-node-revocation, and windlass-kinds-core")


def require_served(api: Api, path: str, consequence: str, plugin: str) -> None:
    """Raise NotReadyError if the API server does not serve the collection at a path."""
    code, _ = api.fetch(f"{path}?limit=1")
    if code == 404:
        raise NotReadyError(
            f"the API server does not serve {path.rpartition('/')[2]}, so {consequence}; in the configuration's "
            f"[plugins], allow {plugin} and its kinds"
        )


def _readiness(api: Api, node: str) -> dict[str, Any]:
    """Return a Node's condition Ready, {} when there is none."""
    return dict(get_condition(api.get(f"/api/v1/nodes/{node}"), "Ready") or {})
