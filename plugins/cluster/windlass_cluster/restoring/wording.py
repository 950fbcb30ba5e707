"""The text of a plan. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Iterator

import orjson

from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass.wording import shortened

MAX_NAMES = 8
UNLISTED = ("core/events/", "coordination.k8s.io/leases/", "windlass.dev/")
"""The keys that change all the time, and Windlass's own records."""


def describe_plan(restore: Restore) -> list[str]:
    """Return the lines of a plan. There are none if the restore only fills an empty store, or changes nothing."""
    changes = _changes(restore.present, restore.objects) if restore.present else ()
    lines = [
        *_block("plan:", [*changes, *restore.notes]),
        *_block("these have access again, even if it was revoked after the backup:", sorted(restore.access)),
        *(f"warning: {warning}" for warning in restore.warnings),
    ]
    return list(map(_printable, lines))


def _printable(line: str) -> str:
    """Keep a tenant's text, such as a binding's subject, from forging or hiding lines."""
    return "".join(character if character.isprintable() else repr(character)[1:-1] for character in line)


def _block(heading: str, lines: list[str]) -> list[str]:
    return [heading, *(f"  {line}" for line in lines)] if lines else []


def _changes(present: StoredObjects, planned: StoredObjects) -> Iterator[str]:
    before = present.encoded()
    after = planned.encoded()
    rewritten = (key for key in before.keys() & after.keys() if before[key] != after[key])
    yield from _by_resource("bring back", after.keys() - before.keys())
    yield from _by_resource("revert", (key for key in rewritten if _declared(before[key]) != _declared(after[key])))
    yield from _by_resource("delete", before.keys() - after.keys())


def _declared(value: bytes) -> object:
    """Return an object without what the cluster maintains."""
    obj = orjson.loads(value)
    metadata = [obj["metadata"].get(key) for key in ("uid", "labels", "annotations", "deletionTimestamp")]
    return {**obj, "metadata": metadata, "status": None}


def _by_resource(action: str, keys: Iterable[str]) -> Iterator[str]:
    by_plural = defaultdict(list)
    for key in sorted(keys):
        if not key.startswith(UNLISTED):
            plural, _, name = key.partition("/")[2].partition("/")
            by_plural[plural].append(name.removeprefix("_/"))
    for plural, names in by_plural.items():
        yield f"{action} {plural}: {shortened(names, MAX_NAMES)}"
