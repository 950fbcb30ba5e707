"""RuntimeClass: add a class's overhead, node selector and tolerations to the pods that use it."""

from windlass import AdmissionRequest, ForbiddenError, Obj
from windlass_admission.phases import Mutating

CLASSES = "runtimeclasses.node.k8s.io"


class RuntimeClass(Mutating):
    """Rejects a new Pod whose class does not exist, or that conflicts with its class."""

    name = "RuntimeClass"
    keeps_schema = True
    admits = ("pods",)

    def admit(self, request: AdmissionRequest) -> None:
        """Fill `spec.overhead`, `spec.nodeSelector` and `spec.tolerations`. Raises ForbiddenError."""
        new = request.operation == "CREATE" and (request.group, request.resource) == ("", "pods")
        if not new or request.subresource or request.obj is None:
            return
        spec = request.obj["spec"]
        name = spec.get("runtimeClassName")
        if not name:
            if spec.get("overhead"):
                raise _rejected(request, "Pod Overhead set without corresponding RuntimeClass defined Overhead")
            return
        found = request.reader.get(CLASSES, "", name)
        if found is None:
            raise _rejected(request, f'RuntimeClass "{name}" not found')
        _set_overhead(request, spec, (found.get("overhead") or {}).get("podFixed"))
        _schedule(request, spec, found.get("scheduling") or {})


def _rejected(request: AdmissionRequest, why: str) -> ForbiddenError:
    return ForbiddenError(f'pods "{request.name}" is forbidden: pod rejected: {why}')


def _set_overhead(request: AdmissionRequest, spec: Obj, overhead: Obj | None) -> None:
    requested = spec.get("overhead")
    if requested and not overhead:
        raise _rejected(request, "Pod Overhead set without corresponding RuntimeClass defined Overhead")
    if requested and requested != overhead:
        raise _rejected(request, "Pod's Overhead doesn't match RuntimeClass's defined Overhead")
    if overhead:
        spec["overhead"] = dict(overhead)


def _schedule(request: AdmissionRequest, spec: Obj, scheduling: Obj) -> None:
    """Add the class's node selector and tolerations to the Pod's own."""
    selector = scheduling.get("nodeSelector") or {}
    own = spec.get("nodeSelector") or {}
    for key, value in selector.items():
        if key in own and own[key] != value:
            why = (
                f"conflict: runtimeClass.scheduling.nodeSelector[{key}] = {value}; "
                f"pod.spec.nodeSelector[{key}] = {own[key]}"
            )
            raise _rejected(request, why)
    if selector:
        spec["nodeSelector"] = {**own, **selector}
    tolerations = spec.get("tolerations") or []
    added = [t for t in scheduling.get("tolerations") or () if t not in tolerations]
    if added:
        spec["tolerations"] = [*tolerations, *added]
