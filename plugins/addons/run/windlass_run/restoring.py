"""Keeps the files of runs within reach after a restore. Pure.

A restore keeps newer claims, but without their owners. Such a claim could not be fetched, and would never expire.
"""

from copy import deepcopy

from windlass import Obj, ObjView
from windlass.apis.resources import CONFIGMAPS, JOBS, PERSISTENTVOLUMECLAIMS, PODS
from windlass.objects import is_being_deleted, is_terminal, labels_of
from windlass.plugin.interfaces.restore import Restore
from windlass_run import names, states


def keep(restore: Restore) -> None:
    """Keep the newer runs whose claims stay, and cancel those that have not finished."""
    present = restore.present
    if present is None:
        return
    claims = []
    for current in present.of(PERSISTENTVOLUMECLAIMS):
        is_newer = restore.backup.counterpart(PERSISTENTVOLUMECLAIMS, current) is None
        is_kept = restore.objects.counterpart(PERSISTENTVOLUMECLAIMS, current) is not None
        if names.LABEL in labels_of(current) and is_newer and is_kept:
            claims.append(current)
    owners = {uid for claim in claims for uid in _owner_uids(claim)}
    jobs = [job for job in present.of(JOBS) if job["metadata"]["uid"] in owners and not is_being_deleted(job)]
    _keep_runs(restore, [job for job in jobs if restore.objects.counterpart(JOBS, job) is None])
    _keep_owners(restore, claims)


def _owner_uids(obj: ObjView) -> set[str]:
    return {owner["uid"] for owner in obj["metadata"].get("ownerReferences") or ()}


def _keep_runs(restore: Restore, jobs: list[Obj]) -> None:
    finished = []
    cancelled = []
    for job in deepcopy(jobs):
        if states.is_finished(job):
            finished.append(restore.name_of(job))
        else:
            annotations = job["metadata"].setdefault("annotations", {})
            annotations.setdefault(names.CANCELLED, str(job["spec"].get("completions", 1)))
            job["spec"] |= states.CANCELLED_SPEC
            cancelled.append(restore.name_of(job))
        restore.objects.put(JOBS, job)
    uids = {job["metadata"]["uid"] for job in jobs}

    def is_part(obj: ObjView) -> bool:
        return not uids.isdisjoint(_owner_uids(obj))

    restore.keep_existing(CONFIGMAPS, is_part)  # a fetch needs the launcher
    restore.keep_existing(PODS, lambda pod: is_part(pod) and is_terminal(pod))  # they have the exit codes
    restore.note("keep newer runs with their files", sorted(finished))
    restore.note("cancel newer runs, and keep their files", sorted(cancelled))


def _keep_owners(restore: Restore, claims: list[Obj]) -> None:
    jobs = {job["metadata"]["uid"] for job in restore.objects.of(JOBS) if not is_being_deleted(job)}
    remaining = jobs | {pod["metadata"]["uid"] for pod in restore.objects.of(PODS)}
    for current in claims:
        claim = restore.objects.counterpart(PERSISTENTVOLUMECLAIMS, current)
        if claim and not jobs.isdisjoint(_owner_uids(current)):
            owners = [owner for owner in current["metadata"]["ownerReferences"] if owner["uid"] in remaining]
            claim["metadata"]["ownerReferences"] = deepcopy(owners)
