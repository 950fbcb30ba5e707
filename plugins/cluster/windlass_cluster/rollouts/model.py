"""The objects of a rollout. Only `system:masters` may write them, except that a node writes its own report."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from windlass.errors import WindlassError

PLUGINS = "plugins"
"""The kind of step that changes the cluster's plugins."""
SETTLE_SECONDS = 10
LEFT = "it has left the cluster"
"""The message of a worker that is `OFF` because its Nodes were deleted. The preceding release knows no other state."""
PLAIN_WORD = r"\w[\w.+!-]*"


class RolloutError(WindlassError):
    """A rollout cannot start, or a machine cannot carry out its step."""


@dataclass(frozen=True, slots=True)
class File:
    """A file, such as a wheel. Machines download it from `url`, or from the cluster's store if that is empty."""

    name: str
    sha256: str
    size: int = 0
    url: str = ""

    @property
    def has_valid_names(self) -> bool:
        """Whether the name and the hash are safe in a path."""
        return bool(re.fullmatch(PLAIN_WORD, self.name) and re.fullmatch(r"[0-9a-f]{64}", self.sha256))


@dataclass(frozen=True, slots=True)
class Plugin:
    """A distribution of plugins, under its normalized name.

    `builds`: results of `Resolution.as_build`, each with its own wheel and those of the dependencies that Windlass's
    environment lacks. A machine takes the first that it can run. `entry_points`: the names of its plugins.
    `node_selector`: a label selector for the host agents that load it. API servers and managers always load it.
    `config`: sections by the NAME of `[plugins.config.NAME]`. A machine's own file overrides single keys.
    """

    name: str
    version: str
    requirement: str = ""
    entry_points: tuple[str, ...] = ()
    builds: tuple[Mapping[str, Any], ...] = ()
    node_selector: str = ""
    config: Mapping[str, Any] = field(default_factory=dict)


def files_of(build: Mapping[str, Any]) -> list[File]:
    """Return the wheels of one of a plugin's `builds`."""
    return [File(file["filename"], file["sha256"], file["size"], file.get("url", "")) for file in build["files"]]


class State(StrEnum):
    """A machine's progress in one rollout."""

    WAITING = "Waiting"
    CHECKED = "Checked"
    APPLYING = "Applying"
    APPLIED = "Applied"
    CONFIRMED = "Confirmed"
    DONE = "Done"
    RETURNING = "Returning"
    RETURNED = "Returned"
    FAILED = "Failed"
    OPTED_OUT = "OptedOut"
    OFF = "Off"


class Phase(StrEnum):
    """The progress of a whole rollout; see the package's docstring."""

    CHECKING = "Checking"
    ROLLING = "Rolling"
    CONFIRMING = "Confirming"
    RETURNING = "Returning"
    SUCCEEDED = "Succeeded"
    ROLLED_BACK = "RolledBack"


@dataclass(frozen=True, slots=True)
class Report:
    """What a machine reports. A machine is a data directory: it has one node, or none, or those of `up --nodes N`.

    `environment`: the result of `describe_environment`. `plugins`: the versions of those that came from the cluster.
    `facts`: what each kind of step reports about the machine. `survey`: the last `Rollout.survey` that it has seen.
    `state` and `message` refer to `rollout`. `problem`: why it has not caught up. `beat` changes while it works.
    """

    name: str
    nodes: tuple[str, ...] = ()
    is_control_plane: bool = False
    accepts: bool = False
    version: str = ""
    environment: Mapping[str, Any] = field(default_factory=dict)
    plugins: Mapping[str, str] = field(default_factory=dict)
    facts: Mapping[str, Any] = field(default_factory=dict)
    survey: str = ""
    rollout: str = ""
    state: State = State.WAITING
    message: str = ""
    problem: str = ""
    beat: str = ""

    @property
    def unsafe_words(self) -> list[str]:
        """The parts of the environment that are not safe in a file name or in pip's arguments and constraints."""
        environment = self.environment
        distributions = environment.get("distributions", {})
        words = [
            *distributions,
            *distributions.values(),
            *environment.get("abis", ()),
            *environment.get("platforms", ()),
        ]
        return [word for word in words if not re.fullmatch(PLAIN_WORD, word)]


@dataclass(frozen=True, slots=True)
class Progress:
    """One machine in a rollout. One that is `OFF` stays so until its report has another `beat`."""

    name: str
    state: State = State.WAITING
    message: str = ""
    beat: str = ""


@dataclass(frozen=True, slots=True)
class Change:
    """What a rollout does: the `kind` of step, with its `parameters` and `files`.

    A machine's restarted processes must stay healthy for `settle_seconds` before the next machine has its turn.
    """

    kind: str = PLUGINS
    description: str = ""
    parameters: Mapping[str, Any] = field(default_factory=dict)
    files: tuple[File, ...] = ()
    settle_seconds: int = SETTLE_SECONDS


@dataclass(frozen=True, slots=True)
class Rollout:
    """The cluster's latest rollout. `id` is empty before the first. `machines` are in the order of their turns.

    `accepts_new_machines`: a control plane has opted in, so new machines do too. `message`: why the machines return.
    `survey`: a random value that a command changes to make every machine report again.
    """

    id: str = ""
    change: Change = field(default_factory=Change)
    plugins: tuple[Plugin, ...] = ()
    previous_plugins: tuple[Plugin, ...] = ()
    survey: str = ""
    accepts_new_machines: bool = False
    phase: Phase = Phase.SUCCEEDED
    turn: str = ""
    machines: tuple[Progress, ...] = ()
    message: str = ""

    @property
    def is_active(self) -> bool:
        """Whether it has yet to finish."""
        return self.phase not in (Phase.SUCCEEDED, Phase.ROLLED_BACK)

    @property
    def installed(self) -> tuple[Plugin, ...]:
        """The cluster's plugins: the previous ones, until the rollout has succeeded."""
        return self.plugins if self.phase is Phase.SUCCEEDED else self.previous_plugins

    @property
    def files(self) -> list[File]:
        """Every file that a machine may need."""
        builds = [build for plugin in (*self.plugins, *self.previous_plugins) for build in plugin.builds]
        return [*self.change.files, *(wheel for build in builds for wheel in files_of(build))]
