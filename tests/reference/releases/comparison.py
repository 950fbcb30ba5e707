"""Compare the outcomes of a release's tests with its accepted differences. Pure."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from tests.reference.releases.release import Difference


@dataclass(frozen=True)
class Outcome:
    """The result of a test, or of importing a file. `text` is the error, or the reason for a skip."""

    test: str
    status: str
    text: str = ""


def accepted_by(outcome: Outcome, differences: Sequence[Difference]) -> Difference | None:
    """Return the entry for a failure. A listed test that fails with another error has none."""
    for difference in differences:
        if outcome.status == "failed" and difference.covers(outcome.test) and difference.error in outcome.text:
            return difference
    return None


def problems_of(outcomes: Sequence[Outcome], differences: Sequence[Difference], targets: Collection[str]) -> list[str]:
    """Return why a run of `targets`, which are files or single tests, fails."""
    problems = [
        f"unlisted difference: {outcome.test}\n{outcome.text}"
        for outcome in outcomes
        if outcome.status == "failed" and accepted_by(outcome, differences) is None
    ]
    for difference in differences:
        statuses = {outcome.status for outcome in outcomes if difference.covers(outcome.test)}
        is_selected = difference.file in targets or difference.test in targets
        if is_selected and statuses <= {"passed"}:
            problems.append(f"stale difference: {difference.test} has not failed; remove it from the list")
    missing = [target for target in targets if not any(outcome.test.startswith(target) for outcome in outcomes)]
    problems += [f"not run: {target}" for target in missing]
    return problems
