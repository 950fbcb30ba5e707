"""Admission for queued Jobs. The scheduler checks the grant again, since a Queue may be created or changed later."""

import math
from typing import Any

from windlass import ObjView
from windlass.errors import ForbiddenError
from windlass.objects import annotations_of
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass_kinds.objects.workloads import AWAITS_ADMISSION
from windlass_queues.gangs import admission_of
from windlass_queues.names import LABEL, QUEUES, is_granted, queue_name


class QueueAdmission:
    """Denies Queues that are not granted, and changes that would let a Job bypass its turn."""

    name = "QueueAdmission"
    keeps_schema = True
    only_listed = True
    admits = ("jobs.batch",)
    validates = ("jobs.batch", "cronjobs.batch")

    def admit(self, request: AdmissionRequest) -> None:
        """Keep a queued Job's deadline from counting while it waits."""
        if request.obj is not None and queue_name(request.obj) is not None:
            request.obj["metadata"]["annotations"] = {**annotations_of(request.obj), AWAITS_ADMISSION: "true"}

    def validate(self, request: AdmissionRequest) -> None:
        """Check a Job, or the template of a CronJob."""
        if request.obj is None:
            return
        if request.kind == "CronJob":
            template = _part(request.obj, "jobTemplate")
            before = request.old and _part(request.old, "jobTemplate")
            if before is None or _queue_of(before) != _queue_of(template):
                _check_new(request, template, "spec.jobTemplate.metadata.labels")
        elif request.old is None:
            _check_new(request, request.obj, "metadata.labels")
        else:
            _check_update(request, request.obj, request.old)


def _part(obj: ObjView, field: str) -> Any:
    """Return a field of a spec. Admission runs before validation, so either may be missing."""
    return (obj.get("spec") or {}).get(field) or {}


def _queue_of(template: ObjView) -> str | None:
    return queue_name(template) if "metadata" in template else None


def _deny(request: AdmissionRequest, problem: str) -> ForbiddenError:
    return ForbiddenError(f'{request.resource}.batch "{request.name}" is forbidden: {problem}')


def _check_new(request: AdmissionRequest, job: ObjView, labels_path: str) -> None:
    name, pod = _queue_of(job), _part(job, "template")
    if name is None:
        if _queue_of(pod) is not None or _queue_of(request.obj or {}) is not None:
            request.warnings.append(f"the label {LABEL} has no effect here; set it in {labels_path}")
        return
    if _part(pod, "nodeName"):
        raise _deny(request, "pods with a nodeName cannot wait in a Queue; use a nodeSelector")
    queue = request.reader.get(QUEUES.qualified, "", name)
    if queue is None:
        request.warnings.append(f'Queue "{name}" does not exist, so the Job waits until it is created')
    elif not is_granted(queue, request.namespace):
        fix = "an administrator can add it to the Queue's spec.namespaces"
        raise _deny(request, f'Queue "{name}" is not granted to namespace {request.namespace}; {fix}')


def _check_update(request: AdmissionRequest, job: ObjView, old: ObjView) -> None:
    if queue_name(job) != queue_name(old):
        raise _deny(request, f"the label {LABEL} cannot be added, changed or removed; create the Job again")
    if queue_name(job) is None or admission_of(old).get("status") != "True":
        return
    for field in ("parallelism", "activeDeadlineSeconds"):
        if (job.get("spec") or {}).get(field, math.inf) > old["spec"].get(field, math.inf):
            raise _deny(request, f"spec.{field} cannot be raised after the Queue has started the Job")
