"""Admission for ResourceClaims: administrative access to devices is limited to namespaces that are labelled for it."""

from collections.abc import Iterator
from typing import Any

from windlass import AdmissionRequest, ObjView
from windlass.errors import ErrorDetails, FieldError, InvalidError
from windlass.objects import labels_of
from windlass_admission.phases import Validating

GROUP = "resource.k8s.io"
LABEL = "resource.kubernetes.io/admin-access"
NOT_LABELLED = f"Forbidden: admin access to devices requires the `{LABEL}: true` label on the containing namespace"


class ResourceClaimAdminAccess(Validating):
    """Rejects `adminAccess` in a new claim, template or allocation, unless the namespace has the label."""

    name = "ResourceClaimAdminAccess"
    validates = (f"resourceclaims.{GROUP}", f"resourceclaims.{GROUP}/status", f"resourceclaimtemplates.{GROUP}")

    def validate(self, request: AdmissionRequest) -> None:
        """Raise InvalidError, as Kubernetes' validation does."""
        if request.obj is None or request.group != GROUP:
            return
        added = sorted(set(_admin_paths(request.obj)) - set(_admin_paths(request.old or {})))
        namespace = request.reader.get("namespaces", "", request.namespace) if added else None
        if namespace is not None and labels_of(namespace).get(LABEL) != "true":
            details = ErrorDetails(
                GROUP, request.kind, request.name, causes=(FieldError(added[0], NOT_LABELLED, "FieldValueForbidden"),)
            )
            text = f'{request.kind}.{GROUP} "{request.name}" is invalid: {added[0]}: {NOT_LABELLED}'
            raise InvalidError(text, details=details)


def _admin_paths(obj: ObjView) -> Iterator[str]:
    """Yield the path of each `adminAccess` that is true, in a claim or a template."""
    for path in ("spec.devices.requests", "spec.spec.devices.requests"):
        for index, request in enumerate(_at(obj, path) or ()):
            if _at(request, "exactly.adminAccess"):
                yield f"{path}[{index}].exactly.adminAccess"
    path = "status.allocation.devices.results"
    yield from (
        f"{path}[{index}].adminAccess" for index, item in enumerate(_at(obj, path) or ()) if _at(item, "adminAccess")
    )


def _at(value: Any, path: str) -> Any:
    for field in path.split("."):
        value = value.get(field) if isinstance(value, dict) else None
    return value
