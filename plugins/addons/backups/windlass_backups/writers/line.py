"""Which snapshots of a repository are a writer's own, and whether another has replaced it. Pure.

A writer is one copy of a cluster, the original or a restored one. Its line, as in a line of descent, is the snapshots
that it has written, and those that it has inherited from its ancestors.

A takeover is recorded as an empty snapshot. Takeovers are ordered by a counter, so no two clocks are compared. The
record has the time of each ancestor's last snapshot: what an ancestor writes before it notices the takeover is not
inherited.
"""

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from windlass_backups.restic.repository import Snapshot
from windlass_backups.tags import CLUSTER
from windlass_backups.writers.identity import Writer, origin_of

GENERATION = "takeover"
INHERITED = "inherited"


@dataclass(frozen=True, slots=True, order=True)
class Line:
    """A writer in one repository. `inherited` has the Unix time up to which it owns each ancestor's snapshots."""

    generation: int
    writer_id: str
    inherited: Mapping[str, float] = field(compare=False)
    needs_record: bool = False
    is_replaced: bool = False

    def has(self, snapshot: Snapshot) -> bool:
        """Return whether a snapshot is the writer's own, or an inherited one."""
        author = snapshot.tags.get(CLUSTER, "")
        is_inherited = author in self.inherited and snapshot.time.timestamp() <= self.inherited[author]
        return author == self.writer_id or is_inherited

    def record_tags(self) -> dict[str, str]:
        """Return the tags of the snapshot that records the takeover."""
        return {CLUSTER: self.writer_id, GENERATION: str(self.generation), INHERITED: json.dumps(self.inherited)}


def line_of(writer: Writer, snapshots: Sequence[Snapshot]) -> Line:
    """Return a writer's line. Until its takeover is recorded, it inherits all that its predecessor writes."""
    records = _takeovers(writer.id, snapshots)
    latest = records[-1] if records else Line(0, origin_of(writer.id), {})
    by_writer = {record.writer_id: record for record in records}
    own = by_writer.get(writer.id)
    if own:
        return Line(own.generation, writer.id, own.inherited, is_replaced=latest.writer_id != writer.id)
    if not writer.ancestors:
        return Line(0, writer.id, {}, is_replaced=bool(records))
    inherited = {ancestor: _last_time(ancestor, snapshots) for ancestor in writer.ancestors}
    for record in filter(None, map(by_writer.get, writer.ancestors)):
        inherited |= record.inherited
    is_replaced = writer.id in latest.inherited  # it was lost before it reached this repository
    return Line(latest.generation + 1, writer.id, inherited, needs_record=not is_replaced, is_replaced=is_replaced)


def recorded_writer(writer_id: str, snapshots: Sequence[Snapshot]) -> Writer:
    """Return a writer as the repository knows it."""
    records = {record.writer_id: record for record in _takeovers(writer_id, snapshots)}
    return Writer(writer_id, tuple(records[writer_id].inherited) if writer_id in records else ())


def current_writer(relative_id: str, snapshots: Sequence[Snapshot]) -> Writer:
    """Return the last to take over among the writers that have the same origin as another."""
    records = _takeovers(relative_id, snapshots)
    return recorded_writer(records[-1].writer_id if records else origin_of(relative_id), snapshots)


def _takeovers(relative_id: str, snapshots: Sequence[Snapshot]) -> list[Line]:
    """Return the takeovers among the writers with the same origin, in order. Other snapshots lack these tags."""
    records = []
    for tags in (snapshot.tags for snapshot in snapshots):
        with suppress(KeyError, ValueError, TypeError, AttributeError):
            inherited = {ancestor: float(until) for ancestor, until in json.loads(tags[INHERITED]).items()}
            records.append(Line(int(tags[GENERATION]), tags[CLUSTER], inherited))
    return sorted(record for record in records if origin_of(record.writer_id) == origin_of(relative_id))


def _last_time(writer_id: str, snapshots: Sequence[Snapshot]) -> float:
    times = (snapshot.time.timestamp() for snapshot in snapshots if snapshot.tags.get(CLUSTER) == writer_id)
    return max(times, default=0.0)
