"""Set the server-owned fields of `metadata`, and validate the others."""

from windlass.apimachinery.checks import non_negative
from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.meta import SUFFIX_LENGTH, new_uid, random_suffix
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.apis.meta.validation import validate_finalizer_domains
from windlass.clock import Clock, rfc3339
from windlass.errors import BadRequestError, FieldError
from windlass.registry import errors

MAX_NAME = 253
MAX_GENERATED_BASE = 63 - SUFFIX_LENGTH
"""With its suffix, a generated name must fit in a DNS label."""
SERVER_OWNED = ("uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "generation", "selfLink")
DROPPED_ON_CREATE = frozenset(SERVER_OWNED) - {"generation"}
"""A kind without generations keeps the client's."""


def generate_name(base: str) -> str:
    """Return `base`, truncated if necessary, with a random suffix that has no vowels, as Kubernetes does."""
    return base[:MAX_GENERATED_BASE] + random_suffix()


def place(kind: KindDefinition, obj: Obj, namespace: str, name: str) -> None:
    """Set the namespace and the name from the request's path. Raises 400 if the body has different ones."""
    metadata = obj["metadata"] = obj.get("metadata") or {}
    if kind.namespaced:
        if metadata.get("namespace", namespace) not in (namespace, ""):
            raise BadRequestError(
                f"the namespace of the provided object does not match the namespace sent on the request: "
                f"{metadata['namespace']!r} and {namespace!r}"
            )
        metadata["namespace"] = namespace
    else:
        metadata.pop("namespace", None)  # many charts set one on every object
    if name and metadata.get("name", name) not in (name, ""):
        raise BadRequestError(
            f"the name of the object ({metadata['name']}) does not match the name on the URL ({name})"
        )
    if name:
        metadata["name"] = name


def require_name(obj: Obj, name: str) -> None:
    """Raise 400 if the result of an update or a patch has no name."""
    if not (obj.get("metadata") or {}).get("name"):
        raise BadRequestError(f"metadata.name is required and must be the name in the URL ({name})")


def fill_for_create(kind: KindDefinition, obj: Obj, clock: Clock, *, dry_run: bool) -> None:
    """Give a new object its name, uid, time and generation; drop what only the server may set."""
    metadata = obj["metadata"]
    version = metadata.pop("resourceVersion", "")
    if version.isdecimal() and version.strip("0") and not dry_run:  # Kubernetes ignores any other
        raise BadRequestError("resourceVersion should not be set on objects to be created")
    for key in metadata.keys() & DROPPED_ON_CREATE:
        del metadata[key]
    _normalize(kind, metadata)
    if not metadata.get("name") and metadata.get("generateName"):
        metadata["name"] = generate_name(metadata["generateName"])
    metadata["uid"] = new_uid()
    metadata["creationTimestamp"] = rfc3339(clock.now())
    if kind.strategy.has_generation:
        metadata["generation"] = 1


def _normalize(kind: KindDefinition, metadata: Obj) -> None:
    """Drop duplicate owners and, in a custom resource, the empty values that the decoder drops in built-in kinds."""
    owners = metadata.get("ownerReferences") or ()
    if len(owners) > 1:
        metadata["ownerReferences"] = list({tuple(sorted(owner.items())): owner for owner in owners}.values())
    if kind.custom:
        for key in [key for key, value in metadata.items() if value in ({}, [], "") and key != "managedFields"]:
            del metadata[key]


def check_uid(kind: KindDefinition, new: Obj, old: Obj) -> None:
    """Raise 422 if a patch changes the uid. An outdated resourceVersion takes precedence, as a conflict."""
    metadata = new["metadata"]
    before = old["metadata"]
    is_current = metadata.get("resourceVersion") in (None, "", before["resourceVersion"])
    if is_current and metadata.get("uid") not in (None, "", before["uid"]):
        raise errors.invalid(kind, before["name"], [invalid("metadata.uid", metadata["uid"], "field is immutable")])


def carry_over(kind: KindDefinition, new: Obj, old: Obj) -> None:
    """Copy the server-owned fields from the old object. Raises 409 if the uid differs."""
    metadata = new["metadata"]
    before = old["metadata"]
    if metadata.get("uid") and metadata["uid"] != before.get("uid"):
        raise errors.conflict(
            kind,
            before["name"],
            f"Precondition failed: UID in precondition: {metadata['uid']}, UID in object meta: {before.get('uid')}",
        )
    for key in SERVER_OWNED:
        if key in before:
            metadata[key] = before[key]
        else:
            metadata.pop(key, None)
    metadata["resourceVersion"] = before["resourceVersion"]
    _normalize(kind, metadata)


def validate_metadata(kind: KindDefinition, obj: Obj) -> list[FieldError]:
    """Check the name of a new object; labels, annotations and references are the schema's."""
    metadata = obj["metadata"]
    name = metadata.get("name", "")
    if not name:
        return [FieldError("metadata.name", "Required value: name or generateName is required", "FieldValueRequired")]
    found = _validate_prefix(kind, metadata) or [
        FieldError("metadata.name", f'Invalid value: "{name}": {message}') for message in kind.strategy.check_name(name)
    ]
    found += non_negative(metadata.get("generation", 0), "metadata.generation")
    return found + validate_finalizer_domains(kind, metadata["finalizers"]) if metadata.get("finalizers") else found


def _validate_prefix(kind: KindDefinition, metadata: Obj) -> list[FieldError]:
    """Check `generateName` like a name, except that it may end with a dash."""
    prefix = metadata.get("generateName")
    if not prefix:
        return []
    as_name = prefix[:-2] + "a" if len(prefix) > 1 and prefix.endswith("-") else prefix
    return [invalid("metadata.generateName", prefix[:MAX_NAME], why) for why in kind.strategy.check_name(as_name)]


def validate_deletion_fields(new: Obj, old: Obj) -> list[FieldError]:
    """Check that an update does not start a deletion or change its grace period."""
    metadata = new["metadata"]
    before = old["metadata"]
    changed = ["deletionTimestamp"] if metadata.get("deletionTimestamp") and "deletionTimestamp" not in before else []
    if metadata.get("deletionGracePeriodSeconds") not in (None, before.get("deletionGracePeriodSeconds")):
        changed.append("deletionGracePeriodSeconds")
    return [invalid(f"metadata.{key}", metadata[key], "field is immutable") for key in changed]


def validate_metadata_update(kind: KindDefinition, new: Obj, old: Obj) -> list[FieldError]:
    """Check a changed `generateName`, and that an object that is being deleted gets no new finalizers."""
    metadata = new["metadata"]
    before = old["metadata"]
    if metadata.get("generateName") != before.get("generateName"):
        found = _validate_prefix(kind, metadata)
        if found:
            return found
    added = sorted(set(metadata.get("finalizers") or ()) - set(before.get("finalizers") or ()))
    if not added or not before.get("deletionTimestamp"):
        return validate_finalizer_domains(kind, added)
    listed = ", ".join(f'"{name}"' for name in added)
    return [
        FieldError(
            "metadata.finalizers",
            "Forbidden: no new finalizers can be added if the object is being deleted, "
            f"found new finalizers []string{{{listed}}}",
            "FieldValueForbidden",
        )
    ]
