"""The kind BackupRepository."""

from windlass import Obj
from windlass.kinds import (
    AGE,
    ApiObject,
    Bool,
    Column,
    Condition,
    FieldError,
    Int,
    KindDefinition,
    LabelSelector,
    ListOf,
    MapOf,
    Nested,
    ObjectSchema,
    Str,
    Strategy,
    Time,
    invalid,
)
from windlass.objects.schedules import Schedule
from windlass_backups.kinds.tasks import object_name, status_cell
from windlass_backups.names import DEFAULT_SCHEDULE, REPOSITORIES, node_secret_name, schedule_of
from windlass_backups.restic.locations import parse_url

MAX_NAME_LENGTH = 63
MAX_KEPT = 500
MAX_SCHEDULE_LENGTH = 256


def _count(description: str, default: int, minimum: int = 0) -> Int:
    return Int(description, default=default, minimum=minimum, maximum=MAX_KEPT)


class BackupRetention(ObjectSchema):
    """Which backups of each claim are kept. A backup stays if any rule keeps it. Periods are in UTC."""

    last = _count("Keep this many of the latest scheduled backups.", 3, minimum=1)
    hourly = _count("Keep the latest scheduled backup of this many hours that have one.", 24)
    daily = _count("Keep the latest scheduled backup of this many days that have one.", 7)
    weekly = _count("Keep the latest scheduled backup of this many weeks that have one.", 4)
    monthly = _count("Keep the latest scheduled backup of this many months that have one.", 6)
    manual = _count("Keep this many of the latest backups that were not scheduled.", 10, minimum=1)
    deleted_claim_days = Int(
        "Remove all backups of a claim that no longer exists when the last is this old. By default, they stay.",
        minimum=1,
        maximum=36500,
    )


class BackupRepositorySpec(ObjectSchema):
    """Where backups are stored, which claims are backed up and when, and how long backups are kept."""

    url = Str(
        "A directory that every node has mounted, `sftp:USER@HOST:/PATH` or `s3:https://HOST/BUCKET`.",
        required=True,
        immutable=True,
        max_length=1024,
    )
    secret_name = object_name("A Secret in kube-system with `password` and the storage's credentials.", required=True)
    schedule = Str(
        "When to back up, as in a CronJob. If it is an empty string, only on request.",
        default=DEFAULT_SCHEDULE,
        max_length=MAX_SCHEDULE_LENGTH,
    )
    check_schedule = Str(
        "When to check the repository and free unused space. Backups wait meanwhile.",
        default="30 3 * * *",
        max_length=MAX_SCHEDULE_LENGTH,
    )
    time_zone = Str("Time zone of the schedules. By default, UTC.", max_length=MAX_SCHEDULE_LENGTH)
    suspend = Bool("Whether scheduled backups are skipped.")
    namespace_selector = Nested("The namespaces that may use the repository. By default, all.", LabelSelector)
    claim_selector = Nested("The claims that are backed up on schedule. By default, all.", LabelSelector)
    include_cluster = Bool("Whether the cluster's objects and keys are backed up too.", default=True)
    include_images = Bool("Whether that includes the images in the cluster's registry. By default, it does.")
    retention = Nested("Which backups of each claim are kept.", BackupRetention, default={})
    max_claims_per_namespace = Int(
        "How many claims of a namespace may have backups, including deleted claims.", default=100, minimum=1
    )
    max_requests_per_hour = Int(
        "How many backups a namespace may start in an hour, besides the scheduled ones.", default=200, minimum=1
    )
    former_namespaces = MapOf(
        "Gives the backups of a deleted namespace, or of another cluster, to a namespace: its name by the former UID.",
        Str("", max_length=MAX_NAME_LENGTH),
    )


class BackupRepositoryStatus(ObjectSchema):
    """The state of a repository."""

    initialized = Bool("Whether the repository has existed. If it is missing later, that is a failure.")
    conditions = ListOf(
        "Ready: the repository can be opened. Writable: this cluster may change it. Listed: all snapshots can be read. "
        "Checked: its last check passed. Pruned: old backups were removed.",
        Condition,
        list_type="map",
        list_map_keys=("type",),
    )
    last_schedule_time = Time("When backups were last scheduled.")
    last_cluster_backup_time = Time(
        "When the last good backup of the cluster began. See the condition ClusterBackedUp."
    )
    last_check_time = Time("When the last check finished.")


class BackupRepository(ApiObject):
    """A restic repository for the backups of volumes. Deleting the object leaves the repository's data."""

    spec = Nested("The repository, its schedule and its retention.", BackupRepositorySpec, required=True)
    status = Nested("Whether it works.", BackupRepositoryStatus)


def _conditions(repository: Obj) -> list[Obj]:
    return list((repository.get("status") or {}).get("conditions") or ())


def _state(repository: Obj) -> str:
    problems = [condition["reason"] for condition in _conditions(repository) if condition["status"] != "True"]
    if problems:
        return ",".join(problems)
    return "Ready" if _conditions(repository) else "Pending"


def _problems(repository: Obj) -> str:
    messages = [condition.get("message", "") for condition in _conditions(repository) if condition["status"] != "True"]
    return "; ".join(messages) or "<none>"


class RepositoryStrategy(Strategy):
    """Checks the URL and the schedules, and shows the state."""

    has_generation = True
    columns = (
        Column("URL", lambda obj, _: obj["spec"]["url"], description="Where the backups are stored."),
        Column("Schedule", lambda obj, _: schedule_of(obj) or "<none>", description="When they are taken."),
        Column("Status", lambda obj, _: _state(obj), description="Ready, or what has failed."),
        Column("Checked", lambda obj, _: status_cell(obj, "lastCheckTime"), description="The last check."),
        AGE,
        Column("Message", lambda obj, _: _problems(obj), priority=1, description="The details of a failure."),
    )

    def check_name(self, name: str) -> list[str]:
        """Return why a name is invalid. It must also be a label's value."""
        too_long = [f"must be no more than {MAX_NAME_LENGTH} characters"] if len(name) > MAX_NAME_LENGTH else []
        return too_long or super().check_name(name)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Reject other kinds of storage, since some make restic run a command, and schedules that never run."""
        spec = obj["spec"]
        errors = []
        try:
            parse_url(spec["url"])
        except ValueError as error:
            errors.append(invalid("spec.url", "(not shown)", str(error)))
        if spec["secretName"].startswith(node_secret_name("")):
            errors.append(invalid("spec.secretName", spec["secretName"], "is reserved for the Secrets that nodes read"))
        # Each field is checked with a valid value for the other, so that an error names the right one.
        schedules = {
            "schedule": (spec.get("schedule") or "@daily", ""),
            "checkSchedule": (spec.get("checkSchedule") or "@daily", ""),
            "timeZone": ("@daily", spec.get("timeZone", "")),
        }
        for field, (text, zone) in schedules.items():
            try:
                Schedule(text, zone)
            except ValueError as error:
                errors.append(invalid(f"spec.{field}", spec[field], str(error)))
        return errors


KIND = KindDefinition.of(REPOSITORIES, BackupRepository, strategy=RepositoryStrategy(), subresources=("status",))
