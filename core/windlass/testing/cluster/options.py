"""The options of an in-process cluster."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from types import ModuleType
from typing import Any


@dataclass(frozen=True, slots=True)
class ClusterOptions:
    """The options of an in-process cluster. The default is a complete cluster with one node and the system clock.

    - `nodes`: the number of hollow nodes `node1`, `node2`, ..., each with `cpu`, `memory` and a real host agent.
    - `virtual_clock`: time moves only in `advance` and `wait_for`, so that long delays take no real time.
    - `controllers`: the names of the controllers to run. None means all.
    - `scheduler`: whether the scheduler runs.
    - `plugins`: plugins to load besides the built-in ones, as entry point names or as modules. The cluster does not
      start if one of them fails.
    - `config`: configuration sections by name, as in `[plugins.config.NAME]`.
    - `labels`: node labels, by node name.
    - `out_of_process`: run the cluster in a child process. Its plugins must be importable there, and `virtual_clock`,
      `faults` and `fail_runtime` are not available.
    """

    nodes: int = 1
    cpu: str = "8"
    memory: str = "32Gi"
    virtual_clock: bool = False
    controllers: Sequence[str] | None = None
    scheduler: bool = True
    plugins: Sequence[str | ModuleType] = ()
    config: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    out_of_process: bool = False

    @property
    def node_names(self) -> tuple[str, ...]:
        """The nodes' names."""
        return tuple(f"node{number}" for number in range(1, self.nodes + 1))
