"""Applies the success and failure thresholds to probe outcomes, as the kubelet does. Pure."""

from dataclasses import dataclass, replace
from enum import StrEnum

from windlass_hostagent.pods.observation import Health
from windlass_hostagent.pods.probes.spec import ProbeSpec


class Result(StrEnum):
    """The result of one attempt. UNKNOWN means that the prober failed, and is not counted."""

    SUCCESS = "success"
    WARNING = "warning"
    FAILURE = "failure"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of one attempt, with its message. `response` has the status and the start of an HTTP error's body."""

    result: Result
    message: str = ""
    response: str = ""


@dataclass(frozen=True, slots=True)
class Tally:
    """The last outcome, and how many consecutive attempts had it."""

    passed: bool | None = None
    run: int = 0


def count(tally: Tally, outcome: Outcome) -> Tally:
    """Return the tally after one more attempt."""
    if outcome.result is Result.UNKNOWN:
        return tally
    passed = outcome.result is not Result.FAILURE
    return Tally(passed, tally.run + 1 if tally.passed is passed else 1)


def threshold_result(tally: Tally, spec: ProbeSpec) -> bool | None:
    """Return True or False once the success or failure threshold is reached, otherwise None."""
    if tally.passed is None:
        return None
    threshold = spec.success_threshold if tally.passed else spec.failure_threshold
    return tally.passed if tally.run >= threshold else None


def next_health(health: Health, spec: ProbeSpec, *, passed: bool | None) -> Health:
    """Return a container's health after a probe has reached a threshold, or not (None)."""
    if passed is None:
        return health
    if spec.kind == "readiness":
        return replace(health, ready=passed)
    if not passed:
        return replace(health, failed=spec.kind, grace_seconds=spec.grace_seconds)
    return replace(health, started=True) if spec.kind == "startup" else health


def first_delay(spec: ProbeSpec, age_seconds: float) -> float:
    """Return when a probe of a container of that age is due: its initial delay counts from the container's start."""
    return max(0.0, spec.initial_delay_seconds - max(0.0, age_seconds))


EARLY_SECONDS = 2.0
EARLY_RETRY_SECONDS = 0.5


def next_delay(spec: ProbeSpec, health: Health, age_seconds: float) -> float:
    """Return the time until the next attempt.

    A new container that is not ready is probed again soon, so that a server that needs 50 ms to listen does not wait a
    whole period. The kubelet probes again at each of its status updates.
    """
    early = spec.kind == "readiness" and not health.ready and age_seconds < EARLY_SECONDS
    return min(EARLY_RETRY_SECONDS, spec.period_seconds) if early else spec.period_seconds
