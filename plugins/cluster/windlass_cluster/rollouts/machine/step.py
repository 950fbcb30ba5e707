"""The interface of a kind of step. `steps.STEPS` lists the kinds.

The helper writes its journal before each call. After `apply` and after `undo` it runs `windlass restart` for the plan's
processes and checks their health. A method fails by raising, preferably a WindlassError that says what to do.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Protocol

from windlass.cli.local.datadir import DataDir
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.model import File, Rollout


@dataclass(frozen=True, slots=True)
class Host:
    """The machine that a step changes.

    `fetch` downloads a file, verifies it and returns its path, which has the file's name. `labels` returns those of
    each of the machine's nodes. Both need the API, so `undo` must not call them.
    """

    cluster: Cluster
    data_dir: DataDir
    processes: ProcessTable
    fetch: Callable[[File], Path]
    labels: Callable[[], Mapping[str, Mapping[str, str]]]


@dataclass(frozen=True, slots=True)
class Plan:
    """The `processes` to restart, named as for `windlass restart`, and the JSON `notes` that the step needs later.

    The step fails if a process reports that one of the `plugins` has failed.
    """

    processes: tuple[str, ...] = ()
    notes: Mapping[str, Any] = field(default_factory=dict)
    plugins: tuple[str, ...] = ()


class Step(Protocol):
    """One kind of change. Its methods may block, and may be called again after a crash."""

    def describe(self, host: Host) -> Mapping[str, Any]:
        """Return JSON for `Report.facts[kind]`, from which a command learns whether the machine can take the step."""
        ...

    def prepare(self, host: Host, rollout: Rollout) -> Plan:
        """Download and check, without changing what runs. All machines do this at once, before the first turn."""
        ...

    def apply(self, host: Host, plan: Plan) -> None:
        """Make the change, in the machine's turn."""
        ...

    def confirm(self, host: Host, plan: Plan) -> None:
        """Make the change outlast the helper, once every machine has applied it. It can still be undone."""
        ...

    def undo(self, host: Host, plan: Plan) -> None:
        """Revert `apply`, without the API. It may have run partly or not at all."""
        ...

    def finish(self, host: Host, plan: Plan) -> None:
        """Delete what is no longer needed, after the rollout has ended in either way."""
        ...
