"""Decide what happens next: in the rollout (`advance`), and on one machine (`next_action`). Pure."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from enum import Enum, auto

from windlass_cluster.rollouts.model import LEFT, Phase, Progress, Report, Rollout, State

BUSY = (State.APPLYING, State.RETURNING)
"""The machine's processes are restarting, so no other machine gets a turn."""
CHANGED = (State.APPLIED, State.CONFIRMED)
UNWATCHED = (*BUSY, State.APPLIED)
"""A step that a crash has left in one of these states is undone: nothing has watched its processes since."""
MAX_MESSAGE_LENGTH = 300
"""The messages of all machines must fit into one object. Each machine's report has its whole message."""


def advance(
    rollout: Rollout, reports: Mapping[str, Report], silent: Collection[str], left: Collection[str] = ()
) -> Rollout:
    """Return an active rollout after the machines' reports.

    `silent` are the `awaited` machines that have timed out. The reports of those that have `left` the cluster do not
    count, because a machine that is being deleted may report anything.
    """
    members = {name: report for name, report in reports.items() if name not in left}
    known = {machine.name for machine in rollout.machines}
    joined = [Progress(name) for name in sorted(members.keys() - known) if members[name].rollout == rollout.id]
    machines = tuple(
        _progress(rollout, machine, reports.get(machine.name, Report(machine.name)), silent, left)
        for machine in (*rollout.machines, *joined)
    )
    if rollout.phase is not Phase.RETURNING:
        failure = _failure(rollout, members, silent)
        if failure:
            rollout = replace(rollout, phase=Phase.RETURNING, message=failure)
    rollout = replace(rollout, machines=machines)
    phase, turn = _next_return(rollout) if rollout.phase is Phase.RETURNING else _next_turn(rollout)
    return replace(rollout, phase=phase, turn=turn)


def awaited(rollout: Rollout) -> set[str]:
    """Return the machines that must keep reporting, because the rollout waits for them."""
    states = {*BUSY}
    if rollout.phase is not Phase.RETURNING:
        states.add(State.WAITING)
    if rollout.phase is Phase.CONFIRMING:
        states.add(State.APPLIED)
    return {machine.name for machine in rollout.machines if machine.state in states or machine.name == rollout.turn}


def _progress(
    rollout: Rollout, machine: Progress, report: Report, silent: Collection[str], left: Collection[str]
) -> Progress:
    if machine.name in left:
        return Progress(machine.name, State.OFF, LEFT, report.beat)
    if machine.name in silent:
        return Progress(machine.name, State.OFF, "it does not respond", report.beat)
    if machine.state is State.OFF and machine.beat == report.beat:
        return machine
    if report.rollout != rollout.id:
        return Progress(machine.name)
    return Progress(machine.name, report.state, report.message[:MAX_MESSAGE_LENGTH])


def _failure(rollout: Rollout, reports: Mapping[str, Report], silent: Collection[str]) -> str:
    for name, report in sorted(reports.items()):
        if report.rollout != rollout.id:
            continue
        if report.state in (State.FAILED, State.RETURNING):
            return f"{name}: {report.message}"
        if report.state is State.APPLYING and name in silent:  # the change may be the cause
            return f"{name}: it stopped responding during its turn"
    return ""


def _next_turn(rollout: Rollout) -> tuple[Phase, str]:
    is_checking = bool(_in_state(rollout, [State.WAITING]))
    if is_checking and rollout.phase is Phase.CHECKING:
        return Phase.CHECKING, ""
    turn = _choose(rollout, _in_state(rollout, [State.CHECKED]))
    if turn:
        return Phase.ROLLING, turn
    if is_checking:
        return Phase.ROLLING, ""
    if _in_state(rollout, [State.APPLIED]):
        return Phase.CONFIRMING, ""
    return Phase.SUCCEEDED, ""


def _next_return(rollout: Rollout) -> tuple[Phase, str]:
    if rollout.turn in _in_state(rollout, [State.CHECKED]):  # it may have begun, and not reported that yet
        return Phase.RETURNING, rollout.turn
    last_changed_first = _in_state(rollout, CHANGED)[::-1]
    turn = _choose(rollout, last_changed_first)
    phase = Phase.RETURNING if turn else Phase.ROLLED_BACK
    return phase, turn


def _choose(rollout: Rollout, candidates: Sequence[str]) -> str:
    """Return whose turn it is. A machine keeps its turn until it has reported the result."""
    busy = _in_state(rollout, BUSY)
    if rollout.turn in (*busy, *candidates):
        return rollout.turn
    return next(iter((*busy, *candidates)), "")


def _in_state(rollout: Rollout, states: Collection[State]) -> list[str]:
    return [machine.name for machine in rollout.machines if machine.state in states]


class Action(Enum):
    """What a machine does next. `PASS` gives up its turn, and `FINISH` makes its change final."""

    WAIT = auto()
    PREPARE = auto()
    APPLY = auto()
    PASS = auto()
    CONFIRM = auto()
    UNDO = auto()
    FINISH = auto()
    CATCH_UP = auto()


def next_action(rollout: Rollout, name: str, own_rollout: str, state: State) -> Action:
    """Return the next action of the machine `name`, whose journal has `state` for the rollout `own_rollout`."""
    is_current = own_rollout == rollout.id
    has_turn = rollout.turn == name
    if state in CHANGED:
        if not is_current or rollout.phase is Phase.SUCCEEDED:
            return Action.FINISH
        if rollout.phase is Phase.ROLLED_BACK or (rollout.phase is Phase.RETURNING and has_turn):
            return Action.UNDO
        return Action.CONFIRM if rollout.phase is Phase.CONFIRMING and state is State.APPLIED else Action.WAIT
    if not rollout.is_active:
        return Action.CATCH_UP
    if rollout.phase is Phase.RETURNING:
        return Action.PASS if is_current and state is State.CHECKED and has_turn else Action.WAIT
    # A machine has finished a rollout that is still active only if a backup was restored.
    if not is_current or state in (State.WAITING, State.DONE, State.RETURNED):
        return Action.PREPARE
    return Action.APPLY if state is State.CHECKED and has_turn else Action.WAIT
