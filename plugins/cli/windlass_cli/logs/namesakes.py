"""Leaves out the pods of earlier objects that had the same name. Pure."""

from collections.abc import Sequence

from windlass import Obj
from windlass.clock import parse_rfc3339


def of_one_object(records: Sequence[Obj], kind: str, obj: Obj) -> list[Obj]:
    """Of the objects that have had one name, keep the records of `obj`, or of the newest one if `obj` is {}."""

    def uid_of(record: Obj) -> str:
        return str(next((owner for owner in record["owners"] if owner["kind"] == kind), record)["uid"])

    uid = obj["metadata"]["uid"] if obj else uid_of(_newest_first(records)[0])
    return [record for record in records if uid_of(record) == uid]


def of_newest_owners(records: Sequence[Obj], selecting: Obj) -> list[Obj]:
    """Of the records that match a selector, keep those of existing pods, and of the newest workload with each name.

    `selecting` is the object with the selector, such as a Service, or {}. It has no part in pods from before its time.
    """
    newest: dict[tuple[str, str], str] = {}
    kept = []
    for record in _newest_first(records):
        owner = record["owners"][-1] if record["owners"] else record
        newest_uid = newest.setdefault((owner.get("kind", "Pod"), owner["name"]), owner["uid"])
        is_earlier = owner["uid"] != newest_uid or _has_finished_before(record, selecting)
        if not (record["deleted"] and is_earlier):
            kept.append(record)
    return kept


def _newest_first(records: Sequence[Obj]) -> list[Obj]:
    """Sort by creation. The server sorts by the end, and an earlier object's pod may be the last to terminate."""
    return sorted(records, key=lambda record: record["created"], reverse=True)


def _has_finished_before(record: Obj, obj: Obj) -> bool:
    if not obj or not record["finished"]:
        return False
    return parse_rfc3339(record["finished"]) < parse_rfc3339(obj["metadata"]["creationTimestamp"])
