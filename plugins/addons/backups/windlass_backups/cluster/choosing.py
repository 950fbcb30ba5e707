"""Chooses the cluster's backup that is restored, and the backups of volumes that belong to it. Pure."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from windlass.errors import BackupError
from windlass_backups.cluster.snapshots import as_scheduled_backup, cluster_backups
from windlass_backups.last_good import last_good
from windlass_backups.restic.repository import Snapshot
from windlass_backups.tags import CLUSTER
from windlass_backups.writers.identity import Writer, origin_of
from windlass_backups.writers.line import current_writer, line_of, recorded_writer


@dataclass(frozen=True, slots=True)
class Choice:
    """The cluster's backup, the writer that the restored cluster is, and the snapshots that it inherits."""

    snapshot: Snapshot
    writer: Writer
    inherited: Sequence[Snapshot]
    warnings: Sequence[str]


def choose(snapshots: Sequence[Snapshot], wanted_id: str, standby: str, now: datetime) -> Choice:
    """Choose the backup whose ID starts with `wanted_id`, or else the last good one. Raises BackupError."""
    matching = [snapshot for snapshot in cluster_backups(snapshots) if snapshot.id.startswith(wanted_id)]
    if not matching:
        raise BackupError(f"the repository has no backup of a cluster {wanted_id}".strip())
    by_origin = defaultdict(list)
    for snapshot in matching:
        by_origin[origin_of(snapshot.tags[CLUSTER])].append(snapshot)
    choices = [_choose_among(related, snapshots, standby, now) for related in by_origin.values()]
    if len(choices) > 1:
        listed = ", ".join(_describe(choice.snapshot) for choice in choices)
        raise BackupError(f"the repository has several clusters. Give the latest backup of one as --snapshot: {listed}")
    return choices[0]


def _choose_among(related: Sequence[Snapshot], snapshots: Sequence[Snapshot], standby: str, now: datetime) -> Choice:
    """Choose among `related`, the backups of one cluster and of its restored copies, oldest first.

    A writer is one such copy, and its line is the snapshots that it has written or inherited.
    """
    writer = current_writer(related[0].tags[CLUSTER], snapshots)
    if not any(map(line_of(writer, snapshots).has, related)):
        # The current writer has none of these backups, as when --snapshot names one of a replaced writer.
        writer = recorded_writer(related[-1].tags[CLUSTER], snapshots)
    line = line_of(writer, snapshots)
    candidates = {snapshot.id: snapshot for snapshot in reversed(related) if line.has(snapshot)}
    good = last_good(map(as_scheduled_backup, candidates.values()), None, now)
    assert good is not None
    chosen = candidates[good.backup["status"]["snapshotID"]]
    warnings = [f"the cluster's {warning}" for warning in good.warnings]
    if not line.has(related[-1]):
        warnings.append(
            f"the cluster's backup {_describe(related[-1])} is newer, but another cluster had replaced its writer. "
            "To restore it, give it as --snapshot"
        )
    return Choice(chosen, writer.successor(standby), list(filter(line.has, snapshots)), warnings)


def _describe(snapshot: Snapshot) -> str:
    return f"{snapshot.id[:8]} of {snapshot.time:%Y-%m-%d %H:%M} UTC"
