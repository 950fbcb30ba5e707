"""Windlass against the recordings of Docker Compose in tests/reference/compose_behaviour."""

from concurrent.futures import wait

import pytest

from tests.reference.compose_behaviour import known, machines, recording, scenarios, steps
from tests.reference.compose_behaviour.sequences import generator, recordings, runs
from tests.support.cluster import COMMAND_TIMEOUT

pytestmark = [pytest.mark.long, pytest.mark.docker, pytest.mark.busybox, pytest.mark.registry]

SCENARIOS = scenarios.load()
EXPECTED = known.expected_of_windlass(recording.load(SCENARIOS))
SEQUENCES = [generator.generate(seed) for seed in recordings.kept_seeds()]
LIMITS = {"jobs": 4, "timeout_seconds": COMMAND_TIMEOUT}
"""Commands poll while they wait for each other's pods, so more jobs cost more CPU time."""


def runtime_of(scenario):
    """The process runtime's pods cost a third of Docker's."""
    return machines.DOCKER if scenario.needs_docker or scenario in SEQUENCES else machines.PROCESS


@pytest.fixture(scope="module")
def outcomes(request):
    """Run all selected scenarios of a runtime side by side. Each test only waits for its own."""
    selected = [item.callspec.params["scenario"] for item in request.session.items if item.path == request.path]
    selected = [one for one in selected if runtime_of(one) == request.param]
    written = [one for one in selected if one in SCENARIOS]
    generated = [one for one in selected if one in SEQUENCES]
    states = {one.name: recordings.load(one) for one in generated}
    assert all(states.values()), "the generator has changed; record the sequences again with --keep"
    with machines.machine(request.param) as machine, runs.running(machine, generated, states, **LIMITS) as sequences:
        wait(sequences.values())  # some scenarios reboot the machine
        with steps.running(machine, written, EXPECTED, **LIMITS) as futures:
            yield sequences | futures


@pytest.mark.parametrize(
    ("outcomes", "scenario"),
    [
        pytest.param(runtime_of(one), one, id=one.name)
        for one in sorted([*SEQUENCES, *SCENARIOS], key=lambda one: (runtime_of(one), not one.reboots))
    ],
    indirect=["outcomes"],
    scope="module",
)
def test_a_project_behaves_as_under_docker_compose(outcomes, scenario):
    outcome = outcomes[scenario.name].result()
    if scenario in SEQUENCES:
        assert not outcome.faults, outcome.describe()
    else:
        found = "\n".join(recording.differences(scenario, EXPECTED[scenario.name], outcome.results))
        assert not found, f"{found}\n\n{outcome.transcript}"
