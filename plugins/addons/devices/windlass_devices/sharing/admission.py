"""Rejects shares that would be ignored, and changes to a share or a device that the scheduler has accounted for."""

from windlass import AdmissionRequest, ObjView
from windlass.errors import ErrorDetails, FieldError, InvalidError
from windlass.objects import annotations_of
from windlass_kinds.objects.devices import NUMBER_ANNOTATION, SHARE_ANNOTATION, device_share
from windlass_kinds.objects.pods import pod_requests


class DeviceShares:
    """An admission plugin for pods."""

    name = "DeviceShares"
    keeps_schema = True
    admits = ()
    validates = ("pods",)

    def admit(self, request: AdmissionRequest) -> None:
        """Do nothing: this plugin only validates."""

    def validate(self, request: AdmissionRequest) -> None:
        """Raise InvalidError."""
        pod = request.obj
        old = request.old
        if pod is None or (request.group, request.resource, request.subresource) != ("", "pods", ""):
            return
        if old is None:
            problem = _share_problem(pod) if SHARE_ANNOTATION in annotations_of(pod) else ""
            if problem:
                raise _invalid(pod, SHARE_ANNOTATION, problem)
            return
        for key in (SHARE_ANNOTATION, NUMBER_ANNOTATION):
            if annotations_of(pod).get(key) != annotations_of(old).get(key):
                raise _invalid(pod, key, "it cannot be changed; replace the pod")


def _share_problem(pod: ObjView) -> str:
    share = device_share(pod)
    if share is None:
        return "write a resource and thousandths from 1 to 999, such as nvidia.com/gpu=500"
    count = pod_requests(pod["spec"]).get(share.resource, 0)
    if count != 1:
        fix = f"set `{share.resource}: 1` in one container's limits"
        return f"a share is a part of one device, but the pod requests {count}; {fix}"
    return ""


def _invalid(pod: ObjView, key: str, problem: str) -> InvalidError:
    name = pod["metadata"].get("name", "")
    path = f"metadata.annotations[{key}]"
    details = ErrorDetails(
        "", "Pod", name, causes=(FieldError(path, f"Invalid value: {problem}", "FieldValueInvalid"),)
    )
    return InvalidError(f'Pod "{name}" is invalid: {path}: Invalid value: {problem}', details=details)
