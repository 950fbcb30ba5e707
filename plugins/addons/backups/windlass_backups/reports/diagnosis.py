"""The checks of claims, repositories and old copies. `windlass status` and `doctor` know the reasons of the notes."""

from collections import defaultdict
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any

from windlass import Obj
from windlass.apis.resources import NAMESPACES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.clock import is_future, parse_rfc3339
from windlass.objects import annotations_of
from windlass.objects.schedules import Schedule
from windlass_backups.builtin_objects import condition_of, is_short_lived, lacks_storage
from windlass_backups.moves.model import OLD_COPY, is_old_copy
from windlass_backups.names import BACKUPS, REPOSITORIES, Phase, phase_of, schedule_of
from windlass_backups.ordering import time_of
from windlass_backups.reports import uncovered
from windlass_backups.state import ClaimBackups, claim_state, is_scheduled
from windlass_backups.wording import FREE_SPACE_ADVICE, age_text, describe_backup, describe_task
from windlass_backups.writers.identity import CONDITION as WRITABLE
from windlass_diagnosis import Check, Problem
from windlass_kinds.objects.volumes import claim_ref, is_bound

MAX_DELAY = timedelta(hours=1)
SLACK = timedelta(minutes=1)
CONDITIONS = {
    "Ready": "The repository cannot be used",
    "Checked": "The repository's last check failed",
    "Pruned": "Old backups could not be removed",
    "ClusterBackedUp": "The cluster could not be backed up",
    "ClusterBackupComplete": "A part of the cluster could not be backed up",
    "ImagesBackedUp": "Images could not be backed up",
    "Listed": "No old backup is removed",
}
MANAGER = "Check with `windlass status` that a manager runs, and read its log."


