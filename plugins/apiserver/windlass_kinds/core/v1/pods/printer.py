"""The `kubectl get` columns of a pod: readiness, status and restarts, derived from its containers."""

from collections.abc import Sequence
from datetime import datetime
from typing import Any, NamedTuple

from windlass.apimachinery.meta import is_sidecar
from windlass.apimachinery.scheme import Column
from windlass.apimachinery.table import age, since
from windlass.apimachinery.types import Obj, ObjView
from windlass_kinds.core.v1.volumes.unsent_writes import WRITES_SET_ASIDE, awaited_uploads

NONE = "<none>"
TERMINAL_PHASES = frozenset({"Succeeded", "Failed"})


class PodSummary(NamedTuple):
    """The state of a pod as `kubectl get pods` shows it."""

    ready: int
    total: int
    reason: str
    restarts: int
    last_restart: str


class _Count:
    """The restart count of some containers, and the time of their latest termination."""

    restarts = 0
    last = ""

    def add(self, status: ObjView) -> None:
        self.restarts += status.get("restartCount") or 0
        ended = ((status.get("lastState") or {}).get("terminated") or {}).get("finishedAt") or ""
        self.last = max(self.last, ended)


def summarize(pod: Obj) -> PodSummary:
    """Summarize a pod as kubectl does."""
    spec = pod.get("spec") or {}
    status = pod.get("status") or {}
    init = spec.get("initContainers")
    sidecars = {container.get("name") for container in init if is_sidecar(container)} if init else set()
    total = len(spec.get("containers") or []) + len(sidecars)
    reason = status.get("reason") or status.get("phase") or ""
    if _condition(status, "PodScheduled").get("reason") == "SchedulingGated":
        reason = "SchedulingGated"
    init_reason, ready, all_init, sidecar_count = _sum_init(spec, status, sidecars)
    count = all_init
    if not init_reason or _condition(status, "Initialized").get("status") == "True":
        count = sidecar_count
        reason, ready = _sum_main(status, init_reason or reason, ready, count)
    else:
        reason = init_reason
    if reason == "Completed":
        reason = _unless_unsent(pod, status)
    return PodSummary(ready, total, _with_deletion(pod, status, reason), count.restarts, count.last)


def _sum_init(spec: ObjView, status: ObjView, sidecars: set[Any]) -> tuple[str, int, _Count, _Count]:
    """Summarize the init containers.

    Return why an init container blocks the pod (or ''), the ready sidecars, and the restarts of all and of sidecars.
    """
    everyone = _Count()
    sidecar_count = _Count()
    ready = 0
    for index, container in enumerate(status.get("initContainerStatuses") or []):
        everyone.add(container)
        sidecar = container.get("name") in sidecars
        if sidecar:
            sidecar_count.add(container)
        terminated = (container.get("state") or {}).get("terminated")
        if terminated is not None and not terminated.get("exitCode"):
            continue
        if sidecar and container.get("started"):
            ready += bool(container.get("ready"))
            continue
        progress = f"{index}/{len(spec.get('initContainers') or [])}"
        return f"Init:{_init_reason(container.get('state') or {}, progress)}", ready, everyone, sidecar_count
    return "", ready, everyone, sidecar_count


def _init_reason(state: ObjView, progress: str) -> str:
    terminated = state.get("terminated")
    waiting = state.get("waiting") or {}
    if terminated is not None:
        return _terminated_reason(terminated)
    if waiting.get("reason") and waiting["reason"] != "PodInitializing":
        return str(waiting["reason"])
    return progress


def _terminated_reason(terminated: ObjView) -> str:
    if terminated.get("reason"):
        return str(terminated["reason"])
    if terminated.get("signal"):
        return f"Signal:{terminated['signal']}"
    return f"ExitCode:{terminated.get('exitCode') or 0}"


