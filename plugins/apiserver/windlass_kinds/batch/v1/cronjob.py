"""CronJobs."""

from datetime import datetime
from typing import Any

from windlass.apimachinery.field_errors import invalid, not_supported, required
from windlass.apimachinery.meta import spec_of
from windlass.apimachinery.names import max_length_message
from windlass.apimachinery.schema import Bool, Int, ListOf, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import Column
from windlass.apimachinery.selectors import describe_label_selector
from windlass.apimachinery.table import AGE, since
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.core.v1.references import ObjectReference
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import CRONJOBS
from windlass.errors import FieldError
from windlass.objects.schedules import Schedule, ScheduleError, check_syntax, time_zone
from windlass_kinds.apps.v1.workload import NONE
from windlass_kinds.batch.v1.job_spec import JobTemplateSpec
from windlass_kinds.batch.v1.job_validation import validate_job_spec
from windlass_kinds.core.v1.pods.workload import (
    WorkloadStrategy,
    container_columns,
    unchecked_template_metadata,
    value_at,
)

MAX_NAME = 52
"""A Job's name is the CronJob's with a suffix of 11 characters, and must fit into a label value of 63."""
FORMER_DEFAULTS = frozenset({"backoffLimit", "completionMode", "parallelism", "podReplacementPolicy", "suspend"})
"""A template with all of these was stored by a release that gave it the defaults of a Job."""


class CronJobSpec(ObjectSchema):
    """Desired state of a CronJob."""

    concurrency_policy = Str(
        "What to do if the previous Job is still running: Allow both, Forbid the new one, or Replace the old one.",
        default="Allow",
        enum=("Allow", "Forbid", "Replace"),
    )
    failed_jobs_history_limit = Int("Number of failed Jobs to keep.", default=1, minimum=0)
    job_template = Nested("Template for the Jobs.", JobTemplateSpec, required=True)
    schedule = Str(
        "Cron expression (minute, hour, day of month, month, day of week), such as `0 3 * * *`.", required=True
    )
    starting_deadline_seconds = Int(
        "Seconds after its scheduled time within which a Job can still start. Later runs are skipped.",
        bits=64,
        minimum=0,
    )
    successful_jobs_history_limit = Int("Number of successful Jobs to keep.", default=3, minimum=0)
    suspend = Bool("Whether to stop creating Jobs. Running Jobs are not affected.", default=False)
    time_zone = Str("Time zone of the schedule, such as `Europe/Berlin`. Defaults to UTC.")


class CronJobStatus(ObjectSchema):
    """Observed state of a CronJob."""

    active = ListOf("Jobs that are currently running.", ObjectReference, list_type="atomic")
    last_schedule_time = Time("Scheduled time of the most recently created Job.")
    last_successful_time = Time("Time when a Job last completed successfully.")


class CronJob(ApiObject):
    """Creates Jobs on a cron schedule."""

    spec = Nested("Desired state of the CronJob.", CronJobSpec, required=True)
    status = Nested("Observed state of the CronJob.", CronJobStatus)


def _last(obj: Obj, now: datetime) -> str:
    moment = (obj.get("status") or {}).get("lastScheduleTime")
    return since(moment, now) if moment else NONE


class CronJobStrategy(WorkloadStrategy):
    """Behaviour of CronJobs."""

    template_path = "spec.jobTemplate.spec.template"
    unchecked_paths = ("spec.jobTemplate.metadata", *unchecked_template_metadata(template_path))
    columns = (
        Column("Schedule", lambda obj, _now: spec_of(obj).get("schedule", ""), description="When."),
        Column(
            "Timezone", lambda obj, _now: spec_of(obj).get("timeZone") or NONE, description="Time zone of the schedule."
        ),
        Column(
            "Suspend",
            lambda obj, _now: str(bool(spec_of(obj).get("suspend"))),
            type="boolean",
            description="Whether the CronJob is suspended.",
        ),
        Column(
            "Active",
            lambda obj, _now: len((obj.get("status") or {}).get("active") or ()),
            type="integer",
            description="Number of running Jobs.",
        ),
        Column("Last Schedule", _last, description="Time since a Job was last scheduled."),
        AGE,
        *container_columns(template_path),
        Column(
            "Selector",
            lambda obj, _now: describe_label_selector(value_at(obj, "spec.jobTemplate.spec.selector")),
            priority=1,
            description="Label selector of the Jobs' pods.",
        ),
    )

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the status."""
        obj["status"] = {}

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep the status. Drop a stored default that conflicts with a new `podFailurePolicy`."""
        super().prepare_for_update(new, old)
        after, before = (value_at(obj, "spec.jobTemplate.spec") for obj in (new, old))
        is_default = after.get("podReplacementPolicy") == before.get("podReplacementPolicy") == "TerminatingOrFailed"
        if is_default and "podFailurePolicy" in after and before.keys() >= FORMER_DEFAULTS:
            del after["podReplacementPolicy"]

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the schedule, the time zone, the name and the Job template."""
        spec = spec_of(obj)
        name = obj["metadata"].get("name") or ""
        found: list[FieldError] = []
        if len(name) > MAX_NAME:
            found.append(invalid("metadata.name", name, max_length_message(MAX_NAME)))
        job = (spec.get("jobTemplate") or {}).get("spec") or {}
        if job.get("selector") is not None:
            found.append(
                invalid("spec.jobTemplate.spec.selector", job["selector"], "`selector` will be auto-generated")
            )
        if job.get("manualSelector"):
            found.append(not_supported("spec.jobTemplate.spec.manualSelector", True, ("false",)))
        return found + _validate_schedule(spec) + validate_job_spec(job, "spec.jobTemplate.spec")

    def warnings(self, obj: Obj) -> list[str]:
        """Return the warnings of the Jobs' pods, and one for a schedule that is never due."""
        try:
            Schedule(spec_of(obj).get("schedule") or "")
        except ScheduleError as error:
            return [*super().warnings(obj), f"spec.schedule: {error}"]
        return super().warnings(obj)


def _validate_schedule(spec: Obj) -> list[FieldError]:
    text: str = spec.get("schedule") or ""
    zone: Any = spec.get("timeZone")
    found: list[FieldError] = []
    if not text:
        return [required("spec.schedule")]
    if "TZ" in text:
        found.append(invalid("spec.schedule", text, "cannot use TZ or CRON_TZ in schedule, use timeZone field instead"))
    else:
        try:
            check_syntax(text)
        except ScheduleError as error:
            found.append(invalid("spec.schedule", text, str(error)))
    if zone is not None:
        try:
            time_zone(zone)
        except ScheduleError as error:
            found.append(invalid("spec.timeZone", zone, str(error)))
    return found


KINDS = (
    builtin_kind(
        CRONJOBS, CronJob, CronJobStrategy(), short_names=("cj",), categories=("all",), subresources=("status",)
    ),
)
