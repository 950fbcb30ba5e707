"""Whether a file succeeds the one that kubectl applied, or only patches its object.

A patch is either invalid by itself, or has none of kubectl's content. A file that only changes some values could be
either. It takes over those values, and nothing else is removed.
"""

from contextlib import suppress
from enum import Enum, auto
from typing import NamedTuple

import orjson

from windlass.apimachinery.apply.applying import with_parents
from windlass.apimachinery.apply.fieldset import (
    SELF,
    FieldSet,
    difference,
    intersection,
    is_member,
    recursive_difference,
)
from windlass.apimachinery.apply.managers import APPLY, UPDATE, Entry
from windlass.apimachinery.apply.shapes import FieldsShape, ItemsShape, KeysShape, Typed
from windlass.apimachinery.apply.steps import FIELD, KEY
from windlass.apimachinery.decoding.decode import decode, decode_as_sent
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.objects import annotations_of
from windlass.registry.generic.applying import without_defaults
from windlass.registry.generic.decoding import WRONG_TYPE
from windlass_api.manifests.conflicts import EDITORS
from windlass_api.manifests.declared import LAST_APPLIED
from windlass_api.manifests.namespaces import ADDS_LABELS

CREATORS = ("windlass-create", "kubectl-create")
"""Field managers that write an object once, and so never remove their fields."""
_KUBECTL_APPLIES = {("kubectl-client-side-apply", UPDATE), ("kubectl", APPLY), ("kubectl-last-applied", APPLY)}
_KEYED_SECTIONS = ("f:data", "f:binaryData")


class Claim(Enum):
    """What a file may do with the fields that people have set with kubectl or Windlass's other commands."""

    PATCH = auto()
    """Nothing."""
    OWN_FIELDS = auto()
    """Change what kubectl has applied, and remove the fields that the file had."""
    WHOLE = auto()
    """Also remove the fields that only kubectl's file had."""


class Fields(NamedTuple):
    """The fields of an object by which a file's claim is judged."""

    original: FieldSet
    """Those that a command has created or applied."""
    manual: FieldSet
    """Those that any command has set."""
    declared: FieldSet
    """Those that the file has, or had at its last apply."""
    changed: FieldSet


def is_kubectl_apply(entry: Entry) -> bool:
    """Return whether an entry of the managed fields is that of `kubectl apply`."""
    return (entry["manager"], entry["operation"]) in _KUBECTL_APPLIES and not entry.get("subresource")


def is_original(entry: Entry) -> bool:
    """Return whether an entry is that of a command that writes whole objects."""
    return entry["manager"] in CREATORS or is_kubectl_apply(entry)


def is_manual(entry: Entry) -> bool:
    """Return whether an entry is that of a command. The number of replicas is left to whoever has scaled."""
    manager = entry["manager"]
    return (manager in EDITORS or manager.partition("-")[0] == "kubectl") and not entry.get("subresource")


def last_applied(kind: KindDefinition, live: Obj) -> Obj:
    """Return the file that kubectl has recorded in an object, or {}."""
    with suppress(orjson.JSONDecodeError):
        sent = orjson.loads(annotations_of(live).get(LAST_APPLIED, ""))
        if isinstance(sent, dict) and sent.get("apiVersion") == kind.api_version:
            decoded = decode_as_sent(kind.schema, sent)
            if not any(error.reason == WRONG_TYPE for error in decoded.errors):
                return dict(without_defaults(decoded.obj, sent))
    return {}


def claim_of(kind: KindDefinition, live: Obj, config: Obj, fields: Fields) -> Claim:
    """Return a file's claim."""
    original, manual, declared, changed = (_values(one) for one in fields)
    content = _content(kind, original)
    shared = intersection(manual, declared)
    # Its ports and its target are all that a Service is, so a file with both may have changed everything.
    is_whole_service = (kind.group, kind.kind) == ("", "Service") and _has_target(config)
    overlap = intersection(content, declared) if content else shared
    if not (overlap or is_whole_service) or not _is_complete(kind, live, config):
        return Claim.PATCH
    # A patch has no reason to repeat a value.
    repeats = difference(intersection(original, declared), changed)
    if kind.kind == "Secret":
        repeats.pop("f:type", None)
    has_all_content = bool(content) and not difference(content, declared)
    return Claim.WHOLE if repeats or has_all_content or is_whole_service else Claim.OWN_FIELDS


