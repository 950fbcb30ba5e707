"""Carry out a plan from the step that its record shows, and undo it if it fails."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial

from windlass.backoff import doubled
from windlass.client.messages import path_of
from windlass.client.rollout import RolloutError
from windlass.client.rollout.progress import progress_of
from windlass.clock import parse_rfc3339, rfc3339
from windlass.errors import ApiError
from windlass_api.manifests import jobs, removal, settings
from windlass_api.manifests.applier import Applier
from windlass_api.manifests.dry_run import DryRun
from windlass_api.manifests.members import Member
from windlass_api.manifests.ownership import Ownership
from windlass_api.manifests.pruning import Pruner
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests
from windlass_api.releases import readiness, removing, restoring_settings, undoing
from windlass_api.releases.journal import Journal
from windlass_api.releases.kinds import Phase
from windlass_api.releases.plan import Created, Plan, Step
from windlass_api.releases.services import Services

ATTEMPTS = 5
FIRST_RETRY_SECONDS = 0.25
DELETION_SECONDS = 5.0


class RejectedError(Exception):
    """The server has rejected an object, whose result has the error."""


class Release:
    """`extra_results` are those of objects that are in no file."""

    def __init__(self, services: Services, plan: Plan, journal: Journal, ownership: Ownership | None) -> None:
        self.plan = plan
        self.journal = journal
        self.extra_results: list[Result] = []
        self.failure = str(journal.record["status"].get("message", ""))
        """Why the release has failed. Unlike the record, it has the lines of the pods' logs."""
        self.report: readiness.Report = lambda _line: None
        self._clock = services.clock
        self._ownership = ownership
        self._subrequests = Subrequests(services.app, plan.caller)
        applier = partial(Applier, self._subrequests, plan.options, ownership, services.firewalls)
        self._applier = applier(dry_run=False)
        self._dry_run = DryRun(self._subrequests, applier(dry_run=True), services.sources)
        self._written: set[int] = set()
        self._is_recent = journal.record["status"].get("renewals", 0) == 0
        """Whether it has neither waited nor been interrupted, so that nobody can have used what it has created."""
        if not self._is_recent:
            self._written = {index for step in plan.steps[: self._step + 1] for index in step.writes}

    @property
    def _step(self) -> int:
        return int(self.journal.record["status"]["step"])

    @property
    def _started(self) -> str:
        return str(self.journal.record["metadata"]["creationTimestamp"])

    @property
    def remaining_seconds(self) -> float:
        """How long the release may still wait for objects. Writes have no time limit."""
        elapsed = (self._clock.now() - parse_rfc3339(self._started)).total_seconds()
        return max(self.plan.options.timeout_seconds - max(elapsed - 1, 0), 0)  # the start is rounded down

    async def write(self) -> None:
        """Take the release to a phase in which it changes nothing more. Raises LeaseLostError."""
        if self.journal.phase is Phase.RUNNING:
            try:
                await self._run_steps()
            except (RejectedError, RolloutError) as failure:
                await self._fail(failure)
            else:
                await self._finish()
        if self.journal.phase is Phase.UNDOING:
            await self._undo()

    async def observe(self) -> None:
        """Record whether the workloads become ready. Raises LeaseLostError."""
        try:
            await self._wait(readiness.lasting(self.plan.results))
        except RolloutError as error:
            await self.journal.save(phase=Phase.FAILED, message=_without_logs(str(error)))
        else:
            await self.journal.save(phase=Phase.READY)

    async def _run_steps(self) -> None:
        for number in range(self._step, len(self.plan.steps)):
            if number != self._step:
                await self.journal.save(step=number)
            await self._run_step(self.plan.steps[number])

    async def _run_step(self, step: Step) -> None:
        results = self.plan.results
        for index in step.writes:
            self._written.add(index)
            await self._attempt(results[index], partial(self._write, results[index]))
            _raise_for_errors([results[index]])
        for result in self._pick(step.checks):
            await self._attempt(result, partial(self._check, result))
        _raise_for_errors(self._pick(step.checks))
        if self.plan.rollback_to:
            await undoing.replace_stuck_pods(self._subrequests, self._pick(step.writes), self._clock)
        if step.awaits:
            self._is_recent = False
            await self._wait(self._pick(step.awaits))
        await self._delete_hooks(self._pick(step.deletes))

    def _pick(self, indexes: Sequence[int]) -> list[Result]:
        return [self.plan.results[index] for index in indexes]

    async def _attempt(self, result: Result, action: Callable[[], Awaitable[None]]) -> None:
        """Set the result's error, unless the action succeeds. It is repeated after a temporary error."""
        for attempt in range(ATTEMPTS):
            if attempt:
                await self._clock.sleep(doubled(FIRST_RETRY_SECONDS, times=attempt))
            result.error = None
            with result.recording_errors():
                await action()
            if not _is_temporary(result.error):
                return

    async def _write(self, result: Result) -> None:
        planned = result.action
        if result.replaces:
            await jobs.delete_replaced(self._subrequests, result)
        await self._applier.read(result)
        await self._applier.apply(result)
        if planned in ("ran", "replaced"):
            result.action = planned

    async def _check(self, result: Result) -> None:
        planned = result.action
        await self._applier.read(result)
        await self._dry_run.check_alone(result)
        result.action = "ran" if planned == "ran" else result.action

    async def _wait(self, results: Sequence[Result]) -> None:
        await readiness.wait_for(
            self._subrequests,
            results,
            self._clock,
            self.remaining_seconds,
            self.report,
            is_cautious=self.plan.options.rolls_back_on_failure,
        )

    async def _delete_hooks(self, hooks: Sequence[Result]) -> None:
        """Obey their deletion policies. A hook that stays is replaced by the next release."""
        created = [Created(hook.resource, hook.identity, "") for hook in hooks if hook.resource]
        with suppress(ApiError):
            await removing.remove(self._subrequests, self.plan.options, created, keeps_inputs=False)

    async def _finish(self) -> None:
        plan = self.plan
        options = plan.options
        if self._ownership and options.prunes:
            pruner = Pruner(self._subrequests, self._ownership, dry_run=False)
            self.extra_results += await pruner.prune(plan.results, plan.needed)
        self.extra_results += await self._remove(plan.removals, keeps_inputs=True)
        if options.rolls_back_on_failure:
            await self.journal.save(phase=Phase.READY)
        else:
            await self.journal.save(phase=Phase.WAITING if options.observes_readiness else Phase.APPLIED)

    async def _remove(self, created: Sequence[Created], *, keeps_inputs: bool) -> list[Result]:
        try:
            return await removing.remove(self._subrequests, self.plan.options, created, keeps_inputs=keeps_inputs)
        except ApiError as error:
            results = [Result.of_unlisted(one.resource, one.identity) for one in created]
            for result in results:
                result.error = error
            return results

    async def _fail(self, failure: Exception) -> None:
        self.failure = str(failure)
        step = self.plan.steps[self._step]
        undoes = step.is_preliminary or self.plan.options.rolls_back_on_failure or isinstance(failure, RejectedError)
        for index in self.plan.changes.keys() - self._written:
            self.plan.results[index].action = "skipped"
            self.plan.results[index].hint = ""
        if any(result.runs_as_hook for result in self._pick(step.awaits)):
            await self._clean_up_after_hook(step)
        await self.journal.save(phase=Phase.UNDOING if undoes else Phase.FAILED, message=_without_logs(self.failure))

    async def _clean_up_after_hook(self, step: Step) -> None:
        """Delete the hook if it has failed and asks for that, and those before it that have succeeded."""
        earlier = [hook for hook in self._pick(sorted(self._written - set(step.writes))) if hook.is_hook]
        hooks = [hook for hook in earlier if hook.timing.is_deleted_on_success]
        for hook in self._pick(step.awaits):
            with suppress(ApiError):
                await self._applier.read(hook)
                if not (hook.runs_as_hook and hook.before):
                    continue
                progress = progress_of(hook.before)
                hook.action = hook.action if progress.done else "failed"
                if jobs.is_running(hook):
                    self.failure += f"\n{hook.label} still runs; the next release must wait for it, or for its deletion"
                if hook.timing.is_deleted_on_failure and progress.failed:
                    hooks.append(hook)
        await self._delete_hooks(hooks)

    async def _undo(self) -> None:
        """Revert the changed objects, then delete the new ones. Hooks and Jobs stay."""
        plan = self.plan
        self.report("undoing the release")
        indexes = dict.fromkeys(index for step in plan.steps for index in step.writes if index in self._written)
        undoable = [index for index in reversed(indexes) if self._is_undoable(index)]
        changed = [index for index in undoable if plan.changes[index].before != {}]
        await self._revert_all(changed)
        await undoing.replace_stuck_pods(self._subrequests, self._pick(changed), self._clock)
        new = self._pick([index for index in undoable if plan.changes[index].before == {}])
        empty = await self._remove_new(new)
        left = [f"{result.label}: {result.hint}" for result in self._pick(undoable) if result.action == "kept"]
        self.failure = "\n".join([self.failure, *(f"not undone: {line}" for line in left)])
        await self.journal.save(phase=Phase.UNDONE, message=_without_logs(self.failure))
        await self._delete_empty(empty)  # last, because the record may be in one of the namespaces

    async def _revert_all(self, indexes: Sequence[int]) -> None:
        """Revert settings first, because a reverted workload starts pods at once."""
        plan = self.plan
        exposure = restoring_settings.Exposure(self._subrequests, self._started)
        inputs = [index for index in indexes if plan.results[index].identity.group_kind in settings.SETTINGS]
        for index in inputs:
            await exposure.add(plan.results[index], plan.changes[index])
            await self._revert(index)
        reached = [
            result
            for index, result in enumerate(plan.results)
            if await exposure.has_reached(result, plan.changes.get(index))
        ]
        for index in indexes:
            if plan.results[index].identity.group_kind not in settings.SETTINGS:
                await self._revert(index)
        for result in reached:
            restart = partial(restoring_settings.restart, self._subrequests, result, rfc3339(self._clock.now()))
            await self._attempt(Result(result.manifest), restart)

    def _is_undoable(self, index: int) -> bool:
        result = self.plan.results[index]
        is_task = undoing.is_finished_task(self.plan.changes[index].before)
        has_run = is_task or result.runs_as_hook or result.identity.group_kind == "Job.batch"
        return not has_run and (self._is_recent or not result.is_hook)

    async def _revert(self, index: int) -> None:
        result = self.plan.results[index]
        change = self.plan.changes[index]
        if result.error:
            return  # it was not written
        assert result.resource is not None
        outcome = Result(result.manifest)
        if change.before:
            path = path_of(result.resource, result.namespace, result.manifest.name)
            await self._attempt(outcome, partial(undoing.revert, self._subrequests, path, change.before, change.after))
        result.hint = (
            str(outcome.error or "") if change.before else "you may not read it, so its earlier state is unknown"
        )
        result.action = "kept" if result.hint else "undone"

    async def _remove_new(self, new: Sequence[Result]) -> list[Member]:
        """Delete the new objects. Return those that could hold data but have none."""
        created = {one.identity: Created(one.resource, one.identity, self._started) for one in new if one.resource}
        outcomes = {
            outcome.identity: outcome for outcome in await self._remove([*created.values()], keeps_inputs=False)
        }
        empty = []
        for result in new:
            outcome = outcomes.get(result.identity)
            is_left = outcome is not None and outcome.action not in ("pruned", "absent")
            member = await self._if_empty(created[result.identity]) if is_left else None
            if member:
                empty.append(member)
            if outcome and is_left and not member:
                result.action = "kept"
                result.hint = outcome.hint or str(outcome.error)
            else:
                result.action = "undone"
        return empty

    async def _if_empty(self, created: Created) -> Member | None:
        with suppress(ApiError):
            member = await removing.read_created(self._subrequests, self.plan.options, created)
            name = self.journal.record["metadata"]["name"]
            if self._is_recent and member and await removing.is_empty(self._subrequests, member, own_release=name):
                return member
        return None

    async def _delete_empty(self, members: Sequence[Member]) -> None:
        """Wait a moment for each deletion, so that corrected files can be applied at once."""
        for member in removal.in_deletion_order(members):
            with suppress(ApiError, TimeoutError):
                await self._subrequests.delete(member.path, member.obj["metadata"]["uid"])
                async with asyncio.timeout(DELETION_SECONDS):
                    while await self._subrequests.get(member.path):  # noqa: ASYNC110 - until it raises 404
                        await asyncio.sleep(undoing.POLL_SECONDS)


def _without_logs(message: str) -> str:
    """Leave out a diagnosis's evidence. A reader of the record may lack access to the logs."""
    return "\n".join(line for line in message.splitlines() if not line.lstrip().startswith("| "))


def _is_temporary(error: ApiError | None) -> bool:
    return error is not None and (error.code >= 500 or error.code == 429)


def _raise_for_errors(results: Sequence[Result]) -> None:
    for result in results:
        if result.error:
            raise RejectedError(f"{result.label}: {result.error}")
