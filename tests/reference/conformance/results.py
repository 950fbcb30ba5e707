"""The results of specs, from Ginkgo's JSON reports."""

import json
from collections import Counter
from dataclasses import dataclass

PASSED = "passed"
FAILED = "failed"
SKIPPED = "skipped"
UNFINISHED = "unfinished"
STATES = {"passed": PASSED, "skipped": SKIPPED, "pending": SKIPPED, "interrupted": UNFINISHED}
"""Ginkgo's other states, such as `panicked` and `timedout`, are failures."""
MESSAGE_LENGTH = 400


@dataclass(frozen=True)
class Result:
    name: str
    state: str
    message: str = ""


def read_report(path):
    """Return the results of the specs that were started."""
    [suite] = json.loads(path.read_text())
    results = []
    for spec in suite["SpecReports"] or ():
        # A spec that is filtered out is `skipped` too, but was never attempted.
        if spec["LeafNodeType"] != "It" or (spec["State"] != "passed" and not spec["NumAttempts"]):
            continue
        texts = [*(spec["ContainerHierarchyTexts"] or ()), spec["LeafNodeText"]]
        message = spec.get("Failure", {}).get("Message", "")
        results.append(Result(" ".join(filter(None, texts)), STATES.get(spec["State"], FAILED), message))
    return results


class Results:
    """Every finished attempt at the selected specs, oldest first."""

    def __init__(self, names):
        self._attempts = {name: [] for name in names}

    def add(self, results):
        for result in results:
            if result.name in self._attempts and result.state != UNFINISHED:
                self._attempts[result.name].append(result)

    def _at(self, index):
        return [attempts[index] if attempts else Result(name, UNFINISHED) for name, attempts in self._attempts.items()]

    def not_passed(self):
        """Return the latest results that are not a pass."""
        return [result for result in self._at(-1) if result.state != PASSED]

    def summary(self):
        lines = []
        for result in self.not_passed():
            lines.append(f"{result.state}: {result.name}")
            if result.message:
                lines.append("    " + " ".join(result.message.split())[:MESSAGE_LENGTH])
        lines.append(f"first attempt: {_counts(self._at(0))}")
        lines.append(f"{len(self._attempts)} specs: {_counts(self._at(-1))}")
        return "\n".join(lines)


def _counts(results):
    counts = Counter(result.state for result in results)
    return ", ".join(f"{counts[state]} {state}" for state in (PASSED, FAILED, SKIPPED, UNFINISHED))
