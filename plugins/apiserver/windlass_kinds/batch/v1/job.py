"""Jobs.

Unlike in Kubernetes, the creator of a Job owns its generated selector, so the first server-side apply after a
client-side one returns a warning.
"""

from datetime import datetime

from windlass.apimachinery.durations import human
from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import validate_dns1123_label
from windlass.apimachinery.schema import Int, ListOf, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import Column
from windlass.apimachinery.selectors import from_label_selector
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, StatusCondition
from windlass.apis.resources import JOBS
from windlass.apis.rollout_gates import ADMITTED, AWAITS_ADMISSION, deadline_start
from windlass.clock import parse_rfc3339
from windlass.errors import FieldError
from windlass_kinds.batch.v1.job_spec import JobSpec
from windlass_kinds.batch.v1.job_validation import (
    default_job_spec,
    is_indexed,
    validate_job_spec,
    validate_job_update,
    validate_selector,
)
from windlass_kinds.batch.v1.status_validation import validate_job_status, validate_job_status_update
from windlass_kinds.core.v1.pods.workload import (
    TEMPLATE_COLUMNS,
    WorkloadStrategy,
    unchecked_template_metadata,
    value_at,
)

UID_LABELS = ("batch.kubernetes.io/controller-uid", "controller-uid")
NAME_LABELS = ("batch.kubernetes.io/job-name", "job-name")


class JobCondition(StatusCondition):
    """A status condition of a Job."""

    last_probe_time = Time("Time of the last probe of this condition.")
    type = Str("Condition type, such as Complete, Failed or Suspended.", required=True, allow_empty=True)


class UncountedTerminatedPods(ObjectSchema):
    """UIDs of terminated pods that the Job's counters do not include yet."""

    failed = ListOf("UIDs of failed pods.", Str("Uid of a pod."), list_type="set")
    succeeded = ListOf("UIDs of succeeded pods.", Str("Uid of a pod."), list_type="set")


class JobStatus(ObjectSchema):
    """Observed state of a Job."""

    active = Int("Number of pending and running pods.")
    completed_indexes = Str("Indexes that have succeeded, such as `1,3-5`.")
    completion_time = Time("Time when the Job completed successfully.")
    conditions = ListOf(
        "Status conditions.", JobCondition, patch_strategy="merge", patch_merge_key="type", list_type="atomic"
    )
    failed = Int("Number of failed pods.")
    failed_indexes = Str("Indexes that have exceeded `backoffLimitPerIndex`.")
    ready = Int("Number of ready pods.")
    start_time = Time("Time when the controller started or resumed the Job.")
    succeeded = Int("Number of succeeded pods.")
    terminating = Int("Number of terminating pods.")
    uncounted_terminated_pods = Nested(
        "Terminated pods that `succeeded` and `failed` do not include yet.", UncountedTerminatedPods
    )


class Job(ApiObject):
    """Runs pods until a given number of them have completed successfully."""

    spec = Nested("Desired state of the Job.", JobSpec)
    status = Nested("Observed state of the Job.", JobStatus)


def _completions(obj: Obj, _now: datetime) -> str:
    spec = obj.get("spec") or {}
    succeeded = (obj.get("status") or {}).get("succeeded") or 0
    if spec.get("completions") is not None:
        return f"{succeeded}/{spec['completions']}"
    parallelism = spec.get("parallelism") or 0
    return f"{succeeded}/1 of {parallelism}" if parallelism > 1 else f"{succeeded}/1"


def _status(obj: Obj, _now: datetime) -> str:
    true = {c["type"] for c in (obj.get("status") or {}).get("conditions") or () if c.get("status") == "True"}
    if obj["metadata"].get("deletionTimestamp"):
        return "Terminating"
    return next(
        (kind for kind in ("Complete", "Failed", "Suspended", "FailureTarget", "SuccessCriteriaMet") if kind in true),
        "Queued" if AWAITS_ADMISSION in annotations_of(obj) and ADMITTED not in true else "Running",
    )