def _sum_main(status: ObjView, reason: str, ready: int, count: _Count) -> tuple[str, int]:
    running = False
    failure = ""
    # From the last to the first: the first container's reason is the one that is shown.
    for container in reversed(status.get("containerStatuses") or []):
        count.add(container)
        state = container.get("state") or {}
        waiting = state.get("waiting") or {}
        terminated = state.get("terminated")
        if waiting.get("reason"):
            reason = waiting["reason"]
        elif terminated is not None:
            reason = _terminated_reason(terminated)
            if terminated.get("exitCode"):
                failure = reason
        elif container.get("ready") and state.get("running") is not None:
            running = True
            ready += 1
    if reason != "Completed":
        return reason, ready
    if running and _condition(status, "Ready").get("status") == "True":
        return "Running", ready
    return failure or ("NotReady" if running else reason), ready


def _unless_unsent(pod: Obj, status: ObjView) -> str:
    """Return the status of a pod whose containers have exited with 0. It is not complete without its files."""
    if status.get("reason") == WRITES_SET_ASIDE:
        return WRITES_SET_ASIDE
    return "WaitingForUpload" if awaited_uploads(pod) else "Completed"


def _with_deletion(pod: Obj, status: ObjView, reason: str) -> str:
    if not (pod.get("metadata") or {}).get("deletionTimestamp"):
        return reason
    if status.get("reason") == "NodeLost":
        return "Unknown"
    return reason if status.get("phase") in TERMINAL_PHASES else "Terminating"


def _condition(status: ObjView, kind: str) -> ObjView:
    conditions: Sequence[ObjView] = status.get("conditions") or ()
    for condition in conditions:
        if condition.get("type") == kind:
            return condition
    return {}


_last: list[tuple[Obj, PodSummary]] = [({}, summarize({}))]


def _summary(pod: Obj) -> PodSummary:
    """Summarize a pod once for the three cells of its row. Objects do not change while they are rendered."""
    known, summary = _last[0]
    if known is not pod:
        summary = summarize(pod)
        _last[0] = pod, summary
    return summary


def _ready(pod: Obj, _now: datetime) -> str:
    summary = _summary(pod)
    return f"{summary.ready}/{summary.total}"


def _restarts(pod: Obj, now: datetime) -> str:
    summary = _summary(pod)
    if not summary.restarts or not summary.last_restart:
        return str(summary.restarts)
    return f"{summary.restarts} ({since(summary.last_restart, now)} ago)"


def pod_ip(pod: Obj) -> str:
    """Return the pod's first address, or ''."""
    status = pod.get("status") or {}
    addresses = status.get("podIPs") or []
    return str((addresses[0].get("ip") if addresses else status.get("podIP")) or "")


def _readiness_gates(pod: Obj, _now: datetime) -> str:
    gates = (pod.get("spec") or {}).get("readinessGates") or []
    status = pod.get("status") or {}
    true = [gate for gate in gates if _condition(status, gate.get("conditionType") or "").get("status") == "True"]
    return f"{len(true)}/{len(gates)}" if gates else NONE


POD_COLUMNS = (
    Column("Ready", _ready, description="Ready and total number of containers."),
    Column("Status", lambda pod, _now: _summary(pod).reason, description="Summary of the pod's state."),
    Column("Restarts", _restarts, description="Restarts of the pod's containers, and when the last one was."),
    Column("Age", age, description="Time since the pod was created."),
    Column("IP", lambda pod, _now: pod_ip(pod) or NONE, priority=1, description="Address of the pod."),
    Column(
        "Node",
        lambda pod, _now: (pod.get("spec") or {}).get("nodeName") or NONE,
        priority=1,
        description="Node that the pod runs on.",
    ),
    Column(
        "Nominated Node",
        lambda pod, _now: (pod.get("status") or {}).get("nominatedNodeName") or NONE,
        priority=1,
        description="Node that the pod is nominated for.",
    ),
    Column("Readiness Gates", _readiness_gates, priority=1, description="Passed and total readiness gates."),
)
