"""The planner and the machines' decisions, together, under crashes, outages and stale reads."""

import random
from dataclasses import dataclass, field, replace

import pytest

from windlass_cluster.rollouts.machine.coordinator import MAX_GAP_SECONDS, SILENT_SECONDS, Silences
from windlass_cluster.rollouts.model import Phase, Plugin, Progress, Report, Rollout, State
from windlass_cluster.rollouts.plan import BUSY, UNWATCHED, Action, advance, awaited, next_action

OLD, NEW = (Plugin("sample", "1"),), (Plugin("sample", "2"),)
ID = "second"


@dataclass
class Machine:
    """The helper's loop. `plugins` and the journal (`rollout`, `state`) are on disk."""

    name: str
    fails_at: str = ""
    accepts: bool = True
    is_on: bool = True
    plugins: tuple = OLD
    rollout: str = "first"
    state: State = State.DONE
    message: str = ""
    seen: Rollout | None = None
    """What it has read and not acted on yet, which may be outdated by then."""
    has_applied: bool = False


@dataclass
class Simulation:
    random: random.Random
    machines: list[Machine]
    rollout: Rollout
    reports: dict[str, Report] = field(default_factory=dict)
    pending: tuple[Rollout, Rollout] | None = None
    """A coordinator's read, and the write that is conditional on it."""
    beats: int = 0

    def report(self, machine):
        self.beats += 1
        self.reports[machine.name] = Report(
            machine.name, rollout=machine.rollout, state=machine.state, message=machine.message, beat=str(self.beats)
        )

    def record(self, machine, state, message=""):
        machine.state, machine.message = state, message
        if self.random.random() < 0.7:  # otherwise the API is unavailable
            self.report(machine)

    def coordinate(self):
        if self.pending:
            (read, advanced), self.pending = self.pending, None
            if read is self.rollout:
                self.rollout = advanced
        elif self.rollout.is_active:
            off = {machine.name for machine in self.machines if not machine.is_on}
            silent = {name for name in sorted(awaited(self.rollout) & off) if self.random.random() < 0.3}
            self.pending = self.rollout, advance(self.rollout, self.reports, silent)

    def step(self, machine):
        if not machine.is_on:
            return
        if machine.state is State.RETURNING:
            machine.plugins = OLD
            self.record(machine, State.FAILED if machine.message else State.RETURNED, machine.message)
        elif machine.state is State.APPLYING:
            machine.plugins, machine.has_applied = NEW, True
            self.record(machine, *((State.RETURNING, "exited") if machine.fails_at == "start" else (State.APPLIED,)))
        elif machine.state is State.APPLIED and machine.fails_at == "later" and self.random.random() < 0.3:
            self.record(machine, State.RETURNING, "exited later")
        elif machine.seen is None:
            machine.seen = self.rollout
            self.report(machine)
        else:
            seen, machine.seen = machine.seen, None
            self.act(machine, seen)

    def act(self, machine, seen):
        match next_action(seen, machine.name, machine.rollout, machine.state):
            case Action.PREPARE:
                machine.rollout = seen.id
                state = State.FAILED if machine.fails_at == "check" else State.CHECKED
                self.record(machine, state if machine.accepts else State.OPTED_OUT)
            case Action.APPLY:
                self.record(machine, State.APPLYING)
            case Action.PASS:
                self.record(machine, State.RETURNED)
            case Action.CONFIRM:
                self.record(machine, State.CONFIRMED)
            case Action.UNDO:
                self.record(machine, State.RETURNING)
            case Action.FINISH:
                self.record(machine, State.DONE)
            case Action.CATCH_UP if machine.accepts:
                machine.plugins = seen.installed

    def restart(self, machine):
        """A crash of the helper, or a boot."""
        machine.is_on, machine.seen = True, None
        if machine.state in UNWATCHED:
            self.record(machine, State.RETURNING, machine.message or "interrupted")

    def disturb(self):
        machine = self.random.choice(self.machines)
        match self.random.choice(["restart", "restart", "off", "off", "join", "cancel"]):
            case "restart":
                self.restart(machine)
            case "off":
                machine.is_on = False
            case "join":
                self.machines.append(Machine(f"late{len(self.machines)}"))
            case "cancel" if self.rollout.is_active:
                self.rollout = replace(self.rollout, phase=Phase.RETURNING, message="cancelled")

    def run(self, steps, disturbance=0.0):
        for _ in range(steps):
            if self.random.random() < disturbance:
                self.disturb()
            elif self.random.random() < 0.3:
                self.coordinate()
            else:
                self.step(self.random.choice(self.machines))
            yield


def simulation(seed, failures=()):
    chance = random.Random(seed)
    machines = [Machine(f"m{number}", accepts=chance.random() < 0.9) for number in range(chance.randint(1, 5))]
    if failures:
        chance.choice(machines).fails_at = chance.choice(failures)
    progress = tuple(Progress(machine.name) for machine in machines)
    rollout = Rollout(ID, plugins=NEW, previous_plugins=OLD, phase=Phase.CHECKING, machines=progress)
    return Simulation(chance, machines, rollout)


def finish(world):
    """Run until the rollout has ended and every machine has seen that."""
    for _ in world.run(5000):
        if not world.rollout.is_active:
            break
    assert not world.rollout.is_active, world
    for machine in world.machines * 8:
        world.step(machine)


def assert_on_one_set(world):
    for machine in world.machines:
        if machine.is_on:
            assert machine.plugins == (world.rollout.installed if machine.accepts else OLD), world


