"""Windlass against the recording of Docker Compose in tests/reference/compose_behaviour."""

import pytest

from tests.reference.compose_behaviour import known, machines, recording, scenarios, steps
from tests.support.cluster import COMMAND_TIMEOUT

pytestmark = [pytest.mark.long, pytest.mark.docker, pytest.mark.busybox, pytest.mark.registry]

SCENARIOS = scenarios.load()
EXPECTED = known.expected_of_windlass(recording.load(SCENARIOS))
JOBS = 8


def runtime_of(scenario):
    """The process runtime's pods cost a third of Docker's."""
    return machines.DOCKER if scenario.needs_docker else machines.PROCESS


@pytest.fixture(scope="module")
def outcomes(request):
    """Run all selected scenarios of a runtime side by side. Each test only waits for its own."""
    tests = [item for item in request.session.items if item.path == request.path]
    selected = [one for item in tests if runtime_of(one := item.callspec.params["scenario"]) == request.param]
    with machines.machine(request.param) as machine:
        with steps.running(machine, selected, EXPECTED, jobs=JOBS, timeout_seconds=COMMAND_TIMEOUT) as futures:
            yield futures


@pytest.mark.parametrize(
    ("outcomes", "scenario"),
    [
        pytest.param(runtime_of(one), one, id=one.name)
        for one in sorted(SCENARIOS, key=lambda one: (runtime_of(one), not one.reboots))
    ],
    indirect=["outcomes"],
    scope="module",
)
def test_a_project_behaves_as_under_docker_compose(outcomes, scenario):
    outcome = outcomes[scenario.name].result()
    found = "\n".join(recording.differences(scenario, EXPECTED[scenario.name], outcome.results))
    assert not found, f"{found}\n\n{outcome.transcript}"
