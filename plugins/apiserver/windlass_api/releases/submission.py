"""Carry out one request to apply, delete or roll back, and produce its response."""

import asyncio
from collections.abc import Awaitable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from windlass.apimachinery.apply.batches import rank
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass.apis.resources import RELEASES
from windlass.client.rollout import RolloutError
from windlass.errors import BadRequestError, ConflictError, GoneError, KeyExistsError, RequestTimeoutError
from windlass_api.manifests.applier import Applier
from windlass_api.manifests.deletion import Deletion
from windlass_api.manifests.dry_run import DryRun
from windlass_api.manifests.locating import Locator
from windlass_api.manifests.members import DATA_KINDS
from windlass_api.manifests.options import Options
from windlass_api.manifests.ownership import Ownership
from windlass_api.manifests.passes import run_pass
from windlass_api.manifests.pruning import Pruner, read_ownership
from windlass_api.manifests.results import Outcome, Result
from windlass_api.manifests.subrequests import Caller, Subrequests
from windlass_api.releases import readiness, removing, rollback
from windlass_api.releases.execution import Execution
from windlass_api.releases.history import Application, History, application_of
from windlass_api.releases.kinds import SUCCESSFUL, WRITING, Phase
from windlass_api.releases.naming import application_of_files, may_record
from windlass_api.releases.plan import Plan
from windlass_api.releases.planning import Past, Planner, needed_by
from windlass_api.releases.services import Services
from windlass_api.releases.steps import Sequencer

CHECK_SECONDS = 600.0
POLL_SECONDS = 0.25


@dataclass(slots=True)
class _Survey:
    """The files' objects as they are stored, and the application's releases, none of which is being written."""

    results: list[Result]
    ownership: Ownership | None
    application: Application
    records: list[Obj] = field(default_factory=list)


