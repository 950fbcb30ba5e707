"""The kinds FileStore and Bucket."""

from pathlib import PurePosixPath

from windlass import Obj
from windlass.kinds import (
    AGE,
    ApiObject,
    Bool,
    Column,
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
    immutable,
    invalid,
)
from windlass.objects import compare_quantities
from windlass_garage.copies import State, members_of
from windlass_garage.names import BUCKETS, STORE, STORES


class StoreSpec(ObjectSchema):
    """Where Garage runs."""

    image = Str("An image with `garage` 2, `sh`, `chattr`, `lsattr` and the basic commands.", required=True)
    directory = Str("The directory for the data on each node.", default="/var/lib/windlass-garage")
    node_selector = MapOf("The labels of the nodes that keep files. By default, all outside pools do.", Str(""))
    lost_members = ListOf("The IDs of members that will never return. Files that only they had are given up.", Str(""))


class Member(ObjectSchema):
    """A server that keeps files, or whose files are still being copied to others."""

    node = Str("Its node.")
    id = Str("Garage's ID of it.")
    state = Str("Whether it has its files.", enum=tuple(map(str, State)))
    container = Str("Its container, which shows whether it has restarted.")


class StoreStatus(ObjectSchema):
    """The state of the copies."""

    address = Str("The IP address of the Service.")
    layout_version = Int("The latest version of Garage's layout.")
    members = ListOf("The members.", Member)
    ready_servers = Int("How many servers accept requests.")
    full_nodes = ListOf("The nodes that are short of space. While there is one, no bucket can grow.", Str(""))
    obstacle = Str("Why the layout cannot change as it should.")


class FileStore(ApiObject):
    """Garage on the nodes' disks, with three copies of each file. `windlass storage add NAME cluster://` creates it."""

    spec = Nested("Desired state.", StoreSpec, required=True)
    status = Nested("Observed state.", StoreStatus)


class StoreStrategy(Strategy):
    """Allows one store, whose data stays where it is."""

    columns = (
        Column("Members", lambda store, _: len(members_of(store)), "integer"),
        AGE,
        Column("Status", lambda store, _: _summary(store)),
    )

    def check_name(self, name: str) -> list[str]:
        """Return why a name is invalid."""
        return [] if name == STORE else [f'must be "{STORE}"']

    def validate(self, obj: Obj) -> list[FieldError]:
        """Return the mistakes in a store."""
        directory = PurePosixPath(obj["spec"]["directory"])
        if directory.is_absolute() and ".." not in directory.parts:
            return []
        return [invalid("spec.directory", str(directory), "must be an absolute path without '..'")]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject another directory, in which every server would be empty."""
        return immutable("spec.directory", new["spec"]["directory"], old["spec"]["directory"])


def _summary(store: Obj) -> str:
    members = members_of(store)
    behind = [f"{member['node']}: {member['state']}" for member in members if member["state"] != State.COMPLETE]
    return ", ".join(behind) or ("Complete" if members else "Starting")


class BucketSpec(ObjectSchema):
    """The limits of a bucket."""

    size = Quantity("The most that its objects may have together. By default, there is no limit.")


class BucketStatus(ObjectSchema):
    """How to reach a bucket."""

    bucket_name = Str("Its name in the S3 API.")
    secret_name = Str("The Secret with its address and its key.")
    is_ready = Bool("Whether the key works.")
    message = Str("What it waits for.")
    applied = Str("The store and the quota with which it was last configured.")


class Bucket(ApiObject):
    """An S3 bucket in the FileStore, with a key of its own. Deleting it revokes the key, and keeps the objects."""

    spec = Nested("Desired state.", BucketSpec)
    status = Nested("Observed state.", BucketStatus)


class BucketStrategy(Strategy):
    """Checks a bucket's size."""

    columns = (
        Column("Secret", lambda bucket, _: bucket.get("status", {}).get("secretName", "")),
        AGE,
        Column("Status", lambda bucket, _: _bucket_summary(bucket.get("status") or {})),
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Return the mistakes in a bucket."""
        size = obj.get("spec", {}).get("size", "1")
        if compare_quantities(size, "1") < 0 or compare_quantities(size, "1Ei") > 0:
            return [invalid("spec.size", size, "must be from 1 byte to 1Ei")]
        return []


def _bucket_summary(status: Obj) -> str:
    return status.get("message") or ("Ready" if status.get("isReady") else "Pending")


KINDS = (
    KindDefinition.of(STORES, FileStore, strategy=StoreStrategy(), subresources=("status",)),
    KindDefinition.of(BUCKETS, Bucket, strategy=BucketStrategy(), subresources=("status",)),
)
