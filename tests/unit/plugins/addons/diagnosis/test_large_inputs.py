"""A diagnosis of many mistakes, or of a long log, leaves the event loop to other requests."""

from difflib import SequenceMatcher
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.loop_work import places_of_calls
from tests.support.waiting import most_per_iteration
from windlass.apis.resources import DEPLOYMENTS, SERVICES
from windlass.clock import SystemClock
from windlass_diagnosis.causes import explanation
from windlass_diagnosis.checks import services
from windlass_diagnosis.examination import Examination
from windlass_diagnosis.hooks import Check
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import MAX_LISTED


def service(name):
    metadata = {"name": name, "namespace": "shop", "uid": name}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"selector": {"app": name}}}


def deployment(name):
    return {
        "kind": "Deployment",
        "metadata": {"name": name},
        "spec": {"template": {"metadata": {"labels": {"app": name}}}},
    }


@pytest.mark.parametrize(("findings", "most"), [([Problem("Broken", "cause", "fix")], 1), ([], 50)])
async def test_other_requests_run_after_each_finding(findings, most):
    examined = []

    def examine(obj, _cluster):
        examined.append(obj)
        return findings

    examination = Examination([Check("all", SERVICES, examine)], ClusterReader(None, SystemClock()), SystemClock())

    async def examine_all():
        for number in range(50):
            await examination.examine(SERVICES, service(f"web-{number}"))

    assert await most_per_iteration(examine_all(), examined) == most


async def test_a_mistyped_selector_is_compared_fully_with_few_workloads(monkeypatch):
    comparisons = places_of_calls(monkeypatch, SequenceMatcher, "ratio")
    deployments = [deployment(f"orders-{number}") for number in range(300)]
    cluster = Mock(find=AsyncMock(side_effect=lambda resource, _: deployments if resource == DEPLOYMENTS else []))
    [problem] = await services._selects_nothing(service("order-271"), cluster)
    assert problem.evidence == ["the pods of Deployment orders-271 have the labels app=orders-271"]
    assert len(comparisons) <= 2 * MAX_LISTED


@pytest.mark.parametrize(("lines", "place"), [(10, "loop"), (300, "thread")])
def test_a_long_log_is_analysed_in_a_thread(crash, monkeypatch, lines, place):
    places = places_of_calls(monkeypatch, explanation, "key_lines")
    problem = crash("served a request\n" * lines + "FATAL: the license has expired")
    assert places == [place]
    assert "log: FATAL: the license has expired" in problem.evidence
