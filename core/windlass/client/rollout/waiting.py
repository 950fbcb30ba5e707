"""Poll applied objects until they are ready, have failed, or time runs out.

Polling needs only the rights to get and list, and it carries on after an API server restart without any recovery code.
"""

from collections.abc import Sequence

from windlass.client.client import Client
from windlass.client.manifests import ObjectResult
from windlass.client.rollout.addresses import report_addresses
from windlass.client.rollout.diagnosis import SIMULATED, Diagnoser, Report
from windlass.client.rollout.progress import KINDS, Progress
from windlass.client.rollout.tracking import Rollout, explain_all
from windlass.clock import Clock, SystemClock
from windlass.errors import ApiError, ForbiddenError, NotFoundError, WindlassError

TIMEOUT_SECONDS = 600.0
POLL_SECONDS = 0.5
DIAGNOSIS_SECONDS = 2.0
"""A diagnosis costs the server much more than reading a status."""


class RolloutError(WindlassError):
    """Objects failed or timed out. The message names each one and the reason."""


def _discard(_line: str) -> None:
    """Report nothing."""


async def wait_until_ready(  # noqa: PLR0913 - each by keyword
    client: Client,
    results: Sequence[ObjectResult],
    *,
    timeout_seconds: float = TIMEOUT_SECONDS,
    report: Report = _discard,
    clock: Clock | None = None,
    warn: Report = _discard,
    shows_addresses: bool = True,
    is_cautious: bool = False,
) -> None:
    """Return when workloads are available, Jobs complete and CRDs established.

    `report` receives each change, each cause of a failure, and with `shows_addresses` where the application responds.
    `warn` receives a line for each workload that still runs, and has the annotation `windlass.dev/wait-warning`.
    With `is_cautious`, a container without a readiness probe must run for 10 seconds instead of 3.
    Raises RolloutError as soon as one rollout has failed, or at the timeout.
    """
    clock = clock or SystemClock()
    deadline = clock.monotonic() + timeout_seconds
    diagnoser = Diagnoser(client, report)
    results = [result for result in results if result.action not in ("pruned", "kept", "absent", "ran", "skipped")]
    rollouts = [
        Rollout(result, is_cautious=is_cautious)
        for result in results
        if result.error is None and (result.resource.group, result.kind) in KINDS
    ]
    try:
        if late := await _Wait(client, diagnoser, report, clock).until(rollouts, deadline):
            raise RolloutError(explain_all(f"timed out after {timeout_seconds:g}s:", late))
        for rollout in rollouts:
            if rollout.warning:
                warn(f"warning: {rollout.warning}")
        if shows_addresses and report is not _discard:
            await report_addresses(client, results, diagnoser, report, clock, deadline)
    finally:
        if diagnoser.is_simulated:
            report(SIMULATED)


class _Wait:
    """The polling loop of `wait_until_ready`."""

    def __init__(self, client: Client, diagnoser: Diagnoser, report: Report, clock: Clock) -> None:
        self._client = client
        self._diagnoser = diagnoser
        self._report = report
        self._clock = clock
        self._reported: dict[Rollout, str] = {}
        self._diagnosed_at: dict[Rollout, float] = {}

    async def until(self, pending: Sequence[Rollout], deadline: float) -> list[Rollout]:
        """Return the rollouts that are not done at the deadline. Raises RolloutError if one fails."""
        while True:
            is_late = self._clock.monotonic() >= deadline
            for rollout in pending:
                await self._poll(rollout, is_last=is_late)
            now = self._clock.monotonic()
            starting = any(rollout.is_starting for rollout in pending)
            if failed := [rollout for rollout in pending if rollout.has_failed(now, others_starting=starting)]:
                raise RolloutError(explain_all("rollout failed:", failed))
            for rollout in pending:
                self._show(rollout)
            # A task that was ready may still fail while the others start.
            pending = [rollout for rollout in pending if rollout.warning or not rollout.finished]
            if is_late or all(rollout.finished for rollout in pending):
                return [rollout for rollout in pending if not rollout.progress.done]
            await self._clock.sleep(POLL_SECONDS)

    async def _poll(self, rollout: Rollout, *, is_last: bool) -> None:
        target = rollout.target
        try:
            obj = await self._client.get(target.resource, target.name, target.namespace)
        except ApiError as error:
            rollout.progress = Progress(str(error), failed=not _is_transient(error))
            rollout.problems = []
            return
        now = self._clock.monotonic()
        was_finished = rollout.finished
        rollout.observe(obj, now)
        is_due = now - self._diagnosed_at.setdefault(rollout, now) >= DIAGNOSIS_SECONDS
        is_ending = is_last or rollout.progress.failed or (rollout.finished and not was_finished)
        if (is_due or is_ending) and target.namespace:  # a CRD has no pods to examine
            self._diagnosed_at[rollout] = now
            rollout.observe_diagnosis(await self._diagnoser.diagnose(target) or {"problems": [], "pending": []}, now)

    def _show(self, rollout: Rollout) -> None:
        line = rollout.describe()
        if line != self._reported.get(rollout):
            self._reported[rollout] = line
            self._report(line)
        for problem in rollout.problems:
            self._diagnoser.report_problem(problem)


async def wait_until_deleted(
    client: Client,
    results: Sequence[ObjectResult],
    *,
    timeout_seconds: float = TIMEOUT_SECONDS,
    report: Report = _discard,
    clock: Clock | None = None,
) -> None:
    """Return when the deleted objects no longer exist. Raises RolloutError at the timeout."""
    clock = clock or SystemClock()
    deadline = clock.monotonic() + timeout_seconds
    pending = [result for result in results if result.action == "deleted"]
    reported: set[str] = set()
    while True:
        states = [(result, await _deletion_state(client, result)) for result in pending]
        pending = [result for result, state in states if state]
        lines = [f"{result.label}: {state}" for result, state in states if state]
        if not pending:
            return
        if clock.monotonic() >= deadline:
            raise RolloutError("\n  ".join([f"timed out after {timeout_seconds:g}s:", *lines]))
        for line in lines:
            if line not in reported:
                reported.add(line)
                report(line)
        await clock.sleep(POLL_SECONDS)


async def _deletion_state(client: Client, result: ObjectResult) -> str:
    """Return what a deletion is waiting for, or '' if it has finished or the user may not check."""
    try:
        metadata = (await client.get(result.resource, result.name, result.namespace))["metadata"]
    except NotFoundError, ForbiddenError:
        return ""
    except ApiError as error:
        if not _is_transient(error):
            raise
        return str(error)
    if result.uid and metadata["uid"] != result.uid:
        return ""
    finalizers = ", ".join(metadata.get("finalizers") or ())
    return f"waiting for finalizers: {finalizers}" if finalizers else "terminating"


def _is_transient(error: ApiError) -> bool:
    return error.code >= 500 or error.code == 429