def _duration(obj: Obj, now: datetime) -> str:
    status = obj.get("status") or {}
    if not status.get("startTime"):
        return ""
    start = deadline_start(obj, status["startTime"])
    if not start:
        return ""
    end = parse_rfc3339(status["completionTime"]) if status.get("completionTime") else now
    return human((end - parse_rfc3339(start)).total_seconds())


def _generated_labels(job: Obj) -> dict[str, str]:
    metadata = job["metadata"]
    return dict.fromkeys(UID_LABELS, metadata.get("uid", "")) | dict.fromkeys(NAME_LABELS, metadata.get("name", ""))


def _validate_generated(job: Obj) -> list[FieldError]:
    generated = _generated_labels(job)
    labels = value_at(job, "spec.template.metadata.labels")
    found = [
        invalid(f"spec.template.metadata.labels[{key}]", labels.get(key), f"must be '{value}'; leave it out instead")
        for key, value in generated.items()
        if labels.get(key) != value
    ]
    selector = value_at(job, "spec.selector")
    if not from_label_selector(selector).matches(generated):
        found.append(invalid("spec.selector", selector, "`selector` not auto-generated; set `manualSelector`"))
    return found


class JobStrategy(WorkloadStrategy):
    """Behaviour of Jobs."""

    default_propagation_warning = (
        "the Job's pods are not deleted by default: set propagationPolicy to Background to delete them, or to Orphan "
        "to keep them without this warning"
    )
    orphans_dependents_by_default = True
    unchecked_paths = (
        *unchecked_template_metadata("spec.template"),
        "status.conditions.status",
        "status.conditions.type",
    )
    columns = (
        Column("Status", _status, description="Status of the Job."),
        Column("Completions", _completions, description="Successful and required completions."),
        Column("Duration", _duration, description="Run time of the Job."),
        AGE,
        *TEMPLATE_COLUMNS,
    )

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the status, and generate a selector that is unique to this Job."""
        obj["status"] = {}
        spec = obj.get("spec") or {}
        if not spec or spec.get("manualSelector"):
            return
        template = spec.setdefault("template", {})
        metadata = template.setdefault("metadata", {})
        metadata["labels"] = _generated_labels(obj) | (metadata.get("labels") or {})
        selector = spec.setdefault("selector", {})
        selector.setdefault("matchLabels", {}).setdefault(UID_LABELS[0], obj["metadata"]["uid"])

    def default(self, obj: Obj) -> None:
        """Set the defaults of the spec. A Job without labels gets those of its template."""
        super().default(obj)
        default_job_spec(value_at(obj, "spec"))
        if not obj["metadata"].get("labels"):
            labels = value_at(obj, "spec.template.metadata.labels")
            if labels:
                obj["metadata"]["labels"] = dict(labels)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the whole spec."""
        spec = obj.get("spec") or {}
        return validate_job_spec(spec, "spec") + validate_selector(spec, "spec")

    def validate_create(self, obj: Obj) -> list[FieldError]:
        """Check the generated labels and selector, and that the name is short enough for indexed host names."""
        spec = value_at(obj, "spec")
        name = obj["metadata"].get("name", "")
        found = [] if spec.get("manualSelector") else _validate_generated(obj)
        hostname = f"{name}-{spec.get('completions', 0) - 1}"
        if is_indexed(spec) and spec.get("completions") and validate_dns1123_label(hostname):
            found.append(invalid("metadata.name", name, f"would give a pod the host name {hostname}, not a DNS label"))
        return found

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check that the status is consistent."""
        return list(validate_job_status(obj))

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to immutable fields."""
        return [*validate_job_update(new, old), *validate_job_status_update(new, old)]

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by number of successes."""
        return {"status.successful": str((obj.get("status") or {}).get("succeeded") or 0)}


KINDS = (builtin_kind(JOBS, Job, JobStrategy(), categories=("all",), subresources=("status",)),)
