"""Finds and sums records. Stored ones are read page by page, so that a long history delays no other request."""

import math
from collections import defaultdict
from collections.abc import AsyncGenerator, AsyncIterator, Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass, field

from windlass import Obj, ObjView, UnavailableError
from windlass.aio import each
from windlass.apis.resources import NAMESPACES, PODS
from windlass.client import list_pages
from windlass.clock import parse_rfc3339
from windlass.objects import LabelSelector, is_terminal
from windlass.plugin.apiserver import ServerContext
from windlass_history.server import origins, records
from windlass_history.server.recorder import Recorder
from windlass_history.server.replication import Replication
from windlass_history.server.tables import ERASED, PAGE, Kind, Position, Tables, terms_of

SLACK_SECONDS = 3600
"""Records are indexed by the time at which they were written, and a node may have measured a later end."""


@dataclass(frozen=True, slots=True)
class Selection:
    """The records that a request wants and may read. `namespace_uid` excludes earlier namespaces of the same name."""

    namespace: str = ""
    namespace_uid: str = ""
    terms: Sequence[str] = ()
    labels: LabelSelector = field(default_factory=LabelSelector)
    fields: Mapping[str, object] = field(default_factory=dict)
    since: float = 0.0
    until: float = math.inf

    @property
    def indexed_terms(self) -> list[str]:
        """The terms that every selected record has."""
        exact = (rule for rule in self.labels.requirements if rule.operator == "in" and len(rule.values) == 1)
        return [*self.terms, *(f"{rule.key}={value}" for rule in exact for value in rule.values)]

    def matches(self, record: Obj) -> bool:
        """Return whether a record is selected."""
        return (
            self.namespace in ("", record["namespace"])
            and self.namespace_uid in ("", record["namespaceUid"])
            and all(record[name] == value for name, value in self.fields.items())
            and (record["finished"] is None or record["finished"] >= self.since)
            and min(record["created"], record["started"] or self.until) <= self.until
            and self.labels.matches(record["labels"])
            and (not self.terms or terms_of(record).issuperset(self.terms))
        )


Order = tuple[float, float, str]


def order_of(record: Obj) -> Order:
    """Return a record's sort key. A deleted pod has the time with which it is indexed, and a running one is last."""
    return record.get("time") or record["finished"] or math.inf, record["created"], record["uid"]


def _measured(tables: Tables, found: Sequence[Obj]) -> list[Obj]:
    """Add the measurement of each pod's own node. What another node has sent for it does not count."""
    measurements = tables.measurements([record["uid"] for record in found])
    return [records.measured(record, measurements.get((record["uid"], record["node"]), {})) for record in found]


def _stored(tables: Tables, uid: str) -> Obj | None:
    found = [entry.data for entry in tables.get(Kind.POD, uid) if entry.version < ERASED]
    return found[0] if found else None


def _find(tables: Tables, uid: str) -> Obj | None:
    stored = _stored(tables, uid)
    return _measured(tables, [stored])[0] if stored else None


def _page(tables: Tables, selection: Selection, before: Position) -> tuple[list[Obj], Position | None]:
    rows = tables.records(selection.namespace, selection.indexed_terms, selection.since - SLACK_SECONDS, before)
    entries = [row.entry for row in rows if row.entry.version < ERASED]
    for entry in entries:
        entry.data.update(time=entry.time, deleted=True)
    found = list(filter(selection.matches, _measured(tables, [entry.data for entry in entries])))
    if len(rows) < PAGE:
        return found, None
    return found, (rows[-1].entry.time, rows[-1].seq)


def _completed(tables: Tables, described: Sequence[Obj]) -> list[Obj]:
    """Complete the records of existing pods. A finished one's stored record is better: its claims may be released."""
    completed = []
    for record in described:
        stored = None if record["finished"] is None else _stored(tables, record["uid"])
        completed.append(stored or origins.attribute(tables, record))
    return _measured(tables, completed)


