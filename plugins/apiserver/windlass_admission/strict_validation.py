"""The setting `strict_validation`: reject what Kubernetes rejects, also where earlier releases accepted it."""

import re
from collections.abc import Iterator

from windlass import AdmissionRequest
from windlass.errors import ErrorDetails, FieldError, ForbiddenError, InvalidError
from windlass.kinds import forbidden
from windlass_kinds.address_warnings import address_warnings
from windlass_kinds.core.v1.pods.feature_gates import is_from_template
from windlass_kinds.objects.pods import pod_requests, resource_amount
from windlass_kinds.tolerated import Tolerated, values_at

SETTING = "strict_validation"
INDEX = re.compile(r"\[\d+\]")
STATUS_ADDRESSES = {
    ("", "pods"): ("status.podIPs.ip", "status.hostIPs.ip"),
    ("", "services"): ("status.loadBalancer.ingress.ip",),
    ("networking.k8s.io", "ingresses"): ("status.loadBalancer.ingress.ip",),
}
"""A status update gets no warnings from its kind, so these are checked here."""


class StrictValidation:
    """Turns the warnings about tolerated errors into errors."""

    name = "windlass-strict-validation"
    keeps_schema = True
    admits = ()

    def __init__(self, *, is_enabled: bool) -> None:
        if not is_enabled:
            self.validates = ()

    def admit(self, request: AdmissionRequest) -> None:
        """Do nothing: this plugin only validates."""

    def validate(self, request: AdmissionRequest) -> None:
        """Raise InvalidError for the errors that the object has not inherited, and ForbiddenError for a resize."""
        if request.obj is None or (request.old is None and is_from_template(request.obj)):
            return
        causes = list(_new_errors(request))
        if (request.group, request.resource) == ("", "pods"):
            causes += _nomination_errors(request)
            _check_resize(request)
        if causes:
            request.warnings[:] = [warning for warning in request.warnings if not isinstance(warning, Tolerated)]
            text = ", ".join(f"{cause.field}: {cause.message}" for cause in causes)
            details = ErrorDetails(group=request.group, kind=request.kind, name=request.name, causes=tuple(causes))
            raise InvalidError(f'{request.kind} "{request.name}" is invalid: {text} ({SETTING})', details=details)


def _new_errors(request: AdmissionRequest) -> Iterator[FieldError]:
    warnings = request.warnings
    if request.subresource == "status":
        warnings = address_warnings(request.obj, *STATUS_ADDRESSES.get((request.group, request.resource), ()))
    for warning in warnings:
        if isinstance(warning, Tolerated) and not _is_stored(warning, request):
            yield warning.error


def _is_stored(warning: Tolerated, request: AdmissionRequest) -> bool:
    if warning.value is None or request.old is None:
        return False
    steps = INDEX.sub("", warning.error.field).split(".")
    return any(value == warning.value for _, value in values_at(request.old, steps))


def _nomination_errors(request: AdmissionRequest) -> Iterator[FieldError]:
    if request.subresource != "status" or request.obj is None or request.old is None:
        return
    before = (request.old.get("status") or {}).get("nominatedNodeName")
    if request.old["spec"].get("nodeName") and request.obj["status"].get("nominatedNodeName", before) != before:
        yield forbidden("status.nominatedNodeName", "cannot be set for a pod that is bound to a node")


def _check_resize(request: AdmissionRequest) -> None:
    """Reject a resize beyond the node's size. Without the setting, the node reports it as infeasible."""
    if request.subresource != "resize" or request.obj is None or request.old is None:
        return
    spec = request.obj["spec"]
    node = request.reader.get("nodes", "", spec.get("nodeName", ""))
    if node is None or spec == request.old["spec"]:
        return
    allocatable = (node.get("status") or {}).get("allocatable") or {}
    requests = pod_requests(spec)
    for name in ("cpu", "memory"):
        available = resource_amount(name, allocatable.get(name, "0"))
        if requests.get(name, 0) > available:
            # Autoscalers recognize this error by its cause.
            details = ErrorDetails(kind="pods", name=request.name, causes=(FieldError("", "", "NodeCapacity"),))
            raise ForbiddenError(
                f'pods "{request.name}" is forbidden: node didn\'t have enough allocatable resources: '
                f"{name}, requested: {requests[name]}, allocatable: {available} ({SETTING})",
                details=details,
            )
