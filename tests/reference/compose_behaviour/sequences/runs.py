"""Runs sequences side by side on one machine."""

import json
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field

from tests.reference.compose_behaviour import images, machines
from tests.reference.compose_behaviour.projects import Project
from tests.reference.compose_behaviour.scenarios import Scenario
from tests.reference.compose_behaviour.sequences import generator, recordings, rules
from tests.reference.compose_behaviour.sequences.observer import Daemon, Observer, UnsettledError
from tests.reference.compose_behaviour.sequences.rules import RESULT
from tests.support.saved_images import docker_archive

UNSETTLED = "unsettled"


@dataclass
class Outcome:
    scenario: Scenario
    states: list[dict] = field(default_factory=list)
    outputs: list[str] = field(default_factory=list)
    accepted: set[str] = field(default_factory=set)
    """The rules that were needed."""
    faults: list[rules.Difference] = field(default_factory=list)
    """The other differences."""

    def describe(self):
        """Return the project, the steps with their output and faults, and the command that repeats them."""
        lines = [f"volumes: {json.dumps(self.scenario.model['volumes'])}"]
        for name, service in self.scenario.model["services"].items():
            shape = {key: value for key, value in service.items() if key not in ("plain", "command", "environment")}
            lines.append(f"{name}: {json.dumps(shape)}")
        for number, output in enumerate(self.outputs, start=1):
            kind, argument = self.scenario.steps[number - 1]
            step = argument if isinstance(argument, str) else f"{kind} {json.dumps(argument)}"
            lines.append(f"[{number}] {step}")
            lines += textwrap.indent(output, "    | ").splitlines()
            for fault in self.faults:
                if len(fault.windlass) == number:
                    lines.append(f"    {fault.key}: Docker Compose {fault.expected!r}, Windlass {fault.found!r}")
        lines.append(f"replay: .venv/bin/python -m {__package__} {recordings.seed_of(self.scenario)}")
        return "\n".join(lines)


class Run(Project):
    """One run of a sequence. Without `expected` states, it records."""

    def __init__(self, machine, daemon, scenario, expected, timeout_seconds):
        super().__init__(machine, scenario, 0, timeout_seconds)  # a sequence publishes no port
        self.daemon = daemon
        self.expected = expected
        self.observer = Observer(daemon, self)
        self.outcome = Outcome(scenario)

    def run(self):
        self.write_files()
        if self.machine.side == machines.COMPOSE:
            self._leave_out_networks()
        self._provide_images()
        for kind, argument in self.scenario.steps:
            self.observer.begin_step()
            state = self._settle(self._execute(kind, argument))
            found = self._differences(state)
            self.outcome.states.append(state)
            self.outcome.outputs.append(self.last_output)
            self.outcome.accepted.update(one.rule for one in found if one.rule)
            self.outcome.faults += [one for one in found if not one.rule]
            if _has_diverged(found) or any(one.key != RESULT and one.rule in rules.FINAL for one in found):
                self._execute(*generator.CLEAN_UP)
                break
            for script in {rules.REMEDIES[one.rule](one) for one in found if one.rule in rules.REMEDIES}:
                self.shell(script)
        return self.outcome

    def _leave_out_networks(self):
        """No step uses the network, and Docker's bridges would double the cost of a recording."""
        services = {name: {"network_mode": "host"} for name in self.model["services"]}
        (self.directory / "compose.override.yaml").write_text(json.dumps({"services": services}))

    def _provide_images(self):
        services = self.model["services"].values()
        tag = self.variables["IMAGE"]
        versions = {f"{tag}-{one}": one for one in generator.VERSIONS if f"$IMAGE-{one}" in str(self.scenario.steps)}
        if any(service.get("image") == "$REMOTE" for service in services):
            self.push({"Env": ["BUILD=1"]})
        elif not any("build" in service for service in services):
            versions[tag] = 1
        for name, version in versions.items():
            archive = docker_archive(images.image(name, {"Env": [f"BUILD={version}"]}))
            list(self.daemon.client.load_image(archive))

    def _execute(self, kind, argument):
        self.last_output = ""
        if kind in ("edit", "push"):
            getattr(self, kind)(argument)
            return ""
        status, output = self.shell(argument)
        return f"{output}{status}" if kind == "out" else status

    def _settle(self, result):
        """Return the state once no container is starting or exiting, and it is the expected one or stays another."""
        started = time.monotonic()
        pause = 0.1
        while True:
            try:
                state = {RESULT: result, **self.observer.read()}
            except UnsettledError as error:
                state = {RESULT: result, UNSETTLED: str(error)}
            if UNSETTLED not in state and not _has_diverged(self._differences(state)):
                return state
            # The command has returned, so little is left to happen.
            if time.monotonic() - started > self.timeout_seconds / 4:
                return state
            time.sleep(pause)
            pause = min(pause * 2, 3)

    def _differences(self, state):
        if self.expected is None:
            return []
        return rules.differences(self.scenario, self.expected, [*self.outcome.states, state])


def _has_diverged(differences):
    """Return whether the later steps would start from different states."""
    return any(one.key != RESULT and not one.rule for one in differences)


@contextmanager
def running(machine, scenarios, expected, *, jobs, timeout_seconds):
    """Start the sequences, and yield the futures of their outcomes by name. `expected` has their states, if any."""
    daemon = Daemon(machine.dockerd)
    runs = [Run(machine, daemon, one, expected.get(one.name), timeout_seconds) for one in scenarios]
    pool = ThreadPoolExecutor(jobs)
    try:
        yield {run.scenario.name: pool.submit(run.run) for run in runs}
    finally:
        for run in runs:
            run.timeout_seconds = 0  # after an interruption, those that still run end at once
        pool.shutdown(cancel_futures=True)
        daemon.client.close()
