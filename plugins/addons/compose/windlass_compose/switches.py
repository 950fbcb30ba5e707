"""The merge patches that stop, start and restart a service's workload. Pure.

A stopped workload has no pods, which lasts through a reboot. Stopping also changes the value of its gate, so that it
waits for its dependencies again when it is started or applied.
"""

import json
from collections.abc import Callable, Collection, Iterable
from copy import deepcopy
from datetime import datetime

from windlass import Obj
from windlass.objects import annotations_of
from windlass_compose.markers import ATTEMPT, CREATED, DEPENDS_ON, GATE, GATE_FAILED, GATE_OPENED, REVISION
from windlass_compose.rollouts.pods import number_of

FIELD_MANAGER = "windlass-scale"
"""A later apply overrides this manager's changes without a conflict."""
STOPPED = "compose.windlass.dev/stopped"
"""On a workload, the number of replicas before it was stopped. As a node selector, it matches no node."""
EXIT_CODES = "compose.windlass.dev/exit-codes"
"""On a stopped workload, `SERVICE=CODE` for each container that was stopped."""
RESTARTED_AT = "kubectl.kubernetes.io/restartedAt"
_CLOSED = "stopped-"


def is_stopped(workload: Obj) -> bool:
    """Return whether a workload has been stopped."""
    spec = workload["spec"]
    is_off = spec.get("replicas") == 0 and STOPPED in annotations_of(workload)
    return bool(is_off or spec.get("suspend") or STOPPED in (spec["template"]["spec"].get("nodeSelector") or ()))


def is_created(workload: Obj) -> bool:
    """Return whether a workload is as `compose create` has left it."""
    return CREATED in annotations_of(workload) and is_stopped(workload)


def stopped_replicas(workload: Obj) -> int:
    """Return the number of replicas with which a stopped workload starts."""
    return number_of(annotations_of(workload).get(STOPPED, "1"))


def stopping(workload: Obj) -> Obj:
    """Return the patch that stops a workload."""
    annotations: Obj = {STOPPED: str(workload["spec"].get("replicas", 1)), EXIT_CODES: None, CREATED: None}
    gate = annotations_of(workload).get(GATE)
    if gate:
        annotations[GATE] = _CLOSED + gate.removeprefix(_CLOSED)
    return {"metadata": {"annotations": annotations}, "spec": _switch(workload, 0)}


def as_created(manifest: Obj) -> Obj:
    """Return a workload's manifest with which it exists, and does not start."""
    created = deepcopy(manifest)
    annotations = created["metadata"]["annotations"]
    annotations[STOPPED] = str(created["spec"].get("replicas", 1))
    annotations[CREATED] = "true"
    if GATE in annotations:
        annotations[GATE] = _CLOSED + annotations[GATE]
    if created["kind"] == "DaemonSet":
        created["spec"]["template"]["spec"].setdefault("nodeSelector", {})[STOPPED] = "true"
    else:
        created["spec"] |= _switch(created, 0)
    return created


def starting(workload: Obj, running: Iterable[Obj], repeated: Collection[str] = ()) -> Obj:
    """Return the patch that starts a stopped workload. It waits as with `waiting_again`."""
    changed = dict.fromkeys((STOPPED, CREATED, EXIT_CODES)) | waiting_again(workload, running, repeated)
    return {"metadata": {"annotations": changed}, "spec": _switch(workload, stopped_replicas(workload))}


def repeating(deployment: Obj, running: Iterable[Obj], repeated: Collection[str]) -> Obj:
    """Return the patch that runs a Deployment's containers again. It waits as with `waiting_again`."""
    template = {"metadata": {"annotations": {ATTEMPT: _next_attempt(deployment)}}}
    return {"metadata": {"annotations": waiting_again(deployment, running, repeated)}, "spec": {"template": template}}


def waiting_again(workload: Obj, running: Iterable[Obj], repeated: Collection[str]) -> Obj:
    """Return the changes of the annotations with which a workload waits for its dependencies among `running`.

    It waits for the next run of those whose UIDs are in `repeated`.
    """
    annotations = annotations_of(workload)
    if GATE not in annotations:
        return {}
    by_revision = {annotations_of(other["spec"]["template"]).get(REVISION): other for other in running}
    entries = []
    for entry in dependencies_of(workload):
        other = by_revision.get(entry["revision"])
        if other is None:
            continue
        entry["name"] = other["metadata"]["name"]
        entry.pop("attempt", None)
        uid = other["metadata"]["uid"]
        if uid in repeated:
            entry.update({"previous": uid} if other["kind"] == "Job" else {"attempt": _next_attempt(other)})
        entries.append(entry)
    # Without the record of its opening, the gate is closed whatever its value.
    gate = annotations[GATE].removeprefix(_CLOSED)
    return {DEPENDS_ON: json.dumps(entries), GATE: gate, GATE_OPENED: None, GATE_FAILED: None}


def _next_attempt(deployment: Obj) -> str:
    return str(number_of(annotations_of(deployment["spec"]["template"]).get(ATTEMPT, "1")) + 1)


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
    """Return the part of a spec that turns a workload on, or off if `replicas` is 0."""
    if workload["kind"] == "DaemonSet":
        return {"template": {"spec": {"nodeSelector": {STOPPED: None if replicas else "true"}}}}
    return {"suspend": not replicas} if workload["kind"] == "Job" else {"replicas": replicas}
