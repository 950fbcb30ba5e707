"""What a machine is doing, recorded before it does it, so that a crash or a power failure can be undone."""

import json
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from windlass.files import make_directories, write_atomically
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine.step import Plan
from windlass_cluster.rollouts.model import PLUGINS, Rollout, State

FILE = "journal.json"
CATCH_UP = "catch-up:"


def catch_up_name(rollout: Rollout) -> str:
    """Return the journal's `rollout` for catching up. A failed attempt is retried once a command changes this name."""
    return f"{CATCH_UP}{rollout.id}:{rollout.survey}"


@dataclass(frozen=True, slots=True)
class Journal:
    """A machine's step in one rollout.

    `pids`: the processes before the step. `exits`: by process, the supervisor's record of exits when it was healthy.
    """

    rollout: str = ""
    kind: str = PLUGINS
    state: State = State.WAITING
    message: str = ""
    plan: Plan = field(default_factory=Plan)
    pids: Mapping[str, int] = field(default_factory=dict)
    exits: Mapping[str, str] = field(default_factory=dict)

    @property
    def is_catch_up(self) -> bool:
        """Whether no other machine takes part."""
        return self.rollout.startswith(CATCH_UP)

    @property
    def failure(self) -> str:
        """Why the step is being undone. In other states, `message` may have what could not be checked."""
        return self.message if self.state is State.RETURNING else ""

    @classmethod
    def load(cls, directory: RolloutDir) -> Journal:
        """Read the journal, or return an empty one."""
        with suppress(FileNotFoundError, ValueError):
            return wire.decode(cls, json.loads((directory.root / FILE).read_bytes()))
        return cls()

    def save(self, directory: RolloutDir) -> None:
        """Write the journal durably."""
        make_directories(directory.root)
        write_atomically(directory.root / FILE, json.dumps(wire.encode(self)), sync=True)
