"""Derive from the history what a rollback applies, deletes and leaves alone."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass.apis.resources import SECRETS
from windlass.apis.rollout_gates import GATE, RESTORED_PREFIX, is_gated
from windlass.errors import ConflictError, NotFoundError
from windlass.objects import annotations_of
from windlass_api.manifests.applyset import Identity
from windlass_api.manifests.members import DATA_KINDS
from windlass_api.manifests.options import Options
from windlass_api.manifests.removal import HOLDS_DATA
from windlass_api.manifests.results import Result
from windlass_api.manifests.surprises import keys_of
from windlass_api.releases import rotated_secrets
from windlass_api.releases.history import History
from windlass_api.releases.kinds import WRITING, Phase
from windlass_api.releases.plan import Created, Plan
from windlass_api.releases.planning import needed_by
from windlass_api.releases.undoing import is_finished_task


@dataclass(frozen=True, slots=True)
class Target:
    """The state to return to. `removals` are the objects that later releases have added."""

    options: Options
    manifests: Sequence[Manifest]
    removals: Sequence[Created]
    tasks: Mapping[Identity, bool]
    """For each object that a later release has changed, whether it had run to completion by then."""
    kept: Sequence[Result]
    """The generated Secrets whose successors stay in use."""


async def read_target(
    history: History, records: Sequence[Obj], number: int, requested: Options, *, restores_secrets: bool
) -> Target:
    """Return the state after one of an application's releases. Raises 404, 409 and 410.

    A release may have only some of the application's objects, as with `compose up SERVICE`. The others are taken from
    the releases before it, if a later one has changed them.
    """
    record = next((record for record in records if record["spec"]["number"] == number), None)
    if record is None:
        raise NotFoundError(f"release {number} is no longer kept")
    if record["status"]["phase"] in (*WRITING, Phase.UNDONE):
        raise ConflictError(f"release {number} is {record['status']['phase']}, so the cluster never had its state")
    target = await history.load(record)
    wanted = {result.identity for result in target.results}
    restored = list(target.results)
    since_then: list[Result] = []
    applied = [record for record in records if record["status"]["phase"] != Phase.UNDONE]
    removals: dict[Identity, Created] = {}
    changed: set[Identity] = set()
    tasks: dict[Identity, bool] = {}
    job_inputs: set[Identity] = set()
    for later in (record for record in applied if record["spec"]["number"] > number):
        plan = await history.load(later)
        since_then += (result for result in plan.results if result.identity.group_kind == "Secret")
        job_inputs = _inputs_of_gated_jobs(plan) or job_inputs
        for index, change in plan.changes.items():
            result = plan.results[index]
            tasks.setdefault(result.identity, is_finished_task(change.before))
            if result.identity in wanted or result.identity in removals or _runs_once(result) or not result.resource:
                continue
            if change.before == {} and result.identity not in changed:
                since = later["metadata"]["creationTimestamp"]
                removals[result.identity] = Created(result.resource, result.identity, since)
            else:
                changed.add(result.identity)
    for earlier in (record for record in reversed(applied) if changed and record["spec"]["number"] < number):
        plan = await history.load(earlier)
        found = [result for result in plan.results if result.identity in changed]
        inputs = set(needed_by(plan, found)) - wanted  # they may have been pruned since
        found += [result for result in plan.results if result.identity in inputs]
        restored += found
        wanted |= {result.identity for result in found}
        changed -= wanted
    renamed = {} if restores_secrets else rotated_secrets.successors(restored, since_then)
    wanted |= {successor.identity for successor in renamed.values()}
    manifests = rotated_secrets.with_successors(restored, renamed)
    removed = [
        created for identity, created in removals.items() if identity not in wanted and identity not in job_inputs
    ]
    return Target(_options(target.options, requested, record), manifests, removed, tasks, _kept(renamed))


def _kept(renamed: Mapping[Identity, Result]) -> list[Result]:
    kept = []
    for successor in renamed.values():
        result = Result.of_unlisted(SECRETS, successor.identity)
        result.action = "kept"
        result.hint = f"the pods use it in place of an earlier Secret; {rotated_secrets.RESTORING}"
        kept.append(result)
    return kept


def _inputs_of_gated_jobs(plan: Plan) -> set[Identity]:
    """Return what the Jobs read that stand for a service. They stay, and `compose start` runs them again."""
    jobs = [result for result in plan.results if _runs_once(result) and GATE in annotations_of(result.manifest.obj)]
    return set(needed_by(plan, jobs))


def _options(released: Options, requested: Options, record: Obj) -> Options:
    apply_set = released.apply_set and replace(released.apply_set, prune=False, delete_data=False, take_over=False)
    return replace(
        released,
        apply_set=apply_set,
        take_over=False,
        force=requested.force or (released.force and bool(released.origin.record)),  # a project's own setting
        dry_run=requested.dry_run,
        include_object=False,  # the caller may be unable to read the Secrets
        observes_readiness=requested.observes_readiness,
        awaits_readiness=requested.awaits_readiness,
        rolls_back_on_failure=requested.rolls_back_on_failure,
        timeout_seconds=requested.timeout_seconds,
        stays_in_history=True,
        commit=record["spec"].get("commit", ""),
    )


def set_aside(plan: Plan, tasks: Mapping[Identity, bool], *, restores_secrets: bool) -> list[Result]:
    """Skip the hooks and the Jobs. Take out and return what stays as it is now: data, and Secrets that have changed."""
    kept = []
    for result in plan.results:
        if _runs_once(result):
            result.action = "skipped"
            result.hint = "a rollback runs no hook or Job"
        elif tasks.get(result.identity, is_finished_task(result.before)):
            result.action = "skipped"
            result.hint = "a rollback does not repeat a task that has completed"
        elif result.identity.group_kind == "Secret" and not restores_secrets and rotated_secrets.has_changed(result):
            if result.before:
                rotated_secrets.check_keys(result, result.before)
            result.action = "kept"
            result.hint = f"it has changed since; {rotated_secrets.RESTORING}"
            kept.append(result)
        elif result.before == {} and _was_uploaded(plan, result):
            raise ConflictError(
                f"nothing was changed, because {result.label} was pruned, and the history lacks the files that were "
                "uploaded to it; deploy the files of that release again"
            )
        elif result.before and _holds_data(result.identity, result.before):
            result.action = "skipped"
            result.hint = "a rollback leaves data as it is"
    plan.results = [result for result in plan.results if result.action != "kept"]
    return kept


def mark_gates(plan: Plan) -> None:
    """Tell the controllers of gates not to wait for what a rollback skips. A gate that is open stays as it is."""
    for result in plan.results:
        annotations = annotations_of(result.manifest.obj)
        if GATE not in annotations:
            continue
        stored = result.before or {"metadata": {}}
        original = annotations[GATE].removeprefix(RESTORED_PREFIX)
        is_open = annotations_of(stored).get(GATE) == original and not is_gated(stored)
        result.manifest.obj["metadata"]["annotations"][GATE] = original if is_open else RESTORED_PREFIX + original


def _runs_once(result: Result) -> bool:
    return result.is_hook or result.identity.group_kind == "Job.batch"


def _holds_data(identity: Identity, stored: Obj) -> bool:
    """Return whether an object's earlier size, class or schema could be rejected, or lose data."""
    return identity.group_kind != "Namespace" and (
        identity.group_kind in DATA_KINDS or HOLDS_DATA in annotations_of(stored)
    )


def _was_uploaded(plan: Plan, result: Result) -> bool:
    """Return whether a project lists a Secret without its content, which was too large for the request."""
    is_secret = result.identity.group_kind == "Secret"
    return is_secret and bool(plan.options.origin.record) and not keys_of(result.manifest.obj)
