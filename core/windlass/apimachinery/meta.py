"""Reading and building object metadata: owners, conditions, copies."""

import os
import random
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import orjson

from windlass.apimachinery.types import Obj

OPERATOR_PREFIX = "operators.windlass.dev/"
"""Starts the annotation and the finalizer that an `Operator` puts on the objects that it handles."""
# Kubernetes' alphabet. It has no vowels, and no digits that look like vowels, so that a suffix cannot spell a word.
SUFFIX_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
SUFFIX_LENGTH = 5
# RFC 4122 fixes four version bits and two variant bits. The other bits are random.
_UUID_FREE = (1 << 128) - 1 ^ (0xF000 << 64 | 0xC000 << 48)
_UUID_VERSION_4 = 0x4000 << 64 | 0x8000 << 48


def new_uid() -> str:
    """Return a new UID, which is a random UUID (version 4)."""
    # A UID must be unique but not secret. `random` is seeded by the system, again after a fork, and needs no system
    # call. Every create needs a UID, and `uuid.UUID` takes three times as long.
    text = f"{random.getrandbits(128) & _UUID_FREE | _UUID_VERSION_4:032x}"
    return f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:]}"


def random_suffix() -> str:
    """Return a `generateName` suffix: five random letters and digits that cannot spell a word."""
    return "".join([SUFFIX_ALPHABET[byte % len(SUFFIX_ALPHABET)] for byte in os.urandom(SUFFIX_LENGTH)])


def deep_copy_json(value: Any) -> Any:
    """Return a copy of a JSON value that shares nothing with it. Fast: two passes in C."""
    return orjson.loads(orjson.dumps(value))


def key_of(obj: Mapping[str, Any]) -> str:
    """Return `namespace/name`, or just `name` for cluster-scoped objects: the key of work queues."""
    metadata = obj["metadata"]
    namespace = metadata.get("namespace")
    return f"{namespace}/{metadata['name']}" if namespace else str(metadata["name"])


def namespaced_name(obj: Mapping[str, Any]) -> tuple[str, str]:
    """Return the namespace, which may be empty, and the name: the key of informers."""
    metadata = obj["metadata"]
    return metadata.get("namespace") or "", metadata["name"]


def labels_of(obj: Mapping[str, Any]) -> Mapping[str, str]:
    """Return the labels of an object or template, which may be empty. The result is not a copy."""
    return (obj.get("metadata") or {}).get("labels") or {}


def annotations_of(obj: Mapping[str, Any]) -> Mapping[str, str]:
    """Return the annotations of an object or template, which may be empty. The result is not a copy."""
    return (obj.get("metadata") or {}).get("annotations") or {}


def spec_of(obj: Mapping[str, Any]) -> Obj:
    """Return the object's spec, or {} if it has none."""
    return obj.get("spec") or {}


def is_sidecar(container: Mapping[str, Any]) -> bool:
    """Return whether an init container keeps running beside the pod's other containers."""
    return container.get("restartPolicy") == "Always"


def is_being_deleted(obj: Mapping[str, Any]) -> bool:
    """Return whether the object is marked for deletion."""
    return bool((obj.get("metadata") or {}).get("deletionTimestamp"))


def get_controller_of(obj: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Return the owner reference with `controller: true`, or None."""
    references: Iterable[Obj] = (obj.get("metadata") or {}).get("ownerReferences") or ()
    for reference in references:
        if reference.get("controller"):
            return reference
    return None


def is_controlled_by(obj: Mapping[str, Any], owner_uid: str) -> bool:
    """Return whether the owner of that uid is the controller of the object."""
    reference = get_controller_of(obj)
    return reference is not None and reference.get("uid") == owner_uid


def new_controller_ref(owner: Mapping[str, Any]) -> Obj:
    """Return the owner reference by which `owner` (with apiVersion, kind and uid) controls another object."""
    return {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": owner["metadata"]["name"],
        "uid": owner["metadata"]["uid"],
        "controller": True,
        "blockOwnerDeletion": True,
    }


def find_condition(conditions: Iterable[Mapping[str, Any]] | None, condition_type: str) -> Mapping[str, Any] | None:
    """Return the condition of that type, or None."""
    for item in conditions or ():
        if item.get("type") == condition_type:
            return item
    return None


def get_condition(obj: Mapping[str, Any], condition_type: str) -> Mapping[str, Any] | None:
    """Return a condition of the object's `status.conditions` by type, or None."""
    return find_condition((obj.get("status") or {}).get("conditions"), condition_type)


def is_condition_true(conditions: Iterable[Mapping[str, Any]] | None, condition_type: str) -> bool:
    """Return whether the condition exists and is `True`."""
    found = find_condition(conditions, condition_type)
    return found is not None and found.get("status") == "True"


def has_condition(obj: Mapping[str, Any], condition_type: str) -> bool:
    """Return whether a condition of the object's status is `True`."""
    return is_condition_true((obj.get("status") or {}).get("conditions"), condition_type)


def is_ready(obj: Mapping[str, Any] | None) -> bool:
    """Return whether a pod or node exists, and its Ready condition is `True`."""
    return obj is not None and has_condition(obj, "Ready")


def is_terminal(pod: Mapping[str, Any]) -> bool:
    """Return whether a pod has succeeded or failed. None of its containers starts again."""
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")


def set_condition(conditions: Sequence[Mapping[str, Any]] | None, condition: Mapping[str, Any], now: str) -> list[Obj]:
    """Return the conditions with one added or replaced, in place of the old one of its type.

    `condition` has at least type and status; `now` (RFC 3339) becomes `lastTransitionTime` unless the status is
    unchanged. The input is not changed. Equal input gives equal output, so callers may compare before writing.
    """
    before = find_condition(conditions, condition["type"])
    changed = before is None or before.get("status") != condition["status"] or not before.get("lastTransitionTime")
    moment = now if changed or before is None else before["lastTransitionTime"]
    new = {**(before or {}), **condition, "lastTransitionTime": moment}
    result = [new if item is before else dict(item) for item in conditions or ()]
    return result if before is not None else [*result, new]


def remove_condition(conditions: Sequence[Mapping[str, Any]] | None, condition_type: str) -> list[Obj]:
    """Return the conditions without that of the type."""
    return [dict(item) for item in conditions or () if item.get("type") != condition_type]


def keep_annotations(new: Obj, old: Obj, keys: Iterable[str]) -> None:
    """Copy these annotations from `old`, unless `new` has them."""
    before = annotations_of(old)
    if kept := {key: before[key] for key in keys if key in before}:
        new["metadata"]["annotations"] = {**kept, **annotations_of(new)}
