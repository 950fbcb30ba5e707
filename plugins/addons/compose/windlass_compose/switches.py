"""The merge patches that stop, start and restart a service's workload. Pure.

A stopped workload has no pods, which lasts through a reboot. Stopping also changes the value of its gate, so that it
waits for its dependencies again when it is started or applied.
"""

import json
from collections.abc import Callable, Iterable
from datetime import datetime

from windlass import Obj
from windlass.objects import annotations_of
from windlass_compose.markers import DEPENDS_ON, GATE, REVISION

FIELD_MANAGER = "windlass-scale"
"""A later apply overrides this manager's changes without a conflict."""
STOPPED = "compose.windlass.dev/stopped"
"""On a workload, the number of replicas before it was stopped. As a node selector, it matches no node."""
RESTARTED_AT = "kubectl.kubernetes.io/restartedAt"
_CLOSED = "stopped-"


def is_stopped(workload: Obj) -> bool:
    """Return whether a workload has been stopped."""
    spec = workload["spec"]
    is_off = spec.get("replicas") == 0 and STOPPED in annotations_of(workload)
    return bool(is_off or spec.get("suspend") or STOPPED in (spec["template"]["spec"].get("nodeSelector") or ()))


def stopping(workload: Obj) -> Obj:
    """Return the patch that stops a workload."""
    annotations = {STOPPED: str(workload["spec"].get("replicas", 1))}
    if gate := annotations_of(workload).get(GATE):
        annotations[GATE] = _CLOSED + gate.removeprefix(_CLOSED)
    return {"metadata": {"annotations": annotations}, "spec": _switch(workload, 0)}


def starting(workload: Obj, running: Iterable[Obj]) -> Obj:
    """Return the patch that starts a stopped workload. It waits for its dependencies among the workloads in `running`."""
    annotations = annotations_of(workload)
    revisions = {annotations_of(other["spec"]["template"]).get(REVISION) for other in running}
    changed: Obj = {STOPPED: None, **waiting_only_for(workload, lambda entry: entry["revision"] in revisions)}
    if gate := annotations.get(GATE):
        changed[GATE] = gate.removeprefix(_CLOSED)
    return {"metadata": {"annotations": changed}, "spec": _switch(workload, int(annotations.get(STOPPED, 1)))}


def restarting(now: datetime) -> Obj:
    """Return the patch that replaces the pods of a Deployment or DaemonSet."""
    return {"spec": {"template": {"metadata": {"annotations": {RESTARTED_AT: now.isoformat()}}}}}


def dependencies_of(workload: Obj) -> list[Obj]:
    """Return the entries for the services that a workload waits for."""
    return list(json.loads(annotations_of(workload).get(DEPENDS_ON, "[]")))


def waiting_only_for(workload: Obj, is_kept: Callable[[Obj], bool]) -> dict[str, str]:
    """Return the annotations with which a workload waits for only some of its dependencies."""
    entries = dependencies_of(workload)
    return {} if all(map(is_kept, entries)) else {DEPENDS_ON: json.dumps(list(filter(is_kept, entries)))}


def _switch(workload: Obj, replicas: int) -> Obj:
    if workload["kind"] == "DaemonSet":
        return {"template": {"spec": {"nodeSelector": {STOPPED: None if replicas else "true"}}}}
    return {"suspend": not replicas} if workload["kind"] == "Job" else {"replicas": replicas}
