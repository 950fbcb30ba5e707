"""The loader gives the models and rejections that `docker compose config` gave. See tests/reference/compose."""

import re

from tests.reference.compose import recording
from tests.reference.compose.known import is_known
from tests.reference.compose.verdicts import differences, windlass_verdict


def test_every_case_loads_as_in_the_reference():
    recorded = recording.load()
    cases = recording.own_cases()
    assert cases.keys() == recorded.keys(), "run `python -m tests.reference.compose --record`"
    for digest, case in cases.items():
        found = differences(recorded[digest], windlass_verdict(case))
        assert bool(found) == is_known(case), (case, found)


def test_every_rejection_names_its_file_and_line():
    messages = [
        verdict for verdict in map(windlass_verdict, recording.own_cases().values()) if isinstance(verdict, str)
    ]
    without_a_line = r"invalid project name|env file: cannot read|\S+: the (file is empty|project has no name)"
    assert messages
    assert [text for text in messages if not re.match(rf"\S+: line \d+|{without_a_line}", text)] == []
