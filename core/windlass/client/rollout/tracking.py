"""Decides when a rollout has finished or failed. Does no I/O.

Slowness alone is never a failure: a pod that is pulling its image or warming up has the whole timeout. A rollout fails
when its status says so, or when an error of the diagnosis has lasted for the `graceSeconds` that the server gives it.
"""

from collections.abc import Iterator, Sequence

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import Obj
from windlass.client.manifests import ObjectResult
from windlass.client.rollout.diagnosis import describe_problem
from windlass.client.rollout.progress import Progress, describe_condition, is_observed, progress_of

WAIT_WARNING = "windlass.dev/wait-warning"
"""On a workload that may be a task: the warning for a wait that ends while its pods still run."""
SETTLE_SECONDS = 3.0
"""How long pods must stay ready. Without a readiness probe, a container is ready for a moment before each crash."""
SETTLE_AFTER_CRASH_SECONDS = 15.0
CAUTIOUS_SETTLE_SECONDS = 10.0
"""The same for a container without a probe, if a later crash could no longer be undone."""

# A crash loop fails after the first number of restarts, or the second while other workloads are still starting.
MIN_RESTARTS = 2
MAX_RESTARTS = 5

INDEPENDENT_SECONDS = 10.0
"""An error with a shorter grace period is one that no other workload can resolve."""
STALLED_SECONDS = 30.0
"""For a Deployment past its progress deadline. The condition may still be that of the previous rollout."""


class Rollout:
    """What has been observed of one object's rollout."""

    def __init__(self, target: ObjectResult, *, is_cautious: bool = False) -> None:
        self.target = target
        self._is_cautious = is_cautious
        self.progress = Progress("not checked yet")
        self.problems: list[Obj] = []
        self.finished = False
        self.warning = ""
        self._waits_for = ""
        self._ready_since: float | None = None
        self._stalled_since: float | None = None
        self._since: dict[str, float] = {}
        self._restarts: dict[str, int] = {}

    @property
    def is_starting(self) -> bool:
        """Whether the rollout is under way without errors."""
        return not self.progress.done and not any(problem["severity"] == "error" for problem in self.problems)

    def describe(self) -> str:
        """Return the line that shows its progress."""
        return f"{self.target.label}: {self.progress.message}"

    def explain(self) -> Iterator[str]:
        """Yield the progress, and all that is known about why it has stopped."""
        yield self.describe() + (f"; {self._waits_for}" if self._waits_for and not self.problems else "")
        for problem in self.problems:
            yield from (f"  {line}" for line in describe_problem(problem))

    def observe(self, obj: Obj, now: float) -> None:
        """Record the object's status."""
        self.progress = progress_of(obj)
        self.warning = annotations_of(obj).get(WAIT_WARNING, "") if self.progress.runs else ""
        stalled = describe_condition(obj, "Progressing", status="False") if is_observed(obj) else ""
        self._stalled_since = _since(self._stalled_since, now, holds=bool(stalled) and not self.progress.done)
        if self._stalled_since is not None and now - self._stalled_since >= STALLED_SECONDS:
            self.progress = Progress(f"{self.progress.message}; {stalled}", failed=True)
        self._ready_since = _since(self._ready_since, now, holds=self.progress.done)
        settle = CAUTIOUS_SETTLE_SECONDS if self._is_cautious and _lacks_probe(obj) else SETTLE_SECONDS
        if self._restarts:
            settle = SETTLE_AFTER_CRASH_SECONDS
        self.finished = self._ready_since is not None and (not self.progress.runs or now - self._ready_since >= settle)

    def observe_diagnosis(self, diagnosis: Obj, now: float) -> None:
        """Record the object's diagnosis. The problems of its Services do not hold up its pods."""
        self.problems = [problem for problem in diagnosis["problems"] if problem["object"]["kind"] != "Service"]
        self._waits_for = next(
            (pending["message"] for pending in diagnosis["pending"] if pending["object"]["kind"] != "Service"), ""
        )
        self._since = {_key(problem): self._since.get(_key(problem), now) for problem in self.problems}

    def has_failed(self, now: float, *, others_starting: bool) -> bool:
        """Return whether further waiting is pointless."""
        has_final_problem = False
        for problem in self.problems:
            self._update_baseline(problem, now, others_starting=others_starting)
            has_final_problem |= self._is_final(problem, now)
        return self.progress.failed or (has_final_problem and not self.progress.done)

    def _update_baseline(self, problem: Obj, now: float, *, others_starting: bool) -> None:
        key = _key(problem)
        restarts = problem.get("restarts")
        if restarts is not None:
            # The container must crash once more: this apply, or a workload that has just started, may have fixed the
            # cause.
            if key not in self._restarts or (others_starting and restarts < MAX_RESTARTS):
                self._restarts[key] = restarts
        elif others_starting and (problem.get("graceSeconds") or 0) > INDEPENDENT_SECONDS:
            self._since[key] = now

    def _is_final(self, problem: Obj, now: float) -> bool:
        key = _key(problem)
        restarts = problem.get("restarts")
        if restarts is not None:
            return bool(restarts > self._restarts[key] and restarts >= MIN_RESTARTS)
        grace = problem.get("graceSeconds")
        return grace is not None and now - self._since[key] >= grace


def explain_all(heading: str, rollouts: Sequence[Rollout]) -> str:
    """Return the message of an error about these rollouts."""
    return "\n  ".join([heading, *(line for rollout in rollouts for line in rollout.explain())])


def _lacks_probe(workload: Obj) -> bool:
    spec = workload["spec"].get("template", workload).get("spec", {})
    return any("readinessProbe" not in container for container in spec.get("containers", ()))


def _key(problem: Obj) -> str:
    """Identify a problem across polls. Its cause may contain numbers that change."""
    return f"{problem['object']['kind']}/{problem['object']['name']}/{problem['reason']}"


def _since(since: float | None, now: float, *, holds: bool) -> float | None:
    """Return since when a condition has held without a break."""
    if not holds:
        return None
    return now if since is None else since