def test_all_live_machines_end_on_one_set():
    phases = set()
    for seed in range(600):
        world = simulation(seed, ("", "", "check", "start", "later"))
        list(world.run(world.random.randint(0, 200), disturbance=0.03))
        finish(world)
        assert_on_one_set(world)
        for machine in world.machines:
            if not machine.is_on:
                world.restart(machine)
        finish(world)
        assert_on_one_set(world)
        phases.add(world.rollout.phase)
    assert phases == {Phase.SUCCEEDED, Phase.ROLLED_BACK}


@pytest.mark.parametrize("failure", ["", "check", "start"])
def test_machines_restart_one_at_a_time_and_any_failure_rolls_back(failure):
    for seed in range(100):
        world = simulation(seed, (failure,))
        for _ in world.run(400):
            assert sum(machine.state in BUSY for machine in world.machines) <= 1, seed
        finish(world)
        has_failed = any(machine.fails_at and machine.accepts for machine in world.machines)
        assert world.rollout.phase is (Phase.ROLLED_BACK if has_failed else Phase.SUCCEEDED)
        if failure == "check" and has_failed:
            assert not any(machine.has_applied for machine in world.machines)


def test_no_machine_switches_back_after_success():
    for seed in range(200):
        world = simulation(seed, ("later",))
        for _ in world.run(300):
            if world.rollout.phase is Phase.SUCCEEDED:
                assert all(machine.state not in (State.RETURNING, State.FAILED) for machine in world.machines), seed


@pytest.mark.parametrize(("state", "phase"), [(State.CHECKED, Phase.SUCCEEDED), (State.APPLYING, Phase.ROLLED_BACK)])
def test_a_silent_machine_is_skipped_unless_it_had_begun(state, phase):
    rollout = Rollout(ID, phase=Phase.ROLLING, turn="a", machines=(Progress("a", state),))
    advanced = advance(rollout, {"a": Report("a", rollout=ID, state=state)}, {"a"})
    assert (advanced.phase, advanced.machines[0].state) == (phase, State.OFF)


def test_a_machine_that_has_had_its_turn_is_not_awaited():
    machines = (Progress("a", State.APPLIED), Progress("b", State.CHECKED), Progress("c", State.CHECKED))
    assert awaited(Rollout(ID, phase=Phase.ROLLING, turn="b", machines=machines)) == {"b"}


def test_no_machine_returns_while_the_one_that_has_the_turn_may_have_begun():
    states = {"a": State.APPLIED, "b": State.CHECKED}
    machines = tuple(Progress(name, state) for name, state in states.items())
    reports = {name: Report(name, rollout=ID, state=state) for name, state in states.items()}
    assert advance(Rollout(ID, phase=Phase.RETURNING, turn="b", machines=machines), reports, ()).turn == "b"


@pytest.mark.parametrize(
    ("machine", "report", "expected"),
    [
        (Progress("b"), Report("b", rollout="first", state=State.FAILED), State.WAITING),
        (Progress("b", State.OFF, beat="1"), Report("b", rollout=ID, state=State.CHECKED, beat="1"), State.OFF),
        (Progress("b", State.OFF, beat="1"), Report("b", rollout=ID, state=State.CHECKED, beat="2"), State.CHECKED),
    ],
)
def test_only_a_new_report_about_this_rollout_counts(machine, report, expected):
    rollout = Rollout(ID, phase=Phase.ROLLING, machines=(Progress("a"), machine))
    advanced = advance(rollout, {"b": report, "outsider": Report("outsider", rollout="first")}, ())
    assert (advanced.phase, [one.state for one in advanced.machines]) == (Phase.ROLLING, [State.WAITING, expected])


def test_a_machine_keeps_its_turn_when_an_earlier_one_comes_back():
    reports = {name: Report(name, rollout=ID, state=State.CHECKED) for name in "ab"}
    rollout = Rollout(ID, phase=Phase.ROLLING, turn="b", machines=(Progress("a"), Progress("b")))
    assert advance(rollout, reports, ()).turn == "b"


@pytest.mark.parametrize(
    ("phase", "own", "state", "action"),
    [
        (Phase.ROLLING, "first", State.CONFIRMED, Action.FINISH),
        (Phase.SUCCEEDED, ID, State.CONFIRMED, Action.FINISH),
        (Phase.ROLLED_BACK, ID, State.APPLIED, Action.UNDO),
        (Phase.ROLLED_BACK, ID, State.FAILED, Action.CATCH_UP),
        (Phase.RETURNING, ID, State.CHECKED, Action.PASS),
        (Phase.ROLLING, "first", State.CHECKED, Action.PREPARE),
    ],
)
def test_what_a_machine_does_in_its_turn(phase, own, state, action):
    assert next_action(Rollout(ID, phase=phase, turn="a"), "a", own, state) is action


def test_a_coordinators_own_outage_is_not_silence():
    now = [0.0]
    silences, rollout = Silences(lambda: now[0]), Rollout(ID, phase=Phase.CHECKING, machines=(Progress("a"),))
    assert not silences.observe(rollout, {})
    now[0] += 10 * SILENT_SECONDS
    assert not silences.observe(rollout, {})
    for _ in range(int(SILENT_SECONDS / MAX_GAP_SECONDS)):
        now[0] += MAX_GAP_SECONDS
        silent = silences.observe(rollout, {})
    assert silent == {"a"}
    assert not silences.observe(rollout, {"a": Report("a", beat="new")})
