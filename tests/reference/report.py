"""Prints the results of a comparison."""

import json
import re
from collections import Counter, defaultdict
from dataclasses import dataclass

from tests.reference import known, verdicts
from tests.reference.cases import Case
from tests.reference.seeds import edited

TEMPLATE = re.compile(r"^(spec\.jobTemplate\.)?(spec\.)?template\.")


@dataclass
class Result:
    case: Case
    expected: tuple
    actual: tuple
    """Verdicts of Kubernetes and of Windlass."""
    message: str
    """The error message of the server that rejected the request."""

    @property
    def cause(self):
        return verdicts.cause(self.expected, self.actual)

    @property
    def values(self):
        return verdicts.differing(self.expected[2], self.actual[2]) if self.cause == verdicts.STORED_DIFFERENTLY else {}


def _short(value, length=50):
    text = value if value == "<absent>" else json.dumps(value)
    return text if len(text) <= length else f"{text[:length]}..."


def _request(case):
    sent = case.edits[-1][1] if case.edits else case.body
    return f"{case.id} {case.kind} {case.category} {case.path[-110:]} = {_short(sent)}"


def _topics(result):
    """Return what the result is grouped under: each field that is stored differently, or else the mutated one."""
    if result.values:
        return {TEMPLATE.sub("", path) for path in result.values}
    codes = f"K {result.expected[0]}, W {result.actual[0]}".replace("201", "200")
    return {f"{TEMPLATE.sub('', result.case.path)[-110:] or result.case.category} ({codes})"}


def print_differences(results, examples):
    for cause in verdicts.CAUSES:
        groups = defaultdict(list)
        for result in results:
            for topic in _topics(result) if result.cause == cause else ():
                groups[topic].append(result)
        if groups:
            print(f"\n== {cause}")
        shown = set()
        for topic, members in sorted(groups.items(), key=lambda item: (-len(item[1]), item[0])):
            if (ids := frozenset(one.case.id for one in members)) in shown:
                continue
            shown.add(ids)
            kinds = sorted({one.case.kind for one in members})
            print(f"{len(members):5} {topic}  [{', '.join(kinds[:4])}{', ...' * (len(kinds) > 4)}]")
            for one in members[:examples]:
                pairs = [pair for path, pair in one.values.items() if TEMPLATE.sub("", path) == topic]
                detail = f"K {_short(pairs[0][0])}, W {_short(pairs[0][1])}" if pairs else one.message[-150:]
                print(f"        {_request(one.case)}: {detail}")


def print_totals(total, differences, undocumented):
    counts = Counter(result.cause for result in differences)
    share = lambda count: f"{count:7} {100 * count / max(total, 1):6.2f}%"
    print(f"\n{total:7} cases\n{share(total - len(differences))} equal")
    for cause in verdicts.CAUSES:
        print(f"{share(counts[cause])} {cause}")
    for name, count in Counter(name for result in differences for name in known.explanations(result)).most_common():
        print(f"{count:7} documented: {name}")
    by_kind = Counter(result.case.kind for result in undocumented)
    print(
        f"{len(undocumented):7} undocumented: {', '.join(f'{kind} {count}' for kind, count in by_kind.most_common())}"
    )


def print_case(result, answers):
    case = result.case
    print(_request(case), f"\n{case.method} {case.subresource} {case.query} {case.content_type}")
    if case.stored:
        print("stored first:", json.dumps(case.seed))
    print("sent:", json.dumps(edited(case.seed, case.edits) if case.body is None else case.body))
    for name, (code, body) in zip(("Kubernetes", "Windlass"), answers, strict=True):
        if case.category != "apply":
            body.get("metadata", {}).pop("managedFields", None)
        print(f"{name}: {code} {json.dumps(body)}")
    print(result.cause or "equal")
    for path, (expected, actual) in result.values.items():
        print(f"  {path}: K {_short(expected, 200)}, W {_short(actual, 200)}")
