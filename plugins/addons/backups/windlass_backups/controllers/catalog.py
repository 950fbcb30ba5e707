"""Plans which snapshots of a repository are forgotten, and which VolumeBackups stand for the others. Pure.

A snapshot belongs to the UID of a namespace, so a new namespace with the name of a deleted one gets nothing.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from windlass import Obj, ObjView
from windlass.clock import Gap
from windlass.objects import annotations_of, namespaced_name
from windlass_backups.controllers.retention import has_expired, kept_ids, snapshot_id
from windlass_backups.names import FINISHED, IMPORTED, OTHER_WRITER, is_stored, phase_of

MAX_NAME_PREFIX = 240


@dataclass(frozen=True, slots=True)
class Observed:
    """`stored` are the VolumeBackups that the repository's snapshots describe, and `objects` those in the API.

    `settled` are the UIDs of the objects that were complete before the repository was listed. `namespaces` has names by
    UID, and `pinned` the snapshots that restores need.
    """

    repository: Obj
    stored: Sequence[Obj]
    objects: Sequence[Obj]
    settled: Collection[str]
    namespaces: Mapping[str, str]
    repository_names: Collection[str]
    pinned: Collection[str]
    has_claim: Callable[[str, str], bool]
    now: datetime
    steady_now: datetime | None
    gaps: Sequence[Gap] = ()


@dataclass(slots=True)
class CatalogPlan:
    """`complete` pairs an existing object with the status that it lacks, and `annotate` with its other writer or None.

    `forget` has IDs of snapshots.
    """

    create: list[Obj] = field(default_factory=list)
    complete: list[tuple[Obj, Obj]] = field(default_factory=list)
    annotate: list[tuple[Obj, str | None]] = field(default_factory=list)
    delete: list[Obj] = field(default_factory=list)
    forget: set[str] = field(default_factory=set)


def represented_id(backup: ObjView) -> str:
    """Return the snapshot that a VolumeBackup stands for, or '' if it has none."""
    if is_stored(backup):
        return str(backup["status"].get("snapshotID", ""))
    return annotations_of(backup).get(IMPORTED, "")


def had_concurrent_writer(backup: ObjView) -> bool:
    """Return whether another node started to write during a backup. Its node may have completed the upload anyway."""
    status = backup.get("status") or {}
    return status.get("reason") == "SharedVolume" and "node" in status


def plan_catalog(observed: Observed) -> CatalogPlan:
    """Return the changes for one repository. Another cluster's snapshots are listed, and never forgotten."""
    owners = {**observed.repository["spec"].get("formerNamespaces", {}), **observed.namespaces}
    by_name = {namespaced_name(backup): backup for backup in observed.objects}
    kept, dropped = _apply_retention(observed, owners, by_name)
    plan = CatalogPlan()
    plan.forget = {snapshot_id(backup) for backup in dropped if not _other_writer(backup)}
    existing = set(observed.namespaces.values())
    missing = {}
    for backup in kept:
        namespace = owners.get(backup["status"]["namespaceUID"])
        if namespace in existing:
            missing[namespace, snapshot_id(backup)] = backup
    wanted = set(missing)
    name = observed.repository["metadata"]["name"]
    for obj in observed.objects:
        repository = (obj.get("status") or {}).get("repository") or obj["spec"].get("repository")
        key = (obj["metadata"]["namespace"], represented_id(obj))
        stored = missing.pop(key, None)
        if stored and _other_writer(stored) != _other_writer(obj):
            plan.annotate.append((obj, _other_writer(stored)))
        # The repository may have been added again under another name.
        if stored and (phase_of(obj) not in FINISHED or repository not in observed.repository_names):
            plan.complete.append((obj, stored["status"]))
        elif repository == name and key not in wanted and obj["metadata"]["uid"] in observed.settled:
            plan.delete.append(obj)
    taken = set(by_name)
    for (namespace, _), backup in reversed(missing.items()):
        plan.create.append(_placed(backup, namespace, taken))
        taken.add(namespaced_name(plan.create[-1]))
    return plan


def _apply_retention(
    observed: Observed, owners: Mapping[str, str], by_name: Mapping[tuple[str, str], Obj]
) -> tuple[list[Obj], list[Obj]]:
    """Return the stored backups that stay, and those that do not. One whose node has not reported yet is in neither."""
    represented = {represented_id(obj) for obj in observed.objects}
    series: defaultdict[tuple[str, str, str | None], list[Obj]] = defaultdict(list)
    kept: list[Obj] = []
    dropped: list[Obj] = []
    for backup in observed.stored:
        # A snapshot that no object represents may be the upload of an unfinished or failed task of the same name.
        task = None if snapshot_id(backup) in represented else by_name.get(namespaced_name(backup))
        is_inconsistent = (
            task is not None
            and had_concurrent_writer(task)
            and backup["status"]["pointInTime"] >= task["status"]["startTime"]
        )
        if is_inconsistent:
            dropped.append(backup)
        elif task is None or phase_of(task) in FINISHED:
            series[backup["status"]["namespaceUID"], backup["spec"]["claimName"], _other_writer(backup)].append(backup)
    retention = observed.repository["spec"]["retention"]
    for (namespace_uid, claim_name, _), backups in series.items():
        is_deleted = not observed.has_claim(owners.get(namespace_uid, ""), claim_name)
        is_expired = is_deleted and has_expired(backups, retention, observed.steady_now, observed.gaps)
        ids = set() if is_expired else kept_ids(backups, retention, observed.now)
        for backup in backups:
            if snapshot_id(backup) in ids or snapshot_id(backup) in observed.pinned:
                kept.append(backup)
            else:
                dropped.append(backup)
    return kept, dropped


def _other_writer(backup: ObjView) -> str | None:
    return annotations_of(backup).get(OTHER_WRITER)


def _placed(backup: Obj, namespace: str, taken: Collection[tuple[str, str]]) -> Obj:
    """Return a backup in its present namespace, under a name that is free."""
    name = backup["metadata"]["name"]
    if (namespace, name) in taken:
        name = f"{name[:MAX_NAME_PREFIX].rstrip('.-')}-{snapshot_id(backup)[:8]}"
    return {**backup, "metadata": {**backup["metadata"], "namespace": namespace, "name": name}}
