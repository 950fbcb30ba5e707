"""Update `metadata.managedFields` for a write.

The rules follow Kubernetes' structured merge (KEP-555). An update takes sole ownership of the fields that it changes.
An apply owns the fields that it lists, and shares them with managers that set the same values. A removed field has no
owner. Entries are kept in their wire format.
"""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import orjson

from windlass.apimachinery.apply.fieldset import FieldSet, difference, is_field_set, recursive_difference, union
from windlass.apimachinery.apply.shapes import Comparison

Entry = dict[str, Any]
APPLY = "Apply"
UPDATE = "Update"
BEFORE_FIRST_APPLY = "before-first-apply"
"""The manager of the fields that an object without managed fields had at its first apply."""
ANCIENT_CHANGES = "ancient-changes"
MAX_UPDATE_MANAGERS = 10
"""How many updaters keep their own entry, as in Kubernetes. Older ones are merged into one for each API version."""
# Kubernetes' limit on the length of a field manager's name.
MAX_MANAGER = 128


class Writer(NamedTuple):
    """A manager's identity: name, operation, API version and subresource. The version does not distinguish appliers."""

    manager: str
    operation: str
    api_version: str
    subresource: str = ""

    def owns(self, entry: Entry) -> bool:
        """Return whether an entry is the writer's own."""
        return (
            entry["manager"] == self.manager
            and entry["operation"] == self.operation
            and entry.get("subresource", "") == self.subresource
            and (self.operation == APPLY or entry["apiVersion"] == self.api_version)
        )

    def entry(self, fields: FieldSet | orjson.Fragment, time: str) -> Entry:
        """Return the writer's entry. `fields` may already be encoded."""
        result = {
            "manager": self.manager,
            "operation": self.operation,
            "apiVersion": self.api_version,
            "time": time,
            "fieldsType": "FieldsV1",
            "fieldsV1": fields,
        }
        return {**result, "subresource": self.subresource} if self.subresource else result


def after_update(
    entries: Sequence[Entry],
    writer: Writer,
    differs: Comparison,
    now: str,
    by_version: Mapping[str, Comparison] | None = None,
) -> list[Entry]:
    """Return the entries after an update with this difference. `by_version` has the difference in other versions."""
    changed = differs.changed or {}
    removed = differs.removed or {}
    if not changed and not removed:
        return list(entries)
    kept: list[Entry] = []
    own: FieldSet = {}
    mine: Entry | None = None
    for entry in entries:
        taken, gone = by_version.get(entry["apiVersion"], differs) if by_version else differs
        fields = recursive_difference(entry["fieldsV1"], gone) if gone else entry["fieldsV1"]
        if writer.owns(entry):
            own = fields
            mine = entry
        elif fields := difference(fields, taken or {}):
            kept.append(entry if fields is entry["fieldsV1"] else {**entry, "fieldsV1": fields})
    own = union(own, changed)
    if not own:
        return kept
    entry = writer.entry(own, now if changed or mine is None else mine.get("time", now))
    in_order = not kept or _order(kept[-1]) < _order(entry)
    kept.append(entry)
    return kept if in_order and len(kept) <= MAX_UPDATE_MANAGERS else ordered(capped(kept))


def capped(entries: list[Entry]) -> list[Entry]:
    """Merge the oldest updaters of each version into one entry, until there are few enough."""
    updaters = sorted((entry for entry in entries if entry["operation"] == UPDATE), key=_age)
    excess = len(updaters) - MAX_UPDATE_MANAGERS
    if excess <= 0:
        return entries
    first: dict[str, Entry] = {}
    buckets: dict[str, Entry] = {
        entry["apiVersion"]: entry for entry in updaters if entry["manager"] == ANCIENT_CHANGES
    }
    gone: list[Entry] = []
    for entry in updaters:
        version = entry["apiVersion"]
        if excess <= 0:
            break
        if buckets.get(version) is entry or version not in first:
            first.setdefault(version, entry)
            continue
        bucket = buckets.get(version)
        older = bucket or first[version]
        gone += [entry, older]
        fields = union(older["fieldsV1"], entry["fieldsV1"])
        buckets[version] = Writer(ANCIENT_CHANGES, UPDATE, version).entry(fields, entry.get("time", ""))
        excess -= 1
    dropped = {id(entry) for entry in gone}
    candidates = {id(entry): entry for entry in (*entries, *buckets.values())}
    return [entry for key, entry in candidates.items() if key not in dropped]


def _order(entry: Entry) -> tuple[str, str, str, str, str]:
    return (entry["operation"], *_age(entry))


def _age(entry: Entry) -> tuple[str, str, str, str]:
    return entry.get("time") or "", entry["manager"], entry["apiVersion"], entry.get("subresource", "")


def ordered(entries: list[Entry]) -> list[Entry]:
    """Return the entries in the order in which Kubernetes keeps them: appliers first, then by time."""
    if len(entries) < 2:
        return entries
    return sorted(entries, key=_order)


def readable(value: Any) -> list[Entry] | None:
    """Return the entries that a client sent, or None if they are malformed."""
    if not isinstance(value, list) or not all(_is_entry(entry) for entry in value):
        return None
    return [
        {
            "manager": entry["manager"],
            "operation": entry["operation"],
            "apiVersion": entry.get("apiVersion", ""),
            **entry,
        }
        for entry in value
    ]


def is_reset(value: Any) -> bool:
    """Return whether a client requests that all managers be cleared, with a list of one empty entry."""
    return bool(value == [{}])


def _is_entry(entry: Any) -> bool:
    return (
        isinstance(entry, dict)
        and entry.get("operation") in (APPLY, UPDATE)
        and entry.get("fieldsType") == "FieldsV1"
        and all(isinstance(entry.get(key, ""), str) for key in ("apiVersion", "time", "subresource"))
        and is_manager(entry.get("manager", ""))
        and is_field_set(entry.get("fieldsV1"))
    )


def is_manager(name: Any) -> bool:
    """Return whether a value is a valid manager name."""
    return isinstance(name, str) and 0 < len(name) <= MAX_MANAGER and name.isprintable()


def equal_except_times(left: Sequence[Entry], other: Sequence[Entry]) -> bool:
    """Return whether two lists of entries are equal except for their timestamps."""
    return _without_times(left) == _without_times(other)


def _without_times(entries: Sequence[Entry]) -> list[tuple[str, str, str, str, FieldSet]]:
    return sorted(
        (
            (
                entry["operation"],
                entry["manager"],
                entry.get("apiVersion", ""),
                entry.get("subresource", ""),
                entry["fieldsV1"],
            )
            for entry in entries
        ),
        key=lambda item: item[:4],
    )
