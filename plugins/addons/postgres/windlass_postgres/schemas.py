"""The kind Postgres."""

import re
from collections.abc import Iterator
from datetime import datetime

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
    ListOf,
    MapOf,
    Nested,
    ObjectSchema,
    Quantity,
    Str,
    Strategy,
    Time,
    forbidden,
    immutable,
    invalid,
    required,
)
from windlass.objects import compare_quantities, get_condition
from windlass_postgres.archiving import DIRECTORY_URL, S3_URL
from windlass_postgres.names import DATABASES, MAJOR_VERSION, MAX_INSTANCES
from windlass_postgres.settings import is_reserved

NAME = re.compile(r"[a-z]([-a-z0-9]{0,38}[a-z0-9])?")
PARAMETER = re.compile(r"[a-z_][a-z0-9_.]*")
MIN_SIZE = "256Mi"
MAJOR_UPGRADE = (
    "the files of one major version do not work with another. Create a second database with the new version, and copy "
    "the data with `windlass postgres dump` and `windlass postgres import`"
)


class BackupSpec(ObjectSchema):
    """Where pgBackRest keeps the WAL and the base backups."""

    url = Str(
        "A backup repository's directory, which every node has mounted, or `s3:https://HOST/BUCKET`.", required=True
    )
    secret_name = Str("A Secret with `password`, and for S3 the keys of a BackupRepository's Secret.", required=True)
    retention_days = Int("How far back a restore can go.", default=14, minimum=1, maximum=3650)
    read_only = Bool("Whether nothing is archived. A restore of the cluster sets it.")


class RestoreSpec(ObjectSchema):
    """Where the data of a new database comes from."""

    source = Str("The database of this namespace whose archive in `backup` is read.", required=True)
    time = Str("The moment to stop at, in RFC 3339. By default, the end of the archive.", max_length=40)


class Resources(ObjectSchema):
    """The CPU time and memory of each instance."""

    requests = MapOf("What is reserved. By default, 100m of CPU and 256Mi of memory.", Quantity(""))
    limits = MapOf("What cannot be exceeded.", Quantity(""))


class PostgresSpec(ObjectSchema):
    """The desired state of a database."""

    instances = Int(
        "How many machines have a copy. Three survive the loss of one.", default=3, minimum=1, maximum=MAX_INSTANCES
    )
    size = Quantity("The size of each instance's volume. It can only grow.", default="10Gi")
    storage_class_name = Str("The class of the volumes. By default, the cluster's default class.")
    version = Int("PostgreSQL's major version, which cannot change.", default=MAJOR_VERSION, minimum=15)
    image = Str("An image with PostgreSQL, Patroni and pgBackRest. By default, that of `windlass postgres build`.")
    parameters = MapOf("PostgreSQL's settings, such as `max_connections`.", Str("A value."))
    resources = Nested("The CPU time and memory of each instance.", Resources)
    node_selector = MapOf("The labels of the nodes that may have an instance.", Str("A value."))
    backup = Nested("Where the WAL is archived.", BackupSpec)
    restore = Nested("Where the first data comes from. It has no effect on a database that has data.", RestoreSpec)


class InstanceStatus(ObjectSchema):
    """One copy of the database."""

    name = Str("Its pod.", required=True)
    node = Str("Its machine.")
    state = Str("What it does.", enum=("Primary", "Standby", "Starting", "Stalled", "Down"), required=True)
    lag_bytes = Int("How much WAL a standby lacks, in whole mebibytes.", bits=64)
    stalled_since = Time("Since when it runs without receiving WAL from the primary.")
    needs_restart = Bool("Whether a setting has no effect yet.")


class ArchiveStatus(ObjectSchema):
    """What the primary reports about its archive."""

    error = Str("Why archiving or the last base backup fails.")
    waiting_bytes = Int("The WAL that is not archived yet.", bits=64)
    last_backup_time = Time("When the last base backup ended.")