def without_leaving(shape: Typed, owned: FieldSet, claimed: FieldSet, leaving: FieldSet) -> FieldSet:
    """Return what a person still owns once fields leave the file. `claimed` are those that the file had.

    A struct that both have set goes as a whole, because its defaults alone, such as a probe's timeout, are invalid.
    """
    kept: FieldSet = {}
    for step, node in owned.items():
        gone = leaving.get(step)
        if gone is None:
            kept[step] = node
            continue
        if step == SELF:
            continue
        child = _child(shape, step)
        is_struct = isinstance(child, FieldsShape) and not isinstance(child, KeysShape) and step != "f:metadata"
        if is_member(gone) and is_struct and intersection(node, claimed.get(step, {})):
            continue
        below = without_leaving(child, node, claimed.get(step, {}), gone)
        if below.keys() - {SELF}:
            kept[step] = below
        elif is_member(node) and not is_member(gone):
            kept[step] = {}
    return kept


def leaving_fields(claimed: FieldSet, applied: FieldSet) -> FieldSet:
    """Return the fields that a file had and no longer has, with the structs and maps that it has nothing of."""
    return difference(with_parents(claimed), with_parents(applied))


def _child(shape: Typed, step: str) -> Typed:
    if isinstance(shape, ItemsShape):
        return shape.item
    typed = shape.typed(step.removeprefix(FIELD)) if isinstance(shape, FieldsShape) else None
    return typed[1] if typed else None


def _values(fields: FieldSet) -> FieldSet:
    """Return the leaves of a set, without the keys of list items, which a patch has to repeat."""
    leaves: FieldSet = {}
    for step, node in fields.items():
        below = _values(node)
        if step.startswith(KEY):
            with suppress(orjson.JSONDecodeError, TypeError):
                below = recursive_difference(below, {FIELD + name: {} for name in orjson.loads(step.removeprefix(KEY))})
        if step != SELF and (below or not node):
            leaves[step] = below
    return leaves


def _content(kind: KindDefinition, fields: FieldSet) -> FieldSet:
    if not kind.group and kind.kind in ("ConfigMap", "Secret"):
        return {step: node for step, node in fields.items() if step in _KEYED_SECTIONS and node}
    is_only_metadata = not kind.group and kind.kind == "Namespace"
    return {} if is_only_metadata else {step: node for step, node in fields.items() if step != "f:metadata"}


def _has_target(service: Obj) -> bool:
    spec = service.get("spec") or {}
    return bool(spec.get("selector") or spec.get("externalName"))


def _is_complete(kind: KindDefinition, live: Obj, config: Obj) -> bool:
    """Return whether a manifest could create the object, and is not of one that many files share."""
    core_kind = "" if kind.group else kind.kind
    if core_kind == "Node" or ADDS_LABELS in annotations_of(config):
        return False
    if core_kind == "ServiceAccount" and config["metadata"]["name"] == "default":
        return False
    if core_kind == "Service" and live["spec"].get("selector") and not _has_target(config):
        return False
    decoded = decode(kind.schema, deep_copy_json(config))
    errors = list(decoded.errors)
    if not errors and not kind.custom:
        decoded.obj["metadata"] |= {key: live["metadata"][key] for key in ("uid", "creationTimestamp")}
        kind.strategy.prepare_for_create(decoded.obj)
        kind.strategy.default(decoded.obj)
        errors = kind.strategy.validate(decoded.obj)
    # A spec that needs one of several fields, as that of an Ingress does, is reported as a whole.
    return all(error.reason != "FieldValueRequired" and error.field != "spec" for error in errors)
