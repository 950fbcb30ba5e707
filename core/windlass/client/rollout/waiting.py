"""Poll applied objects until they are ready, have failed, or time runs out.

Polling needs only the rights to get and list, and it carries on after an API server restart without any recovery code.
"""

from collections.abc import Callable, Sequence

from windlass.apimachinery.meta import is_ready
from windlass.apimachinery.types import Obj
from windlass.client.client import Client
from windlass.client.manifests import ObjectResult
from windlass.client.rollout.pods import Pods, latest_warning, pods_of
from windlass.client.rollout.problems import Problem, describe_failed_pod, problems_of
from windlass.client.rollout.progress import KINDS, Progress, progress_of
from windlass.clock import Clock, SystemClock
from windlass.errors import ApiError, ForbiddenError, NotFoundError, WindlassError

TIMEOUT_SECONDS = 600.0
POLL_SECONDS = 0.5
SETTLE_SECONDS = 3.0
"""How long pods must stay ready. Without a readiness probe, a container is ready for a moment before each crash."""
SETTLE_AFTER_CRASH_SECONDS = 15.0
MIN_RESTARTS, MAX_RESTARTS = 2, 5
"""A crash loop fails after the first number of restarts, or the second while other workloads are still starting."""
MAX_SUSPECTS = 5

Report = Callable[[str], None]


class RolloutError(WindlassError):
    """Objects failed or timed out. The message names each one and the reason."""


class Rollout:
    """What has been observed of one object's rollout. Does no I/O."""

    def __init__(self, target: ObjectResult) -> None:
        self.target = target
        self.progress = Progress("not checked yet")
        self.problems: list[Problem] = []
        self.suspects: list[Obj] = []
        """The objects whose events may explain a timeout."""
        self.finished = False
        self._ready_since: float | None = None
        self._since: dict[str, float] = {}
        self._restarts: dict[str, int] = {}

    @property
    def is_starting(self) -> bool:
        """Whether the rollout is under way without errors."""
        return not self.progress.done and not self.problems

    def describe(self) -> str:
        """Return the line to show."""
        return "; ".join([f"{self.target.label}: {self.progress.message}", *(one.message for one in self.problems[:1])])

    def observe(self, obj: Obj, pods: Pods, now: float) -> None:
        """Record the state of the object and its pods."""
        self.progress = progress_of(obj)
        self.problems = [] if self.progress.failed else problems_of(obj, pods.current, pods.owned)
        unready = [pod for pod in pods.current if not is_ready(pod)]
        self.suspects = [*unready[:MAX_SUSPECTS], obj]
        self._since = {problem.key: self._since.get(problem.key, now) for problem in self.problems}
        if self.progress.failed and (cause := describe_failed_pod(pods.current)):
            self.progress = self.progress._replace(message=f"{self.progress.message}; {cause}")
        if not self.progress.done:
            self._ready_since = None
            return
        if self._ready_since is None:
            self._ready_since = now
        running = any(pod["status"].get("phase") == "Running" for pod in pods.current)
        settle = SETTLE_AFTER_CRASH_SECONDS if self._restarts else SETTLE_SECONDS
        self.finished = not running or now - self._ready_since >= settle

    def has_failed(self, now: float, *, others_starting: bool) -> bool:
        """Return whether further waiting is pointless. If so, `describe` gives the reason."""
        for problem in self.problems:
            if not self.progress.done and self._is_final(problem, now, excused=others_starting and problem.may_depend):
                self.problems = [problem]
                return True
        return self.progress.failed

    def _is_final(self, problem: Problem, now: float, *, excused: bool) -> bool:
        if problem.restarts is None:
            if excused:
                self._since[problem.key] = now
            return now - self._since[problem.key] >= problem.grace_seconds
        # The container must crash once more: this apply, or a workload that has just started, may have fixed the cause.
        if problem.key not in self._restarts or (excused and problem.restarts < MAX_RESTARTS):
            self._restarts[problem.key] = problem.restarts
        return problem.restarts > self._restarts[problem.key] and problem.restarts >= MIN_RESTARTS


async def wait_until_ready(
    client: Client,
    results: Sequence[ObjectResult],
    *,
    timeout_seconds: float = TIMEOUT_SECONDS,
    report: Report = lambda _line: None,
    clock: Clock | None = None,
) -> None:
    """Return when workloads are available, Jobs complete and CRDs established. `report` receives each change.

    Raises RolloutError as soon as one rollout has failed, or at the timeout.
    """
    clock = clock or SystemClock()
    deadline = clock.monotonic() + timeout_seconds
    pending = [Rollout(one) for one in results if one.error is None and (one.resource.group, one.kind) in KINDS]
    reported: dict[Rollout, str] = {}
    while True:
        for rollout in pending:
            await _poll(client, rollout, clock)
        now, starting = clock.monotonic(), any(rollout.is_starting for rollout in pending)
        if failed := [rollout for rollout in pending if rollout.has_failed(now, others_starting=starting)]:
            raise RolloutError("\n  ".join(["rollout failed:", *(rollout.describe() for rollout in failed)]))
        for rollout in pending:
            if (line := rollout.describe()) != reported.get(rollout):
                reported[rollout] = line
                report(line)
        pending = [rollout for rollout in pending if not rollout.finished]
        if not pending or (now >= deadline and all(rollout.progress.done for rollout in pending)):
            return
        if now >= deadline:
            lines = [await _explain(client, rollout) for rollout in pending if not rollout.progress.done]
            raise RolloutError("\n  ".join([f"timed out after {timeout_seconds:g}s:", *lines]))
        await clock.sleep(POLL_SECONDS)


async def wait_until_deleted(
    client: Client,
    results: Sequence[ObjectResult],
    *,
    timeout_seconds: float = TIMEOUT_SECONDS,
    report: Report = lambda _line: None,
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


async def _poll(client: Client, rollout: Rollout, clock: Clock) -> None:
    target = rollout.target
    try:
        obj = await client.get(target.resource, target.name, target.namespace)
        rollout.observe(obj, await pods_of(client, obj), clock.monotonic())
    except ApiError as error:
        rollout.progress, rollout.problems = Progress(str(error), failed=not _is_transient(error)), []


async def _explain(client: Client, rollout: Rollout) -> str:
    """Describe an unfinished rollout. Failed mounts, failed probes and rejected pods show only in events."""
    if not rollout.problems:
        for obj in rollout.suspects:
            if warning := await latest_warning(client, obj):
                return f"{rollout.describe()}; {obj['metadata']['name']}: {warning}"
    return rollout.describe()


async def _deletion_state(client: Client, result: ObjectResult) -> str:
    """Return what a deletion is waiting for, or '' if it has finished or the user may not check."""
    try:
        metadata = (await client.get(result.resource, result.name, result.namespace))["metadata"]
    except (NotFoundError, ForbiddenError):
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