class Queries:
    """Reads one server's records. Every method raises ApiError."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._recorder = server.shared(Recorder)
        self._database = self._recorder.database

    async def catch_up(self) -> None:
        """Fetch what other servers have recorded, so that every server gives the same response."""
        with suppress(UnavailableError):  # a full disk can still be read
            await self._recorder.flush()
        await self._server.shared(Replication).fetch()

    async def existing(self, selection: Selection) -> AsyncIterator[Obj]:
        """Yield the records of the pods that are in the API."""
        if selection.fields.get("deleted"):
            return
        names = [term.removeprefix("pod/") for term in selection.terms if term.startswith("pod/")]
        options = {
            "label_selector": str(selection.labels),
            "field_selector": f"metadata.name={names[0]}" if names else "",
        }
        async for page in list_pages(self._server.client, PODS, selection.namespace, **options):
            for record in filter(selection.matches, await self._describe(page["items"])):
                yield record

    async def _describe(self, pods: Sequence[ObjView]) -> list[Obj]:
        reader = self._server.reader
        now = self._server.clock.now().timestamp()
        described = [records.describe(pod, reader, ended=now if is_terminal(pod) else None) for pod in pods]
        return [record | {"deleted": False} for record in await self._database.run(_completed, described)]

    async def deleted(self, selection: Selection, start: float = math.inf) -> AsyncGenerator[Obj]:
        """Yield the records of the other pods, newest first from the time `start`."""
        before: Position | None = start, 2**62
        while before is not None:
            page, before = await self._database.run(_page, selection, before)
            for record in page:
                if not self._pod_of(record):
                    yield record

    async def every(self, selection: Selection) -> AsyncIterator[Obj]:
        """Yield the existing pods, and then the deleted ones. One that is deleted meanwhile appears once."""
        seen = set()
        async for record in self.existing(selection):
            seen.add(record["uid"])
            yield record
        async for record in self.deleted(selection):
            if record["uid"] not in seen:
                yield record

    async def newest(self, selection: Selection, limit: int, after: Order | None) -> tuple[list[Obj], bool]:
        """Return the newest records that precede `after`, and whether there are more."""

        def is_due(record: Obj) -> bool:
            return after is None or order_of(record) < after

        found = {record["uid"]: record async for record in self.existing(selection) if is_due(record)}
        ends: list[float] = []
        async with aclosing(self.deleted(selection, after[0] if after else math.inf)) as deleted:
            async for record in deleted:
                if len(ends) > limit and record["time"] < ends[-1]:  # equal ends are in no order
                    break
                if is_due(record):
                    found[record["uid"]] = record
                    ends.append(record["time"])
        return sorted(found.values(), key=order_of, reverse=True)[:limit], len(found) > limit

    def _pod_of(self, record: Obj) -> ObjView | None:
        pod = self._server.reader.get(PODS.qualified, record["namespace"], record["name"])
        return pod if pod is not None and pod["metadata"]["uid"] == record["uid"] else None

    async def find(self, uid: str, namespace: str, name: str) -> Obj | None:
        """Return the record of a pod in any namespace. The other arguments only help to find an existing one."""
        pod = self._pod_of({"uid": uid, "namespace": namespace, "name": name})
        stored = await self._database.run(_find, uid) if pod is None else None
        if stored:
            return stored | {"deleted": self._pod_of(stored) is None}
        if pod is None and not name:
            pod = await self._search(uid, namespace)
        return None if pod is None else (await self._describe([pod]))[0]

    async def _search(self, uid: str, namespace: str) -> ObjView | None:
        async for pod in each(self._server.reader.list(PODS.qualified, namespace), records.PARSE_COST):
            if pod["metadata"]["uid"] == uid:
                return pod
        return None

    async def incomplete_before(self, selection: Selection) -> float | None:
        """Return the time before which the budget has evicted records that the selection may have included."""
        namespace = self._server.reader.get(NAMESPACES.qualified, "", selection.namespace)
        created = parse_rfc3339(namespace["metadata"]["creationTimestamp"]).timestamp() if namespace else 0
        gaps = await self._database.run(Tables.of_kind, Kind.GAP)
        times = [gap.time for gap in gaps if selection.namespace in ("", gap.namespace)]
        return max((time for time in times if time >= max(selection.since, created)), default=None)


async def total_usage(found: AsyncIterator[Obj], by: str, since: float, until: float, now: float) -> list[Obj]:
    """Sum the part of each pod that falls into a period. CPU time is taken as even over a pod's life."""
    groups: dict[str, Obj] = defaultdict(
        lambda: {"pods": 0, "seconds": 0.0, "cpuSeconds": 0.0, "peakMemoryBytes": 0, "deviceSeconds": {}}
    )
    async for record in found:
        if record["started"] is None or record["started"] > until:
            continue
        end = record["finished"] or now
        seconds = records.overlap_seconds(record, since, min(until, end))
        life = records.overlap_seconds(record, 0, end)
        total = groups[record[by]]
        total["pods"] += 1
        total["seconds"] += seconds
        total["cpuSeconds"] += (record["cpuSeconds"] or 0) * (seconds / life if life else 1)
        total["peakMemoryBytes"] = max(total["peakMemoryBytes"], record["peakMemoryBytes"] or 0)
        for name, count in record["devices"].items():
            total["deviceSeconds"][name] = total["deviceSeconds"].get(name, 0) + count * seconds
    return [{"name": name, **total} for name, total in sorted(groups.items())]
