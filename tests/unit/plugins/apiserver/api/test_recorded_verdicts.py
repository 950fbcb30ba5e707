"""Windlass gives the answers that a real kube-apiserver gave. See tests/reference."""

import re

from tests.reference import known, recording, report, servers, verdicts
from tests.reference.seeds import kinds
from tests.reference.session import Session
from tests.support.repository import ROOT


async def test_windlass_gives_the_recorded_responses():
    recorded, differences = recording.load(), []
    assert recorded.keys() == kinds().keys(), "run `make test-reference ARGS=--record`"
    async with servers.windlass() as transport:
        session = await Session(transport).prepare()
        for kind, (resource, rows) in recorded.items():
            answers = await session.answers(kinds()[kind], resource, [case for case, _ in rows])
            for case, expected in rows:
                answer = answers[case.id]
                result = report.Result(case, expected, verdicts.verdict(case, answer), answer[1].get("message", ""))
                if result.cause and not known.explanations(result):
                    differences.append(result)
    report.print_differences(differences, examples=3)
    assert len(differences) == 0, "the output lists them; `python -m tests.reference --show ID` prints one in full"


def test_the_manual_lists_the_known_differences():
    page = (ROOT / "docs/reference/limits.md").read_text()
    table = page.partition("## Differences from kube-apiserver")[2].partition("\n#")[0]
    assert set(re.findall(r"^\| (.+?) \|", table, re.MULTILINE)[1:]) == {one.name for one in known.KNOWN}
