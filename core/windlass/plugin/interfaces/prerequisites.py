"""What a driver needs from a machine: checks for `windlass up`, `join` and `doctor`, and a daemon to supervise."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path


class Level(StrEnum):
    """FAILED means that pods or the cluster do not work; WARNING that some feature does not; NOTE may be intended."""

    OK = "ok"
    SKIPPED = "skipped"
    NOTE = "note"
    WARNING = "warning"
    FAILED = "FAILED"


@dataclass(frozen=True, slots=True)
class Finding:
    """The result of a check. `check` is a word or two, and `fix` is what the user can do about a problem."""

    level: Level
    check: str
    detail: str
    fix: str = ""


@dataclass(frozen=True, slots=True)
class Daemon:
    """A program that runs in the foreground for a node's runtime, as the supervised process `NAME-NODE`.

    It starts before the host agent, outlives the agent's restarts, and stops once `windlass down` has removed the pods.
    `files` are written first, and those that start with `#!` are executable. `environment` adds variables. It is ready
    when `endpoint` (`unix://PATH` or `tcp://HOST:PORT`) accepts connections, and the runtime gets that address as
    `context.config["endpoint"]`.
    """

    name: str
    command: Sequence[str]
    endpoint: str
    files: Mapping[Path, str] = field(default_factory=dict)
    environment: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Prerequisites:
    """What one driver needs. The functions run in the user's command, may block, and must not change the machine.

    `check` runs before anything is started, also before `daemon`. A FAILED finding stops `up` and `join`, which print
    warnings too. `doctor` prints every finding. `systemd_units` start before the unit of `windlass service install`.

    The other fields are for runtimes:

    - `daemon`: see `Daemon`.
    - `endpoint_variable`: the environment variable with which users choose the runtime's `context.config["endpoint"]`.
      `windlass restart` and the systemd unit keep its value.
    - `auto_priority`: `--runtime auto` chooses the highest, and never one with 0. The built-in runtimes have up to 30.
    - `auto_warning`: what `up`, `status` and `doctor` print if `auto` chose this runtime.
    """

    check: Callable[[], Iterable[Finding]] = tuple
    systemd_units: Sequence[str] = ()
    daemon: Daemon | None = None
    endpoint_variable: str = ""
    auto_priority: Callable[[], int] = int
    auto_warning: str = ""
