"""Admission for queued work. The scheduler checks the grant again, since a Queue may be created or changed later."""

import math
from typing import Any

from windlass import Obj, ObjView
from windlass.errors import ForbiddenError
from windlass.objects import annotations_of, is_extended
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import Attributes
from windlass_kinds.objects.pods import pod_requests
from windlass_kinds.objects.workloads import ADMITTED_PODS, AWAITS_ADMISSION
from windlass_queues.amounts import parse_amounts, thousandths
from windlass_queues.jobs import is_admitted
from windlass_queues.names import GANG, LABEL, QUEUES, RESTART, default_queue, is_gang, is_granted, queue_name

TEMPLATED = ("deployments.apps", "statefulsets.apps", "daemonsets.apps", "replicasets.apps")


class QueueAdmission:
    """Denies Queues that are not granted, and changes that would let work bypass its turn."""

    name = "QueueAdmission"
    keeps_schema = True
    admits = ("jobs.batch", *TEMPLATED)
    validates = ("jobs.batch", "cronjobs.batch", "pods", "pods/resize", QUEUES.qualified, *TEMPLATED)

    def admit(self, request: AdmissionRequest) -> None:
        """Hold back a queued Job's pods and its deadline. Give another workload's label to its pods."""
        if request.obj is None:
            return
        if request.kind == "Job":
            _admit_job(request, request.obj)
        else:
            _copy_label_to_template(request, request.obj)

    def validate(self, request: AdmissionRequest) -> None:
        """Check a Job, a pod, a template of either, or a Queue."""
        obj = request.obj
        old = request.old
        if obj is None:
            return
        if request.kind == "Pod":
            _check_pod(request, obj)
        elif request.kind == "Job":
            _check_job(request, obj)
        elif request.kind == "Queue":
            _check_default(request, obj)
        else:
            field = "jobTemplate" if request.kind == "CronJob" else "template"
            if old is None or _queue_of(_part(old, field)) != _queue_of(_part(obj, field)):
                _check_template(request, _part(obj, field), field)


def _part(obj: ObjView, field: str) -> Any:
    """Return a field of a spec. Admission runs before validation, so either may be missing."""
    return (obj.get("spec") or {}).get(field) or {}


def _queue_of(template: ObjView) -> str | None:
    return queue_name(template) if "metadata" in template else None


def _default_of(request: AdmissionRequest) -> str | None:
    return default_queue(request.reader.list(QUEUES.qualified), request.namespace)


def denial(request: AdmissionRequest, problem: str) -> ForbiddenError:
    """Return the error that denies a request."""
    resource = f"{request.resource}.{request.group}".removesuffix(".")
    return ForbiddenError(f'{resource} "{request.name}" is forbidden: {problem}')


def _set_label(obj: Obj, name: str) -> None:
    metadata = obj.setdefault("metadata", {})
    metadata["labels"] = {**(metadata.get("labels") or {}), LABEL: name}


def _implied_queue(request: AdmissionRequest, job: ObjView) -> str | None:
    """Return the Queue of a Job that is written without the label."""
    if request.old is None:
        return _queue_of(_part(job, "template")) or _default_of(request)
    # Replacing a Job with its original manifest must not fail because admission once added the label.
    stored = queue_name(request.old)
    return stored if stored is not None and stored == _default_of(request) else None


def _admit_job(request: AdmissionRequest, job: Obj) -> None:
    old = request.old
    name = queue_name(job)
    if name is None:
        name = _implied_queue(request, job)
        if not name:
            return
        _set_label(job, name)
    annotations = {**annotations_of(job), AWAITS_ADMISSION: "true"}
    if old is None:
        annotations[ADMITTED_PODS] = "0"
    elif ADMITTED_PODS in annotations_of(old):
        annotations.setdefault(ADMITTED_PODS, annotations_of(old)[ADMITTED_PODS])
    job["metadata"]["annotations"] = annotations
    # With the label, its pods still count if the Job is deleted without them. A stored template cannot change.
    template = _part(job, "template")
    if template and (old is None or _queue_of(_part(old, "template")) == name):
        _set_label(template, name)


def _copy_label_to_template(request: AdmissionRequest, workload: Obj) -> None:
    name = queue_name(workload)
    before = request.old and queue_name(request.old)
    template = _part(workload, "template")
    if name is not None and template:
        _set_label(template, name)
    elif before and _queue_of(template) == before:
        del template["metadata"]["labels"][LABEL]


def _check_grant(request: AdmissionRequest, name: str) -> None:
    queue = request.reader.get(QUEUES.qualified, "", name)
    if queue is None:
        request.warnings.append(f'Queue "{name}" does not exist, so the {request.kind} waits until it is created')
    elif not is_granted(queue, request.namespace):
        fix = "an administrator can add it to the Queue's spec.namespaces"
        raise denial(request, f'Queue "{name}" is not granted to namespace {request.namespace}; {fix}')


def _check_template(request: AdmissionRequest, template: ObjView, field: str) -> None:
    if request.kind == "StatefulSet" and request.old and _queue_of(_part(request.old, field)):
        request.warnings.append("pods that wait stay in their former Queue, and hold up the rollout; delete them")
    name = _queue_of(template)
    if name is not None:
        _check_grant(request, name)
        if request.kind == "CronJob":
            _warn_of_implied_sweep(request, template)
    elif _queue_of(request.obj or {}) is not None:
        request.warnings.append(f"the label {LABEL} has no effect here; set it in spec.{field}.metadata.labels")


