"""Whether an apply created an object, which alone permits deleting it.

The record is a label with a hash of the object's UID, so neither a copy nor a recreated object has a valid one.
A stored object without it counts as created only if its managed fields show that nobody else can have created it.
"""

import re
from collections.abc import Iterator

from windlass.apimachinery.names import COMPOSE_VOLUME_LABEL
from windlass.apimachinery.types import Obj
from windlass.objects import annotations_of, labels_of
from windlass_api.manifests.applyset import CREATED, MARK, PART_OF, Identity, short_hash

_MOVED_FROM = "backup.windlass.dev/moved-from"
"""On a claim whose volume a move has replaced."""
_EDITING_COMMAND = re.compile(r"(kubectl|windlass)-(annotate|cordon|edit|label|patch|rollout|scale|set)")
_BOOKKEEPING = {("f:metadata", "f:annotations"), ("f:metadata", "f:finalizers"), ("f:spec", "f:volumeName")}
"""What controllers write to objects that they have not created."""


def creation_record(obj: Obj) -> str:
    """Return the value of `CREATED` for a stored object."""
    return short_hash(obj["metadata"].get("uid", ""), length=12)


def creation_labels(obj: Obj) -> dict[str, str]:
    """Return the record for an object that an apply is creating, if it is the member of a set."""
    return {CREATED: creation_record(obj)} if MARK in labels_of(obj) else {}


def is_recreated(obj: Obj) -> bool:
    """Return whether an object has the labels of an earlier one with its name."""
    return labels_of(obj).get(CREATED) not in (None, creation_record(obj)) and not _is_restored_volume(obj)


def _is_restored_volume(obj: Obj) -> bool:
    """Return whether a restore or a move has replaced the claim of a Compose volume, which is still the project's."""
    if COMPOSE_VOLUME_LABEL not in labels_of(obj):
        return False
    source = (obj.get("spec") or {}).get("dataSourceRef") or {}
    return _MOVED_FROM in annotations_of(obj) or source.get("kind") == "VolumeBackup"


def was_created(identity: Identity, obj: Obj) -> bool:
    """Return whether an apply created a member of a set."""
    if CREATED in labels_of(obj):
        return not is_recreated(obj)
    entry = applier_of(obj)
    return entry is not None and is_only_author(identity, obj, entry)


def applier_of(obj: Obj) -> Obj | None:
    """Return the managed fields of the apply that has put an object into its set."""
    return next((entry for entry in applies_to(obj) if owns_label(entry, PART_OF)), None)


def applies_to(obj: Obj) -> list[Obj]:
    """Return the managed fields of the applies to an object."""
    return [entry for entry in _entries(obj) if entry["operation"] == "Apply"]


def owns_label(entry: Obj, label: str) -> bool:
    """Return whether an entry of the managed fields has a label."""
    return f"f:{label}" in entry.get("fieldsV1", {}).get("f:metadata", {}).get("f:labels", ())


def is_only_author(identity: Identity, obj: Obj, entry: Obj) -> bool:
    """Return whether nobody but the manager of `entry` can have created an object."""
    if identity.group_kind == "Node":
        return False
    created_at = obj["metadata"].get("creationTimestamp", "")
    others = [other for other in _entries(obj) if other is not entry and _may_have_created(other)]
    if entry.get("time") == created_at:
        return all(other.get("time", "") > created_at for other in others)
    # A ServiceAccount is usually created without any field, and so without a manager.
    return not others and identity.group_kind != "ServiceAccount"


def _entries(obj: Obj) -> list[Obj]:
    return [entry for entry in obj["metadata"].get("managedFields") or () if not entry.get("subresource")]


def _may_have_created(entry: Obj) -> bool:
    return not _EDITING_COMMAND.fullmatch(entry["manager"]) and not set(_fields(entry)) <= _BOOKKEEPING


def _fields(entry: Obj) -> Iterator[tuple[str, str]]:
    for section, fields in entry.get("fieldsV1", {}).items():
        yield from ((section, name) for name in fields or ("",))