async def examine_claim(claim: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Yield the age of a claim's last good backup, and what keeps it from getting a newer one."""
    if not is_bound(claim) and not await _has_server_fault(claim, cluster):
        async for problem in _old_copies_in_the_way("ProvisioningFailed", cluster):
            yield problem
    if not is_bound(claim) or is_short_lived(claim):
        return
    name = claim["metadata"]["name"]
    namespace = claim["metadata"]["namespace"]
    repositories = None
    by_claim = {}
    with cluster.optional():  # tenants cannot read repositories
        repositories = await cluster.find(REPOSITORIES)
    if repositories != []:  # None means that they are unknown, so there may be backups
        with cluster.optional():
            by_claim = await cluster.once(
                ("backups by claim", namespace), lambda: _backups_by_claim(namespace, cluster)
            )
    if not repositories and not by_claim:
        return
    state = claim_state(claim, by_claim.get(name, ()), cluster.now)
    for problem in _explain(state, f"{name} -n {namespace}", cluster.now):
        yield problem
    if repositories and not state.failure:
        with cluster.optional():
            found = await cluster.get(NAMESPACES, namespace)
            covering = [repository for repository in repositories if found and is_scheduled(claim, found, repository)]
            for problem in _overdue(claim, state, covering, cluster.now):
                yield problem


async def examine_pod(pod: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Add to the advice for a pod whose volume fits on no node."""
    if lacks_storage(pod):
        async for problem in _old_copies_in_the_way("Unschedulable", cluster):
            yield problem


async def _has_server_fault(claim: Obj, cluster: Any) -> bool:
    """Return whether a remote share has refused a claim for another reason than space."""
    if annotations_of(claim).get("volume.kubernetes.io/storage-provisioner") != "windlass.dev/remote":
        return False
    events = await cluster.warnings(claim, "ProvisioningFailed")
    message = events[0].get("message", "").lower() if events else ""
    return not any(words in message for words in ("no space", "free space", "quota", "is full", "insufficient storage"))


async def _old_copies_in_the_way(reason: str, cluster: Any) -> AsyncIterator[Problem]:
    """Add to the advice for a lack of space. An old copy reserves its whole capacity on its node."""
    with cluster.optional():  # tenants cannot read volumes
        if any(map(is_old_copy, await cluster.find(PERSISTENTVOLUMES))):
            yield Problem(reason, "", f"{FREE_SPACE_ADVICE}.", extends=True)


async def _backups_by_claim(namespace: str, cluster: Any) -> Mapping[str, list[Obj]]:
    by_claim = defaultdict(list)
    async for backup in cluster.scan(BACKUPS, namespace):
        backup["metadata"].pop("managedFields", None)
        by_claim[backup["spec"]["claimName"]].append(backup)
    return by_claim


def _explain(state: ClaimBackups, arguments: str, now: datetime) -> Iterator[Problem]:
    back_up = f"`windlass volumes backup {arguments}`"
    chosen = state.last_good
    if chosen:
        evidence = [f"last good {describe_backup(chosen.backup, now)}", *filter(None, [chosen.objection])]
        evidence += chosen.warnings
        taken = time_of(chosen.backup)
        age = "of unknown age" if is_future(taken, now) else f"{age_text(taken, now)} old"
        yield Problem(
            "BackupAge", f"Its last good backup is {age}.", f"For a newer one, run {back_up}.", severity="note"
        )
        if is_future(taken, now):
            cause = f"Its last good backup is dated {age_text(now, taken)} in the future."
            yield Problem("BackupFromFuture", cause, f"Correct the clocks, and run {back_up}.", severity="warning")
        fix = f"If the node is lost, `windlass volumes move {arguments} --from-backup` restores that backup on another."
        yield Problem("VolumeNodeLost", "", fix, evidence, extends=True)
    else:
        evidence = ["the claim has no good backup"]
        fix = f"Run {back_up}, or give a BackupRepository a schedule."
        yield Problem("BackupMissing", "It has no backup.", fix, severity="note")
        yield Problem("VolumeNodeLost", "", "", evidence, extends=True)
    if state.failure:
        status = state.failure["status"]
        cause = f"Its last backup failed ({status.get('reason')}): {status.get('message', '').removesuffix('.')}."
        evidence = [f"failed {describe_backup(state.failure, now)}", *evidence]
        yield Problem("BackupFailed", cause, f"Fix that, and run {back_up}.", evidence, severity="warning")


def _overdue(claim: Obj, state: ClaimBackups, repositories: Sequence[Obj], now: datetime) -> Iterator[Problem]:
    if state.running and phase_of(state.running) == Phase.RUNNING:
        return
    for repository in repositories:
        starts = [
            start for start in (state.taken or _created(claim), _created(repository)) if not is_future(start, now)
        ]
        since = max(starts, default=now)
        if _is_paused(repository):
            continue
        due = _missed(repository, "schedule", since, now)
        if not due:
            continue
        cause = f"Its backup to repository {repository['metadata']['name']} was due {age_text(due, now)} ago."
        if state.running:
            evidence = [f"VolumeBackup {state.running['metadata']['name']} is {describe_task(state.running)}"]
            yield Problem("BackupOverdue", cause, "Fix what the backup waits for.", evidence, severity="warning")
        else:
            yield Problem("BackupOverdue", cause, MANAGER, severity="warning")


def _is_paused(repository: Obj) -> bool:
    return bool(repository["spec"].get("suspend")) or condition_of(repository, WRITABLE).get("status") == "False"


def _created(obj: Obj) -> datetime:
    return parse_rfc3339(obj["metadata"]["creationTimestamp"])


def _missed(repository: Obj, field: str, since: datetime, now: datetime) -> datetime | None:
    """Return the first time of a schedule after `since`, if that was a whole period or an hour ago."""
    if not schedule_of(repository, field):
        return None
    schedule = Schedule(schedule_of(repository, field), repository["spec"].get("timeZone", ""))
    due = schedule.next_after(since)
    return due if now > min(schedule.next_after(due), due + MAX_DELAY) + SLACK else None


def examine_repository(repository: Obj, cluster: Any) -> Iterator[Problem]:
    """Yield each condition that has failed, or else a check that is overdue."""
    status = repository.get("status") or {}
    failed = [condition for condition in status.get("conditions") or () if condition["status"] == "False"]
    for condition in failed:
        if condition["type"] == WRITABLE:
            state, _, advice = condition.get("message", "").partition(". ")
            cause = f"{state[:1].upper()}{state[1:]}. {advice}."  # `windlass status` shows only the cause
            yield Problem(f"Backup{condition.get('reason')}", cause, f"{advice}.", severity="warning")
            continue
        what = CONDITIONS.get(condition["type"], f"{condition['type']} is False")
        cause = f"{what} ({condition.get('reason')}): {condition.get('message', '').removesuffix('.')}."
        fix = (
            f"Fix the storage at {repository['spec']['url']}, or Secret kube-system/{repository['spec']['secretName']}."
        )
        if condition.get("reason") == "ImageFailed":
            fix = "Fix that, or delete the image. The cluster's next backup tries again."
        elif condition["type"] == "ClusterBackupComplete":
            fix = "Fix that on the control plane. The cluster's next backup tries again."
        yield Problem(
            "BackupRepositoryFailed", cause, fix, grace_seconds=None, details={"condition": condition["type"]}
        )
    checked = parse_rfc3339(status["lastCheckTime"]) if status.get("lastCheckTime") else _created(repository)
    if is_future(checked, cluster.now):
        cause = f"The repository was last checked {age_text(cluster.now, checked)} in the future."
        yield Problem("BackupFromFuture", cause, "Correct the clocks of the control planes.", severity="warning")
    elif not failed:
        due = _missed(repository, "checkSchedule", checked, cluster.now)
        if due:
            cause = f"The repository's check was due {age_text(due, cluster.now)} ago."
            yield Problem("BackupCheckOverdue", cause, MANAGER, severity="warning")


def examine_volume(volume: Obj, _cluster: Any) -> Iterator[Problem]:
    """Yield a note for the old copy of a moved claim."""
    if is_old_copy(volume):
        claim = "{namespace}/{name}".format_map(claim_ref(volume))
        node = annotations_of(volume)[OLD_COPY]
        where = f" on node {node}" if node else ""
        fix = f"To free its space, run `windlass volumes discard {volume['metadata']['name']}`."
        yield Problem("OldCopy", f"It is the unused old copy of claim {claim}{where}.", fix, severity="note")


CHECKS = [
    Check("backups", PERSISTENTVOLUMECLAIMS, examine_claim),
    Check("backup repositories", REPOSITORIES, examine_repository),
    Check("old copies", PERSISTENTVOLUMES, examine_volume),
    Check("old copies in the way", PODS, examine_pod),
    *uncovered.CHECKS,
]