class Submission:
    """The methods raise ApiError if the request as a whole is rejected, before they change anything."""

    def __init__(self, services: Services, caller: Caller, options: Options, report: readiness.Report) -> None:
        self._services = services
        self._history = History(services.backend)
        self._caller = caller
        self._options = options
        self._report = report
        self._subrequests = Subrequests(services.app, caller)
        self._deadline = services.clock.monotonic() + options.timeout_seconds

    async def apply(self, manifests: Sequence[Manifest]) -> Outcome:
        """Make the cluster match the files, or leave it as it is."""
        while True:
            survey = await _checking(self._survey(sorted(manifests, key=rank)))
            plan = await self._new_plan(survey.results)
            with suppress(KeyExistsError):  # another release was first
                return await self._release(survey, plan)

    async def roll_back(self, record: Obj, *, restores_secrets: bool) -> Outcome:
        """Return to a release, as a new one."""
        requested = self._options
        application = application_of(record)
        number = record["spec"]["number"]
        while True:
            records = await self._settled_records(application)
            target = await rollback.read_target(
                self._history, records, number, requested, restores_secrets=restores_secrets
            )
            self._options = target.options
            results, ownership = await _checking(self._read(target.manifests))
            plan = await self._new_plan(results, rollback_to=number)
            plan.removals = target.removals
            set_aside = partial(rollback.set_aside, restores_secrets=restores_secrets)
            kept = await run_pass(results, set_aside, plan, target.tasks)
            rollback.mark_gates(plan)
            with suppress(KeyExistsError):
                outcome = await self._release(_Survey(plan.results, ownership, application, records), plan)
                outcome.results += (*kept, *target.kept)
                return outcome

    async def delete(self, manifests: Sequence[Manifest]) -> Outcome:
        """Delete the objects or, without any, the members of the set. The history of a deleted application goes too."""
        options = self._options
        survey = await _checking(self._survey(manifests))
        pruner = survey.ownership and Pruner(self._subrequests, survey.ownership, dry_run=options.dry_run)
        kept = {}
        if survey.ownership and pruner and not options.take_over:
            kept = await run_pass(manifests, survey.ownership.foreign_objects, options.field_manager)
            kept |= await pruner.shared_namespaces()
        outcome = Outcome(await Deletion(self._subrequests, options, kept).run(manifests))
        if pruner and options.prunes and outcome.has_succeeded:
            outcome.results += await pruner.prune(outcome.results)
        if pruner and outcome.has_succeeded:
            await pruner.remove_parent()
        if outcome.has_succeeded and not options.dry_run:
            await self._forget_if_deleted(survey.records, outcome.results)
        return await self._completed(outcome)

    async def _new_plan(self, results: list[Result], rollback_to: int = 0) -> Plan:
        create = partial(Plan, options=self._options, caller=self._caller, results=results, rollback_to=rollback_to)
        return await run_pass(results, create)

    async def _forget_if_deleted(self, records: Sequence[Obj], results: Sequence[Result]) -> None:
        """Delete the history if only data is left. What a selector spares may be in an earlier release only."""
        if not any(result.action == "deleted" for result in results):
            return
        applied = [record for record in records if record["status"]["phase"] != Phase.UNDONE] or records
        is_partial = self._options.apply_set is not None and bool(self._options.apply_set.selector)
        handled = {result.identity for result in results}
        remaining = {}
        for record in applied if is_partial else applied[-1:]:
            plan = await self._load([record])
            if plan is None:
                return
            for result in plan.results:
                if not (result.is_hook or result.identity in handled or result.identity.group_kind in DATA_KINDS):
                    remaining[result.identity] = result.manifest
        stored = await Locator(self._subrequests, self._options).read_all(list(remaining.values()))
        if all(result.before == {} for result in stored):
            await self._history.forget(records)

    async def _read(self, manifests: Sequence[Manifest]) -> tuple[list[Result], Ownership | None]:
        results = await Locator(self._subrequests, self._options).read_all(manifests)
        ownership = await read_ownership(self._subrequests, self._options, results)
        if ownership:
            ownership.check()
        return results, ownership

    async def _survey(self, manifests: Sequence[Manifest]) -> _Survey:
        """Only the objects show which application they are. They are read again if a release was changing them."""
        settled = ""
        while True:
            revision = self._services.backend.cache.revision
            results, ownership = await self._read(manifests)
            application = await run_pass(results, application_of_files, self._options, ownership, results)
            records = await self._settled_records(application)
            last = records[-1]["metadata"] if records else None
            if (
                last is None
                or self._options.dry_run
                or last["uid"] == settled
                or int(last["resourceVersion"]) <= revision
            ):
                break
            settled = last["uid"]
        if ownership and self._options.prunes:
            await Pruner(self._subrequests, ownership, dry_run=True).check()
        return _Survey(results, ownership, application, records)

    async def _settled_records(self, application: Application) -> list[Obj]:
        """Return an application's releases once none of them is being written."""
        clock = self._services.clock
        reported = ""
        while True:
            records = await self._history.records(application)
            if not records or records[-1]["status"]["phase"] not in WRITING or self._options.dry_run:
                return records
            name = records[-1]["metadata"]["name"]
            if clock.monotonic() >= self._deadline:
                raise ConflictError(
                    f"nothing was changed, because the release {name} is still in progress; wait for it, or stop it "
                    f"with `windlass delete -n {application.namespace} {RELEASES.qualified} {name}`"
                )
            if name != reported:
                reported = name
                self._report(f"waiting for the release {name}")
            await clock.sleep(POLL_SECONDS)

    async def _load(self, records: Sequence[Obj]) -> Plan | None:
        """Return the plan of the last of some releases, if it can be read."""
        with suppress(GoneError):
            return await self._history.load(records[-1]) if records else None
        return None

    async def _release(self, survey: _Survey, plan: Plan) -> Outcome:
        is_different, removed = await _checking(self._check(survey, plan))
        outcome = Outcome([*plan.results, *removed])
        if plan.options.dry_run:
            return await self._completed(outcome)
        if not outcome.has_succeeded:
            return await self._completed(_rejected(outcome))
        is_first = not survey.records and plan.options.stays_in_history
        if may_record(plan, survey.application) and (is_different or is_first):
            outcome = await self._carry_out(survey, plan)
        elif is_different and plan.changes:
            where = f'namespace "{survey.application.namespace}"'
            raise BadRequestError(f"nothing was changed: every object in {where} is a hook for another event")
        else:
            outcome = await self._confirm(survey, plan)
            outcome.results += removed  # what a rollback keeps
        is_ready = outcome.release and plan.options.rolls_back_on_failure
        if plan.options.awaits_readiness and outcome.has_succeeded and not is_ready:
            await self._wait(outcome, plan)
        return await self._completed(outcome)

    async def _check(self, survey: _Survey, plan: Plan) -> tuple[bool, list[Result]]:
        """Complete the plan. Return whether it is a new release, and what it would delete."""
        options = plan.options
        applied = [record for record in survey.records if record["status"]["phase"] != Phase.UNDONE]
        successful = [record for record in applied if record["status"]["phase"] in SUCCESSFUL]
        failed = [record for record in applied[-1:] if record["status"]["phase"] == Phase.FAILED]
        past = Past(await self._load(successful), await self._load(failed))
        applier = Applier(self._subrequests, options, survey.ownership, self._services.firewalls, dry_run=True)
        dry_run = DryRun(self._subrequests, applier, self._services.sources)
        is_different = await Planner(plan, past, self._subrequests, dry_run).check()
        if any(result.error for result in plan.results):
            return is_different, []
        removed = await removing.remove(self._subrequests, options, plan.removals, keeps_inputs=True, dry_run=True)
        if survey.ownership and options.prunes:
            is_different = is_different or (past.successful is not None and _has_more_objects(past.successful, plan))
            is_new = is_different and options.stays_in_history
            previous = past.successful if is_new else await self._load(successful[:-1])
            plan.needed = await run_pass(plan.results, needed_by, previous, plan.results)
            if is_different or options.dry_run:
                removed += await Pruner(self._subrequests, survey.ownership, dry_run=True).prune(
                    plan.results, plan.needed
                )
        return is_different or any(result.action == "pruned" for result in removed), removed

    async def _carry_out(self, survey: _Survey, plan: Plan) -> Outcome:
        plan.steps = await run_pass(plan.results, lambda: Sequencer(plan).steps())
        number = survey.records[-1]["spec"]["number"] + 1 if survey.records else 1
        release = await Execution(
            self._services, survey.application, number, plan, survey.ownership, self._report
        ).run()
        record = release.journal.record
        name = record["metadata"]["name"] if plan.options.stays_in_history else ""
        outcome = Outcome([*plan.results, *release.extra_results], name)
        if release.journal.phase not in SUCCESSFUL:
            what = "was undone" if release.journal.phase is Phase.UNDONE else "has failed, and its changes stay"
            outcome.fail(survey.application.namespace, f"the release {what}: {release.failure}")
        return outcome

    async def _confirm(self, survey: _Survey, plan: Plan) -> Outcome:
        """Update the records of objects that do not change, and prune what earlier applies have left."""
        applier = Applier(self._subrequests, plan.options, survey.ownership, self._services.firewalls, dry_run=False)
        for result in (plan.results[index] for index in plan.changes):
            with result.recording_errors():
                await applier.apply(result)
        outcome = Outcome(list(plan.results))
        if survey.ownership and plan.options.prunes and outcome.has_succeeded:
            pruner = Pruner(self._subrequests, survey.ownership, dry_run=False)
            outcome.results += await pruner.prune(plan.results, plan.needed)
        return outcome

    async def _wait(self, outcome: Outcome, plan: Plan) -> None:
        clock = self._services.clock
        seconds = max(self._deadline - clock.monotonic(), 0)
        try:
            await readiness.wait_for(self._subrequests, readiness.lasting(plan.results), clock, seconds, self._report)
        except RolloutError as error:
            outcome.fail(plan.options.namespace, str(error))

    async def _completed(self, outcome: Outcome) -> Outcome:
        outcome.includes_objects = self._options.include_object
        failed = [result for result in outcome.results if _may_have_hint(result)]
        if failed:
            from windlass_api.manifests.hints.advisor import Advisor  # noqa: PLC0415 - only a failure needs it

            deadline = asyncio.get_running_loop().time() + CHECK_SECONDS
            await Advisor(self._subrequests).advise(failed, deadline)
        return outcome


async def _checking[T](work: Awaitable[T]) -> T:
    try:
        async with asyncio.timeout(CHECK_SECONDS):
            return await work
    except TimeoutError:
        raise RequestTimeoutError("nothing was changed, because checking the objects ran out of time") from None


def _may_have_hint(result: Result) -> bool:
    """Include the conflicts of a rollback, whose objects are in no file."""
    is_conflict = isinstance(result.error, ConflictError) and result.resource != RELEASES and not result.hint
    return result.error is not None and (is_conflict or bool(result.manifest.document))


def _has_more_objects(earlier: Plan, plan: Plan) -> bool:
    return not {result.identity for result in earlier.results} <= {result.identity for result in plan.results}


def _rejected(outcome: Outcome) -> Outcome:
    for result in outcome.results:
        if result.error is None and result.action != "unchanged":
            result.action = "skipped"
            result.hint = ""
            result.warnings = []
            result.applied = None
    return outcome
