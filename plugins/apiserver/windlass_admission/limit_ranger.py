"""LimitRanger: apply default requests and limits to new and resized pods, and enforce limits on pods and claims."""

from collections.abc import Sequence

from windlass import AdmissionRequest, ObjView
from windlass.errors import ErrorDetails, ForbiddenError
from windlass_kinds.objects.quota import apply_defaults, claim_problems, pod_problems

RANGES = "limitranges"
PODS = "pods"
CLAIMS = "persistentvolumeclaims"
RESIZE = "resize"
OPERATIONS = {(PODS, ""): ("CREATE",), (PODS, RESIZE): ("UPDATE",), (CLAIMS, ""): ("CREATE", "UPDATE")}
"""The writes that can change an object's resources, by resource and subresource."""
MAX_CHECKS = 100_000
"""The limit of a pod's containers times the amounts in its namespace's LimitRanges."""


class LimitRanger:
    """Applies and enforces the namespace's LimitRanges."""

    name = "LimitRanger"
    keeps_schema = True
    admits = (PODS, f"{PODS}/{RESIZE}")
    validates = (*admits, CLAIMS)

    def admit(self, request: AdmissionRequest) -> None:
        """Set the missing requests and limits of a pod's containers."""
        if request.resource == PODS:
            for limit_range in self._ranges(request):
                apply_defaults(request.obj or {}, limit_range, is_resize=request.subresource == RESIZE)

    def validate(self, request: AdmissionRequest) -> None:
        """Reject an object outside a LimitRange with 403. The message lists all violations of that range."""
        find = pod_problems if request.resource == PODS else claim_problems
        for limit_range in self._ranges(request):
            found = list(dict.fromkeys(find(request.obj or {}, limit_range)))
            if found:
                text = found[0] if len(found) == 1 else f"[{', '.join(found)}]"
                details = ErrorDetails(kind=request.resource, name=request.name)
                raise ForbiddenError(f'{request.resource} "{request.name}" is forbidden: {text}', details=details)

    def _ranges(self, request: AdmissionRequest) -> Sequence[ObjView]:
        operations = OPERATIONS.get((request.resource, request.subresource), ())
        if request.group or request.operation not in operations or request.obj is None:
            return ()
        if request.obj["metadata"].get("deletionTimestamp"):
            return ()  # it is being deleted, so only finalizers change
        ranges = request.reader.list(RANGES, request.namespace)
        if ranges and _count_checks(request.obj, ranges) > MAX_CHECKS:
            raise ForbiddenError(
                f'{request.resource} "{request.name}" is forbidden: its containers and the namespace\'s LimitRanges '
                f"need more than {MAX_CHECKS:,} checks; use fewer containers or limits",
                details=ErrorDetails(kind=request.resource, name=request.name),
            )
        return ranges


def _count_checks(obj: ObjView, ranges: Sequence[ObjView]) -> int:
    spec = obj.get("spec") or {}
    containers = sum(len(spec.get(key) or ()) for key in ("initContainers", "containers"))
    limits = (limit for limit_range in ranges for limit in (limit_range.get("spec") or {}).get("limits") or ())
    return containers * sum(len(part) if isinstance(part, dict) else 1 for limit in limits for part in limit.values())
