"""Separate permissions for the scheduler's and the drivers' parts of a claim's status."""

from windlass import AdmissionRequest, ObjView
from windlass.errors import ErrorDetails, FieldError, InvalidError
from windlass.plugin.interfaces.authn import Attributes
from windlass_devices.claims.references import allocation_of, consumers_of, device_key, only_node, results_of

GROUP = "resource.k8s.io"
VERBS = ("update", "patch")
"""Admission cannot distinguish them, so a permission for either suffices."""
POD_NAME = "authentication.kubernetes.io/pod-name"


class StatusAuthorization:
    """An admission plugin that requires the permissions `resourceclaims/binding` and `resourceclaims/driver`."""

    name = "WindlassClaimStatusAuthorization"
    keeps_schema = True
    admits = ()
    validates = (f"resourceclaims.{GROUP}/status",)

    def admit(self, request: AdmissionRequest) -> None:
        """Do nothing: this plugin only validates."""

    def validate(self, request: AdmissionRequest) -> None:
        """Raise InvalidError, as Kubernetes does."""
        new = request.obj
        old = request.old
        if new is None or old is None:
            return
        attributes = Attributes(request.user, "", GROUP, request.version, "resourceclaims")
        if allocation_of(new) != allocation_of(old) or consumers_of(new) != consumers_of(old):
            _require(request, "status.allocation", attributes._replace(subresource="binding"), list(VERBS))
        for driver in _changed_drivers(new, old):
            scopes = ("associated-node", "arbitrary-node") if _is_on_node(request, new) else ("arbitrary-node",)
            of_driver = attributes._replace(subresource="driver", namespace=request.namespace, name=driver)
            _require(request, "status.devices", of_driver, [f"{scope}:{verb}" for scope in scopes for verb in VERBS])


def _changed_drivers(new: ObjView, old: ObjView) -> list[str]:
    """Return the drivers whose reports differ. Those about deallocated devices are dropped without permission."""
    before = old.get("status", {}).get("devices", ())
    after = new.get("status", {}).get("devices", ())
    allocated = set(map(device_key, results_of(allocation_of(new))))
    changed = [report for report in (*before, *after) if (report in before) != (report in after)]
    return sorted({report["driver"] for report in changed if device_key(report) in allocated})


def _is_on_node(request: AdmissionRequest, claim: ObjView) -> bool:
    """Return whether the token of a request belongs to a pod on the only node that can use a claim."""
    match request.user.name.split(":"), request.user.extra.get(POD_NAME):
        case ["system", "serviceaccount", namespace, _], [pod_name]:
            pod = request.reader.get("pods", namespace, pod_name)
        case _:
            return False
    if pod is None:
        return False
    expected = {"nodeSelectorTerms": [only_node(pod["spec"].get("nodeName", ""))]}
    return (allocation_of(claim) or {}).get("nodeSelector") == expected


def _require(request: AdmissionRequest, path: str, attributes: Attributes, verbs: list[str]) -> None:
    if request.authorize is None or any(request.authorize(attributes._replace(verb=verb)).allowed for verb in verbs):
        return
    scope = f"for the name {attributes.name}" if attributes.name else "in all namespaces"
    problem = f'Forbidden: user "{request.user.name}" needs the verb {verbs[0]} '
    problem += f"on resourceclaims/{attributes.subresource} {scope}"
    details = ErrorDetails(
        GROUP, request.kind, request.name, causes=(FieldError(path, problem, "FieldValueForbidden"),)
    )
    raise InvalidError(f'{request.kind}.{GROUP} "{request.name}" is invalid: {path}: {problem}', details=details)
