"""Merge an applied configuration into an object, detect conflicts, and remove the fields that it no longer lists."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from windlass.apimachinery.apply.fieldset import (
    LEAF,
    SELF,
    FieldSet,
    difference,
    intersection,
    paths,
    recursive_difference,
    union_of,
)
from windlass.apimachinery.apply.managers import (
    APPLY,
    BEFORE_FIRST_APPLY,
    UPDATE,
    Entry,
    Writer,
    capped,
    equal_except_times,
    ordered,
)
from windlass.apimachinery.apply.shapes import Comparison, FieldsShape, compare
from windlass.apimachinery.types import Obj


class Conflict(NamedTuple):
    """A field that another manager owns and that would change. `text` names the owner as kubectl prints it."""

    text: str
    path: str


class ConflictsError(Exception):
    """An apply would change fields that other managers own. `conflicts` lists them."""

    def __init__(self, conflicts: Sequence[Conflict]) -> None:
        super().__init__(conflict_message(conflicts))
        self.conflicts = tuple(conflicts)


class Applied(NamedTuple):
    """The object and its managers after an apply."""

    obj: Obj
    entries: list[Entry]


class Operands(NamedTuple):
    """What an apply merges. For an object that the apply creates, `live` and `entries` are empty."""

    live: Obj
    config: Obj
    entries: Sequence[Entry]


class OtherVersions(Protocol):
    """Compares and prunes objects in the other versions of their kind."""

    def differences(self, old: Obj, new: Obj, entries: Sequence[Entry], *, force: bool) -> Mapping[str, Comparison]:
        """Return how a write changes an object in each other version that has an owner."""
        ...

    def prune(self, obj: Obj, fields: FieldSet, api_version: str, owners: Sequence[Entry]) -> Obj:
        """Remove `fields`, which are paths in `api_version`, except those that an owner's fields are converted from."""
        ...


def created(shape: FieldsShape, config: Mapping[str, Any], writer: Writer, now: str) -> list[Entry]:
    """Return the managers of an object that an apply creates."""
    fields = shape.extract(dict(config), added=False) or {}
    return [writer.entry(fields, now)] if fields else []


def apply(  # noqa: PLR0913 - most are keyword-only
    shape: FieldsShape,
    live: Obj,
    config: Obj,
    *,
    entries: Sequence[Entry],
    writer: Writer,
    now: str,
    force: bool,
    versions: OtherVersions | None = None,
) -> Applied:
    """Apply `config` to `live`, modifying neither. Raises ConflictsError unless `force` is set.

    Fields that the writer applied before and no longer lists are removed, unless other managers own them.
    """
    before = list(entries) or _before_first_apply(shape, live, writer, now)
    mine = next((entry for entry in before if writer.owns(entry)), None)
    others = [entry for entry in before if entry is not mine]
    applied = shape.extract(config, added=False) or {}
    merged = shape.merge(live, config)
    owners = [writer.entry(applied, now), *others]
    if mine is not None and mine["fieldsV1"] != applied:
        abandoned = _abandoned(mine, owners)
        if abandoned:
            merged = (
                versions.prune(merged, abandoned, mine["apiVersion"], owners)
                if versions
                else shape.prune(merged, abandoned)
            )
    differs = compare(shape, live, merged)
    by_version = versions.differences(live, merged, others, force=force) if versions else {}
    affected = [(entry, by_version.get(entry["apiVersion"], differs)) for entry in others]
    conflicts = [] if force else _conflicts(affected)
    if conflicts:
        raise ConflictsError(conflicts)
    left = [_without(entry, comparison) for entry, comparison in affected]
    after = [entry for entry in left if entry["fieldsV1"]]
    if applied:
        after.append(writer.entry(applied, now))
    after = ordered(capped(after))
    if mine is not None and not any(differs) and equal_except_times(after, before):
        return Applied(merged, list(entries))
    return Applied(merged, after)


def _before_first_apply(shape: FieldsShape, live: Obj, writer: Writer, now: str) -> list[Entry]:
    """Assign the existing fields to a placeholder manager.

    Conflicts are then detected although their owner is unknown.
    """
    fields = shape.created(live)
    return [Writer(BEFORE_FIRST_APPLY, UPDATE, writer.api_version).entry(fields, now)] if fields else []


def _without(entry: Entry, differs: Comparison) -> Entry:
    fields = difference(recursive_difference(entry["fieldsV1"], differs.removed or {}), differs.changed or {})
    return entry if fields == entry["fieldsV1"] else {**entry, "fieldsV1": fields}


def _abandoned(last: Entry, owners: Sequence[Entry]) -> FieldSet:
    """Return the fields of the last apply that no longer have an owner.

    A nested object stays while a field below it has an owner. A list item is removed with all its fields once the item
    itself has none.
    """
    named: FieldSet = {"f:metadata": LEAF}  # always kept, because every apply has the name
    kept = union_of([named, *(entry["fieldsV1"] for entry in owners)])
    return difference(with_parents(last["fieldsV1"]), with_parents(kept))


def with_parents(fields: FieldSet) -> FieldSet:
    """Return the set with the parent fields of every member added. List items are not added."""
    result: FieldSet = {}
    for step, node in fields.items():
        if step == SELF or not node:
            result[step] = node
        elif step.startswith("f:") and SELF not in node:
            result[step] = {SELF: LEAF, **with_parents(node)}
        else:
            result[step] = with_parents(node)
    return result


def _conflicts(affected: Sequence[tuple[Entry, Comparison]]) -> list[Conflict]:
    """Return the changed fields that others own, by owner."""
    return [
        Conflict(manager_text(entry), path)
        for entry, differs in sorted(affected, key=lambda pair: (pair[0]["manager"], pair[0]["operation"]))
        for path in paths(intersection(entry["fieldsV1"], differs.changed or {}))
    ]


def manager_text(entry: Entry) -> str:
    """Return an owner as kubectl prints it: `"kubectl" using apps/v1`."""
    text = f'"{entry["manager"]}"'
    if entry.get("subresource"):
        text += f' with subresource "{entry["subresource"]}"'
    return text if entry["operation"] == APPLY else f"{text} using {entry['apiVersion']}"


def conflict_message(conflicts: Sequence[Conflict]) -> str:
    """Return the error message for conflicts, in Kubernetes' wording."""
    if len(conflicts) == 1:
        return f"Apply failed with 1 conflict: conflict with {conflicts[0].text}: {conflicts[0].path}"
    by_owner: dict[str, list[str]] = {}
    for conflict in conflicts:
        by_owner.setdefault(conflict.text, []).append(conflict.path)
    lines = [
        line
        for owner, found in sorted(by_owner.items())
        for line in (f"conflicts with {owner}:", *(f"- {path}" for path in found))
    ]
    return f"Apply failed with {len(conflicts)} conflicts: " + "\n".join(lines)
