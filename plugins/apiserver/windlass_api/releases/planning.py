"""Find out what an apply would change, without changing anything."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from windlass.aio.fairness import each
from windlass.apimachinery.types import Obj
from windlass.client.rollout.progress import progress_of
from windlass.errors import ConflictError
from windlass_api.manifests import jobs, settings
from windlass_api.manifests.applyset import Identity
from windlass_api.manifests.dry_run import DryRun
from windlass_api.manifests.members import DATA_KINDS, inputs_of
from windlass_api.manifests.passes import OBJECT_COST, run_pass
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests
from windlass_api.releases.plan import Change, Plan, declared_object
from windlass_api.releases.steps import in_writing_order, is_workload
from windlass_kinds.rules.published_ports import pod_spec_of


@dataclass(frozen=True, slots=True)
class Past:
    """What an application's history shows. Releases that were undone do not count."""

    successful: Plan | None = None
    """The last release that has not failed."""
    failed: Plan | None = None
    """The last release, if it has failed."""


class Planner:
    """Completes a plan whose results have the stored objects. Objects that are `skipped` already stay so."""

    def __init__(self, plan: Plan, past: Past, subrequests: Subrequests, dry_run: DryRun) -> None:
        self._plan = plan
        self._past = past
        self._subrequests = subrequests
        self._dry_run = dry_run

    async def check(self) -> bool:
        """Fill in the results and the changes. Return whether the files differ from the last release or the cluster."""
        plan = self._plan
        active = await run_pass(plan.results, self._select)
        for result in active:
            if result.before and result.identity.group_kind in settings.ROLLING_KINDS:
                result.settings_revision = settings.kept_revision(result.before, plan.options.field_manager)
            await self._dry_run.check(result)
        await self._restart_readers(active)
        hooks = [result for result in active if result.is_hook]
        is_different = self._is_different(active, hooks)
        for hook in hooks:
            if not is_different:
                _skip(hook, "nothing has changed")
            elif hook.runs_as_hook and hook.before and jobs.is_running(hook):
                hook.error = ConflictError("the hook is still running from an earlier release; wait, or delete it")
            elif hook.runs_as_hook and not hook.error:
                await self._check_run(hook)
        await run_pass(plan.results, self._record_changes)
        return is_different

    def _select(self) -> list[Result]:
        """Skip the hooks for other events, and return the remaining objects in the order of their writes."""
        plan = self._plan
        plan.is_install = self._is_install()
        for result in plan.results:
            if not result.timing.phases(is_install=plan.is_install) and result.action != "skipped":
                _skip(result, f"it is a hook for {', '.join(result.timing.events)}")
        return [result for result in in_writing_order(plan.results) if result.action != "skipped"]

    def _is_install(self) -> bool:
        """Return whether the hooks for an installation are due. They are until one has succeeded."""
        if self._past.failed and self._past.failed.is_install:
            return True
        ordinary = [result for result in self._plan.results if not result.is_hook]
        ordinary = [result for result in ordinary if result.identity.group_kind not in DATA_KINDS]
        workloads = [result for result in ordinary if is_workload(result)]
        telling = ordinary if self._past.successful else workloads or ordinary
        return all(result.before == {} for result in telling)

    def _is_different(self, active: Sequence[Result], hooks: Sequence[Result]) -> bool:
        if self._past.failed or any(result.action != "unchanged" for result in active if not result.is_hook):
            return True
        if self._past.successful is None:
            return any(hook.action != "unchanged" for hook in hooks)
        return _hooks_of(self._plan) != _hooks_of(self._past.successful)

    async def _check_run(self, hook: Result) -> None:
        with hook.recording_errors():
            if hook.before and not hook.replaces:
                await jobs.check_replacement(self._subrequests, hook)
            hook.action = "ran"

    async def _restart_readers(self, active: Sequence[Result]) -> None:
        checked = [result for result in active if not (result.error or result.is_deferred)]
        changes = await run_pass(checked, self._changed_settings, checked)
        async for result in each(checked, OBJECT_COST):
            before = result.before
            if not (changes and before and result.applied and result.identity.group_kind in settings.ROLLING_KINDS):
                continue
            outdated = settings.outdated_settings(before, result.applied, changes)
            # During a rollout, the new template may be that of the old pods that still run.
            replaces_all = before["spec"]["template"] != result.applied["spec"]["template"] and progress_of(before).done
            if outdated and not replaces_all:
                result.settings_revision = settings.next_revision(before)
                await self._dry_run.check(result)
                result.hint = f"its pods restart to read {', '.join(outdated)}"

    def _changed_settings(self, checked: Sequence[Result]) -> dict[Identity, set[str]]:
        """Return the keys that differ from the cluster, or from the last release, whose values the pods have."""
        released = self._past.successful.results if self._past.successful else ()
        earlier = {result.identity: result.manifest.obj for result in released if result.action != "skipped"}
        changes: dict[Identity, set[str]] = {}
        for result in checked:
            if result.identity.group_kind in settings.SETTINGS and result.before is not None and result.applied:
                obj = result.manifest.obj
                keys = settings.changed_keys(result.before, result.applied)
                keys |= settings.changed_keys(earlier.get(result.identity, obj), obj)
                if keys:
                    changes[result.identity] = keys
        return changes

    def _record_changes(self) -> None:
        seen = set()
        for index, result in enumerate(self._plan.results):
            if result.action == "skipped":
                continue
            # The dry run of a repeated object has not seen the first one, nor a hook's deletion between two phases.
            is_repeated = result.identity in seen or len(result.timing.phases(is_install=self._plan.is_install)) > 1
            if result.action != "unchanged" or result.has_outdated_records or is_repeated:
                after = None if result.is_deferred or not result.before else result.applied
                self._plan.changes[index] = Change(result.before, after)
            seen.add(result.identity)


def needed_by(previous: Plan | None, results: Sequence[Result]) -> list[Identity]:
    """Return what the previous release's pods read and the files lack, for the workloads that the files still have."""
    wanted = {result.identity for result in results}
    needed = set()
    for result in previous.results if previous else ():
        if is_workload(result) and result.identity in wanted and not result.is_hook:
            inputs = inputs_of(pod_spec_of(_without_nulls(result.manifest.obj)))
            needed |= {Identity("", kind, result.namespace, name) for kind, name in inputs if name}
    return sorted(needed - wanted)


def _without_nulls(value: Any) -> Any:
    """Return a manifest as the server has read it."""
    if isinstance(value, dict):
        return {key: _without_nulls(member) for key, member in value.items() if member is not None}
    return [_without_nulls(item) for item in value if item is not None] if isinstance(value, list) else value


def _hooks_of(plan: Plan) -> dict[Identity, list[Obj]]:
    hooks: dict[Identity, list[Obj]] = {}
    for result in plan.results:
        if result.is_hook:
            hooks.setdefault(result.identity, []).append(declared_object(result))
    return hooks


def _skip(result: Result, reason: str) -> None:
    result.action = "skipped"
    result.hint = reason
    result.error = None
    result.applied = None
    result.warnings = []
