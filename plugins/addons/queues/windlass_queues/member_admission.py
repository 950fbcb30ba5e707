"""Admission in members' namespaces, for what the dispatcher cannot prevent or take back.

A stored workload must still be able to create its pods. So pods are adjusted where that is possible, and only a
member's own requests are denied, not those of controllers.
"""

from typing import Any

from windlass import Obj, ObjView
from windlass.apis.resources import NAMESPACES, PRIORITYCLASSES
from windlass.objects import annotations_of, get_controller_of
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import NODE_GROUP, Attributes
from windlass_kinds.objects.pods import pod_requests
from windlass_queues.admission import TEMPLATED, denial
from windlass_queues.members import PRIORITIES, granted_priorities, has_guarantees, is_member
from windlass_queues.names import QUEUES

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
VISIBLE_GPUS = "NVIDIA_VISIBLE_DEVICES"
OWNER_KEYS = ("apiVersion", "kind", "uid")
WORKLOAD_KINDS = ("DaemonSet", "Job", "ReplicaSet", "ReplicationController", "StatefulSet")
_TEMPLATE_PATH = ("spec", "template", "spec")
_SPEC_PATHS = {"Pod": ("spec",), "CronJob": ("spec", "jobTemplate", *_TEMPLATE_PATH)}


class MemberAdmission:
    """Sends members' pods through the scheduler, and denies priorities that are not granted."""

    name = "WindlassMembers"
    keeps_schema = True
    admits = ("pods",)
    validates = ("pods", "jobs.batch", "cronjobs.batch", "replicationcontrollers", *TEMPLATED)

    def admit(self, request: AdmissionRequest) -> None:
        """Adjust a new pod that would get capacity without waiting for it."""
        pod = request.obj
        if pod is None or request.old is not None:
            return
        spec = pod.get("spec") or {}
        if not (spec.get("nodeName") or spec.get("runtimeClassName")):
            return
        is_mirror = NODE_GROUP in request.user.groups
        if is_mirror or _member_namespace(request) is None or not _has_guarantees(request):
            return
        if spec.get("nodeName") and _competes(pod):
            _replace_node_name(spec)
        if spec.get("runtimeClassName"):
            _hide_other_gpus(spec)

    def validate(self, request: AdmissionRequest) -> None:
        """Check what a request adds to a pod or a pod template."""
        path = _SPEC_PATHS.get(request.kind, _TEMPLATE_PATH)
        spec = _at(request.obj, *path)
        before = _at(request.old, *path)
        priority = spec.get("priorityClassName")
        if priority and priority != before.get("priorityClassName"):
            _check_priority(request, priority)
        if _repels_others(spec, request.namespace) and spec["affinity"] != before.get("affinity"):
            _check_anti_affinity(request)
        if request.kind == "Pod" and spec.get("resourceClaims") and request.obj and request.old:
            _check_adoption(request, request.obj, request.old)


def _at(value: Any, *path: str) -> Any:
    """Return a nested field, or {}. Admission runs before validation, so any part may be missing."""
    for field in path:
        value = (value or {}).get(field)
    return value or {}


def _member_namespace(request: AdmissionRequest) -> ObjView | None:
    namespace = request.reader.get(NAMESPACES.qualified, "", request.namespace)
    return namespace if is_member(namespace) else None


def _has_guarantees(request: AdmissionRequest) -> bool:
    return has_guarantees(request.reader.list(QUEUES.qualified))


def _is_exempt(request: AdmissionRequest) -> bool:
    """Return whether the user may create the kind in every namespace, as administrators and controllers may."""
    if request.authorize is None:
        return True
    everywhere = Attributes(request.user, "create", request.group, request.version, request.resource)
    return bool(request.authorize(everywhere).allowed)


def _competes(pod: ObjView) -> bool:
    """Return whether a pod takes or retakes capacity. The helper pods of backups and image pulls do neither."""
    spec = pod["spec"]
    owner = get_controller_of(pod) or {}
    has_requests = any(pod_requests(spec).values()) or bool(spec.get("resourceClaims"))
    return has_requests or (spec.get("priority") or 0) > 0 or owner.get("kind") in WORKLOAD_KINDS


def _replace_node_name(spec: Obj) -> None:
    """Let the scheduler put a pod on its node. As with `nodeName`, neither a cordon nor a NoSchedule taint stops it."""
    node_name = spec.pop("nodeName")
    selector = spec.setdefault("affinity", {}).setdefault("nodeAffinity", {}).setdefault(REQUIRED, {})
    for term in selector.setdefault("nodeSelectorTerms", [{}]):
        term.setdefault("matchFields", []).append({"key": "metadata.name", "operator": "In", "values": [node_name]})
    spec.setdefault("tolerations", []).append({"operator": "Exists", "effect": "NoSchedule"})


def _hide_other_gpus(spec: Obj) -> None:
    """Keep NVIDIA's OCI runtime from adding the GPUs that the variable names. The node adds the requested ones."""
    for container in (*spec.get("initContainers", ()), *spec.get("containers", ())):
        others = [variable for variable in container.get("env", ()) if variable.get("name") != VISIBLE_GPUS]
        container["env"] = [*others, {"name": VISIBLE_GPUS, "value": "void"}]


def _check_priority(request: AdmissionRequest, name: str) -> None:
    namespace = _member_namespace(request)
    if namespace is None:
        return
    # A stored namespace may have no list of grants. It can then use every class until a Queue has a guarantee.
    is_restricted = PRIORITIES in annotations_of(namespace) or _has_guarantees(request)
    granted = granted_priorities(namespace)
    if not is_restricted or name in granted or _is_ordinary(request, name) or _is_exempt(request):
        return
    raise denial(
        request,
        f'PriorityClass "{name}" is not granted to namespace {request.namespace}, '
        f"which has {', '.join(granted) or 'none'}; "
        f"an administrator can grant it with `windlass users add USER --priority {name}`",
    )


def _is_ordinary(request: AdmissionRequest, name: str) -> bool:
    """Return whether a PriorityClass gives a pod no more than it has without one."""
    classes = {obj["metadata"]["name"]: obj for obj in request.reader.list(PRIORITYCLASSES.qualified)}
    default = min((obj["value"] for obj in classes.values() if obj.get("globalDefault")), default=0)
    return bool(name in classes and classes[name]["value"] <= default)


def _check_adoption(request: AdmissionRequest, pod: ObjView, old: ObjView) -> None:
    """Keep claimed devices in the Queue that gave them. A pod counts for its Job's, and they cannot be taken back."""
    owner = get_controller_of(pod) or {}
    before = get_controller_of(old) or {}
    is_adopted = owner.get("kind") == "Job" and any(owner.get(key) != before.get(key) for key in OWNER_KEYS)
    if is_adopted and _member_namespace(request) is not None and _has_guarantees(request):
        raise denial(request, "a pod with ResourceClaims cannot move to another Job; create the pod again")


def _repels_others(spec: ObjView, namespace: str) -> bool:
    """Return whether a pod keeps those of other namespaces away. With one GPU, it could block a whole node."""
    return any(
        term.get("namespaceSelector") is not None or set(term.get("namespaces") or ()) - {namespace}
        for term in _at(spec, "affinity", "podAntiAffinity", REQUIRED)
    )


def _check_anti_affinity(request: AdmissionRequest) -> None:
    if _member_namespace(request) is not None and _has_guarantees(request) and not _is_exempt(request):
        raise denial(
            request,
            "a required podAntiAffinity to other namespaces could keep their pods from what a Queue guarantees them; "
            "remove its namespaces and namespaceSelector, or make it preferred",
        )