def _check_label_stays(request: AdmissionRequest, obj: ObjView, old: ObjView) -> None:
    if queue_name(obj) != queue_name(old):
        raise denial(request, f"the label {LABEL} cannot be added, changed or removed; create the {request.kind} again")


def _check_job(request: AdmissionRequest, job: ObjView) -> None:
    name = queue_name(job)
    old = request.old
    annotations = annotations_of(job)
    if old is not None:
        _check_label_stays(request, job, old)
    if name is None:
        return
    pod = _part(job, "template")
    for key in (GANG, RESTART):
        if annotations.get(key, "true") not in ("true", "false"):
            raise denial(request, f'the annotation {key} must be "true" or "false"')
    if annotations.get(RESTART) == "true" and (_part(pod, "restartPolicy") != "Never" or not is_gang(job)):
        raise denial(request, f"{RESTART} needs a gang with the restartPolicy Never")
    if old is None and _part(pod, "nodeName"):
        raise denial(request, "pods with a nodeName cannot wait in a Queue; use a nodeSelector")
    if old is None:
        _check_grant(request, name)
        _warn_of_implied_sweep(request, job)
    elif is_admitted(old):
        _check_started(request, job, old, name)


def _warn_of_implied_sweep(request: AdmissionRequest, job: ObjView) -> None:
    """Name the annotation if parallel pods start one by one without it."""
    spec = job.get("spec") or {}
    parallelism = spec.get("parallelism") or 1
    if min(parallelism, spec.get("completions") or parallelism) <= 1 or GANG in annotations_of(job) or is_gang(job):
        return
    cause = "more completions than parallelism" if spec.get("backoffLimitPerIndex") is None else "backoffLimitPerIndex"
    request.warnings.append(
        f'the pods of a Job with {cause} start one by one; to start them together, annotate the Job with {GANG}: "true"'
    )


def _check_started(request: AdmissionRequest, job: ObjView, old: ObjView, name: str) -> None:
    """Deny changes with which a running Job would take capacity or time that is reserved for others."""

    def has_grown(field: str) -> bool:
        return bool((job.get("spec") or {}).get(field, math.inf) > old["spec"].get(field, math.inf))

    if has_grown("parallelism") and is_gang(job) and is_gang(old):
        raise denial(request, "spec.parallelism cannot be raised after the Queue has started the Job")
    if is_gang(job) and not is_gang(old) and annotations_of(job).get(GANG) == "true":
        raise denial(request, "a sweep cannot become a gang after the Queue has started it")
    if has_grown("activeDeadlineSeconds") and request.authorize is not None:
        edit = Attributes(request.user, "update", QUEUES.group, QUEUES.version, QUEUES.plural, name=name)
        if not request.authorize(edit).allowed:
            fix = f'a user who may update Queue "{name}" can do it'
            raise denial(
                request, f"spec.activeDeadlineSeconds cannot be raised after the Queue has started the Job; {fix}"
            )


def _check_pod(request: AdmissionRequest, pod: ObjView) -> None:
    """Check the label, and the two ways to get capacity without the scheduler: a `nodeName` and a resize."""
    old = request.old
    spec = pod.get("spec") or {}
    name = queue_name(pod)
    if old is not None and not request.subresource:
        _check_label_stays(request, pod, old)
        return
    if old is None and name is not None:
        _check_grant(request, name)
    if not spec.get("nodeName"):
        return
    name = name or _default_of(request)
    if name:
        _check_bound_pod(request, spec, name)


def _check_bound_pod(request: AdmissionRequest, spec: ObjView, name: str) -> None:
    """Apply the limit of the Queue `name` to what a pod gains without waiting in it."""
    old = request.old
    queue = request.reader.get(QUEUES.qualified, "", name) or {"spec": {}}
    limit = parse_amounts(queue["spec"].get("limit"))
    used = parse_amounts((queue.get("status") or {}).get("used"))
    before = pod_requests(old["spec"]) if old else {}
    added = {key: thousandths(key, amount - before.get(key, 0)) for key, amount in pod_requests(spec).items()}
    if old is None and (spec.get("resourceClaims") or any(is_extended(key) and added[key] for key in added)):
        raise denial(request, f'a pod with a nodeName cannot wait for devices in Queue "{name}"; use a nodeSelector')
    for key, amount in added.items():
        if amount > 0 and key in limit and used.get(key, 0) + amount > limit[key]:
            raise denial(
                request, f'it would exceed the limit of Queue "{name}" for {key}; request less, or try again later'
            )


def _check_default(request: AdmissionRequest, queue: ObjView) -> None:
    if not _part(queue, "namespaceDefault"):
        return
    for other in request.reader.list(QUEUES.qualified):
        shared = set(_part(queue, "namespaces")).intersection(other["spec"]["namespaces"])
        if shared and other["spec"].get("namespaceDefault") and other["metadata"]["name"] != request.name:
            problem = f'Queue "{other["metadata"]["name"]}" is already the default for {min(shared)}'
            raise denial(request, f"{problem}; unset spec.namespaceDefault on one of them")
