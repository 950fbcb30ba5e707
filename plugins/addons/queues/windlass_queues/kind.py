"""The kind Queue."""

from collections.abc import Sequence

from windlass import Obj
from windlass.kinds import (
    AGE,
    ApiObject,
    Bool,
    Column,
    FieldError,
    Float,
    Int,
    KindDefinition,
    ListOf,
    MapOf,
    Nested,
    ObjectSchema,
    Quantity,
    Str,
    Strategy,
    Time,
    invalid,
)
from windlass.objects import compare_quantities, validate_qualified_name
from windlass_queues.names import LOWER_PRIORITY, PROMOTE_AFTER_SECONDS, QUEUES

STANDARD_RESOURCES = ("cpu", "memory", "ephemeral-storage")
MAX_NAMESPACES = 1000
MAX_NAME_LENGTH = 63
NEXT_JOBS = slice(3)
LATER_JOBS = slice(3, 20)


class QueueSpec(ObjectSchema):
    """Who may use a Queue, and how much."""

    namespaces = ListOf(
        "The namespaces whose Jobs and pods may use the Queue, or `*` for all.",
        Str(""),
        required=True,
        min_items=1,
        max_items=MAX_NAMESPACES,
    )
    namespace_default = Bool("Whether the Jobs and pods of these namespaces use the Queue without a label.")
    guaranteed = MapOf("Resources that the Queue takes back from other Queues by preemption.", Quantity(""))
    limit = MapOf("The most that its running pods may request. Other resources are unlimited.", Quantity(""))
    weight = Int("Its share of the capacity that is lent, relative to other Queues.", default=1, minimum=1)
    promote_after_seconds = Int(
        "How long a Job may be the Queue's oldest before it goes ahead of higher priorities and fair shares.",
        default=PROMOTE_AFTER_SECONDS,
        minimum=1,
    )
    preempt_within_queue = Str(
        "With `LowerPriority`, work that does not fit preempts the Queue's own work of a lower priority.",
        enum=("Never", LOWER_PRIORITY),
    )
    ready_timeout_seconds = Int(
        "How long a Job's pod may be unready on its node before the Job gives its nodes back and waits again.",
        minimum=1,
    )


class WaitingJob(ObjectSchema):
    """A Job or a pod that waits."""

    job = Str("Its namespace and name.", required=True)
    kind = Str("`Pod` for a pod that is queued by itself.")
    place = Int("Its place in the Queue, from 1. A Job that cannot start has none.")
    reason = Str("What it waits for, in CamelCase.")
    message = Str("What it waits for.")


class OldestJob(ObjectSchema):
    """The waiting Job that is promoted next."""

    uid = Str("UID of the Job.", required=True)
    since = Time("When it became the oldest.", required=True)


class QueueStatus(ObjectSchema):
    """A Queue's use and its waiting Jobs."""

    used = MapOf("What its pods on nodes request.", Quantity(""))
    recent_use = MapOf("Moving average of `used` at `updateTime`, with a half-life of one day.", Float(""))
    update_time = Time("When the status was written.")
    running = Int("Number of running Jobs and other pods.")
    waiting = Int("Number of waiting Jobs and other pods.")
    waiting_jobs = ListOf("The first 500 waiting Jobs, in order.", WaitingJob)
    oldest = Nested("The waiting Job that is promoted next.", OldestJob)


class Queue(ApiObject):
    """A share of the cluster, for Jobs and pods with the label `windlass.dev/queue`."""

    spec = Nested("Who may use the Queue, and how much.", QueueSpec, required=True)
    status = Nested("Its use and its waiting Jobs.", QueueStatus)


def _count(queue: Obj, key: str) -> int:
    return int((queue.get("status") or {}).get(key, 0))


def _amounts(queue: Obj, part: str, key: str) -> str:
    amounts = (queue.get(part) or {}).get(key) or {}
    return ",".join(f"{name}={quantity}" for name, quantity in sorted(amounts.items())) or "<none>"


def _waiting(queue: Obj, positions: slice) -> str:
    entries = ((queue.get("status") or {}).get("waitingJobs") or [])[positions]
    return "; ".join(f"{job.get('place', '-')}. {job['job']} ({job.get('reason', '')})" for job in entries) or "<none>"


class QueueStrategy(Strategy):
    """Checks the resources and shows the use."""

    has_generation = True
    columns = (
        Column("Guaranteed", lambda queue, _: _amounts(queue, "spec", "guaranteed"), description="Its own share."),
        Column("Limit", lambda queue, _: _amounts(queue, "spec", "limit"), description="The most that it may use."),
        Column("Used", lambda queue, _: _amounts(queue, "status", "used"), description="What its pods request."),
        Column("Running", lambda queue, _: _count(queue, "running"), "integer", description="Jobs that run."),
        Column("Waiting", lambda queue, _: _count(queue, "waiting"), "integer", description="Jobs that wait."),
        AGE,
        Column("Next", lambda queue, _: _waiting(queue, NEXT_JOBS), description="The first waiting Jobs."),
        Column("Later", lambda queue, _: _waiting(queue, LATER_JOBS), priority=1, description="The following Jobs."),
    )

    def check_name(self, name: str) -> list[str]:
        """Return why a name is invalid. It must also be a label's value."""
        too_long = [f"must be no more than {MAX_NAME_LENGTH} characters"] if len(name) > MAX_NAME_LENGTH else []
        return too_long or super().check_name(name)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Reject unknown resources, negative amounts and a guarantee above the limit."""
        guaranteed = obj["spec"].get("guaranteed") or {}
        limit = obj["spec"].get("limit") or {}
        errors = [*_check_amounts("spec.guaranteed", guaranteed), *_check_amounts("spec.limit", limit)]
        for name, quantity in guaranteed.items():
            if name in limit and compare_quantities(quantity, limit[name]) > 0:
                errors.append(invalid(f"spec.guaranteed[{name}]", quantity, "must not exceed the limit"))
        return errors


def _check_amounts(path: str, amounts: Obj) -> Sequence[FieldError]:
    errors = []
    for name, quantity in amounts.items():
        is_extended = (
            "/" in name and not name.startswith(("requests.", "limits.")) and not validate_qualified_name(name)
        )
        if name not in STANDARD_RESOURCES and not is_extended:
            hint = f"must be {', '.join(STANDARD_RESOURCES)} or an extended resource such as nvidia.com/gpu"
            errors.append(invalid(f"{path}[{name}]", name, hint))
        if compare_quantities(quantity, "0") < 0:
            errors.append(invalid(f"{path}[{name}]", quantity, "must not be negative"))
    return errors


KIND = KindDefinition.of(QUEUES, Queue, strategy=QueueStrategy(), subresources=("status",))
