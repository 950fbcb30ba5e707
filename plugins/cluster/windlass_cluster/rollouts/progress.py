"""Print the progress of a rollout that a command has started or attached to."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

from windlass.cli.local import output
from windlass_cluster.rollouts.model import Phase, Progress, Rollout, RolloutError, State

if TYPE_CHECKING:  # `windlass status` imports this module, and the client would add half to its start-up time
    from windlass_cluster.rollouts.client import Rollouts

WORDS = {
    State.WAITING: "waiting",
    State.CHECKED: "checked",
    State.APPLYING: "switching and restarting",
    State.APPLIED: "healthy",
    State.CONFIRMED: "healthy",
    State.DONE: "healthy",
    State.RETURNING: "rolling back",
    State.RETURNED: "rolled back",
    State.FAILED: "failed",
    State.OPTED_OUT: "opted out",
    State.OFF: "off",
}
SKIPPED = (State.OPTED_OUT, State.OFF)


async def show_progress(rollouts: Rollouts, rollout: Rollout) -> Rollout:
    """Print each change of a machine, and return the rollout once it has succeeded. Raises RolloutError otherwise."""
    shown: dict[str, str] = {}
    async for latest in rollouts.follow(rollout.id):
        for line in _changes(latest, shown):
            output.progress(line)
        rollout = latest
    if rollout.phase is not Phase.SUCCEEDED:
        raise RolloutError(f"{rollout.change.description} failed and was rolled back: {rollout.message}")
    return rollout


def describe_progress(machine: Progress) -> str:
    """Return a machine's state and, if it has one, the reason."""
    return ": ".join(filter(None, (machine.name, WORDS[machine.state], machine.message)))


def _changes(rollout: Rollout, shown: dict[str, str]) -> Iterator[str]:
    for machine in rollout.machines:
        line = describe_progress(machine)
        if machine.state is not State.WAITING and shown.get(machine.name) != line:
            shown[machine.name] = line
            yield line