class PostgresStatus(ObjectSchema):
    """The observed state of a database."""

    observed_generation = Int("The generation that this status describes.")
    primary = Str("The pod that accepts writes.")
    ready_instances = Int("The primary, and the standbys that follow it.")
    synchronous = Bool("Whether a commit waits until it is on two machines.")
    updating = Bool("Whether instances still have to be added, removed or restarted for the spec.")
    instances = ListOf("The copies.", InstanceStatus)
    checked_parameters = Str("A digest of the `parameters` that PostgreSQL has last checked.")
    parameter_error = Str("Why PostgreSQL has rejected them. The former ones then stay in effect.")
    check_error = Str("Why no instance could check new `parameters`. The former ones stay in effect until one can.")
    archive = Nested("The state of the archive.", ArchiveStatus)
    conditions = ListOf("`Ready` is true while commits succeed.", Condition)


class Postgres(ApiObject):
    """A PostgreSQL database. Its Service and the Secret with `DATABASE_URL` are named NAME-postgres."""

    spec = Nested("The desired state.", PostgresSpec, required=True)
    status = Nested("The observed state.", PostgresStatus)


def _ready(database: Obj, _now: object) -> str:
    return f"{database.get('status', {}).get('readyInstances', 0)}/{database['spec']['instances']}"


class PostgresStrategy(Strategy):
    """Rejects what would lose data or could never start."""

    has_generation = True
    columns = (
        Column("Ready", _ready),
        Column("Status", lambda database, _now: (get_condition(database, "Ready") or {}).get("reason", "Pending")),
        Column("Primary", lambda database, _now: database.get("status", {}).get("primary") or "<none>"),
        Column("Size", lambda database, _now: database["spec"]["size"]),
        AGE,
    )

    def check_name(self, name: str) -> list[str]:
        """Return why a name is invalid. It begins the names of a Service and of pods."""
        if NAME.fullmatch(name):
            return []
        return ["must be up to 40 lower-case letters, digits and hyphens, and begin with a letter"]

    def validate(self, obj: Obj) -> list[FieldError]:
        """Return the mistakes in a database."""
        spec = obj["spec"]
        errors = [*_parameter_mistakes(spec.get("parameters") or {}), *_archive_mistakes(spec)]
        if compare_quantities(spec["size"], MIN_SIZE) < 0:
            errors.append(invalid("spec.size", spec["size"], f"must be at least {MIN_SIZE}"))
        if spec["version"] != MAJOR_VERSION and not spec.get("image"):
            errors.append(required("spec.image", f"the extension's own image has only PostgreSQL {MAJOR_VERSION}"))
        return errors

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject the changes that the volumes cannot follow."""
        spec = new["spec"]
        before = old["spec"]
        errors = immutable("spec.storageClassName", spec.get("storageClassName"), before.get("storageClassName"))
        if spec["version"] != before["version"]:
            errors.append(forbidden("spec.version", MAJOR_UPGRADE))
        if compare_quantities(spec["size"], before["size"]) < 0:
            errors.append(forbidden("spec.size", f"a volume cannot shrink below {before['size']}"))
        return errors


def _parameter_mistakes(parameters: Obj) -> Iterator[FieldError]:
    for name, value in parameters.items():
        path = f"spec.parameters[{name}]"
        if not PARAMETER.fullmatch(name):
            yield invalid(path, name, "must be the name of a setting, in lower case")
        elif is_reserved(name):
            yield forbidden(path, "replication, durability or TLS depends on this setting, so the extension sets it")
        elif not value.isprintable():
            yield invalid(path, value, "must be one line of text")


def _archive_mistakes(spec: Obj) -> Iterator[FieldError]:
    backup = spec.get("backup")
    restore = spec.get("restore")
    if backup and not (S3_URL.fullmatch(backup["url"]) or DIRECTORY_URL.fullmatch(backup["url"])):
        yield invalid("spec.backup.url", backup["url"], "must be an absolute path, or s3:https://HOST/BUCKET")
    if not restore:
        return
    if not backup:
        yield required("spec.backup", "a restore reads its archive")
    if not NAME.fullmatch(restore["source"]):
        yield invalid("spec.restore.source", restore["source"], "must be the name of a database")
    if restore.get("time") and not _has_time_zone(restore["time"]):
        yield invalid("spec.restore.time", restore["time"], "must be a time such as 2027-01-09T14:30:00Z")


def _has_time_zone(text: str) -> bool:
    try:
        return datetime.fromisoformat(text).tzinfo is not None
    except ValueError:
        return False


KIND = KindDefinition.of(DATABASES, Postgres, strategy=PostgresStrategy(), subresources=("status",))
