"""CEL gives the verdicts that were recorded from kube-apiserver with `python -m tests.reference.cel --record`."""

import pytest

from tests.reference.cel.cases import FILES, read_cases, read_recording
from tests.reference.cel.known import is_known
from tests.reference.cel.verdicts import differences
from windlass_kinds.cel.library import FUNCTIONS, Use


@pytest.fixture(scope="module")
def recording():
    return read_recording()


@pytest.mark.parametrize("name", FILES)
def test_the_verdicts_are_those_of_kubernetes(recording, name):
    assert {place: list(found) for place, found in recording[name].items()} == read_cases(name), "record the new cases"
    assert [one for one in differences(recording[name]) if not is_known(one.expression)] == []


def test_every_function_is_used_by_a_valid_expression(recording):
    valid = "\n".join(
        expression
        for places in recording.values()
        for found in places.values()
        for expression, verdict in found.items()
        if not verdict.startswith("rejected")
    )
    named = [name for name, overloads in FUNCTIONS.items() if name[0].isalpha() and overloads[0].use is Use.ALWAYS]
    named.remove("jsonpatch.escapeKey")  # only mutations have it: see test_mutating_policies.py
    assert [name for name in named if (name[:-1] if name.endswith("}") else f"{name}(") not in valid] == []
