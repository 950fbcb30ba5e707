"""The options of an in-process cluster."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from types import ModuleType
from typing import Any

from windlass.testing.cluster.nodes import NodeOptions, as_node_options


@dataclass(frozen=True, slots=True)
class ClusterOptions:
    """The options of an in-process cluster. The default is a complete cluster with one node and the system clock.

    - `nodes`: the number of hollow nodes `node1`, `node2`, ..., each with `cpu`, `memory` and a real host agent.
      For nodes that differ, give a list of `NodeOptions`.
    - `virtual_clock`: time moves only in `advance` and `wait_for`, so that long delays take no real time.
    - `controllers`: the names of the controllers to run. None means all.
    - `scheduler`: whether the scheduler runs.
    - `plugins`: plugins to load besides the built-in ones, as entry point names or as modules. The cluster does not
      start if one of them fails. A part that cannot take effect causes a `PluginEffectWarning`.
    - `config`: configuration sections by name, as in `[plugins.config.NAME]`.
    - `labels`: node labels, by node name.
    - `out_of_process`: run the cluster in a child process. Its plugins must be importable there, and `virtual_clock`,
      `faults`, `add_node`, `stop_node` and `fail_runtime` are not available.
    - `complete_jobs`: the containers of Jobs, and of Helm's hook and test pods, succeed at once. Otherwise they run
      until they are stopped. The annotations `run-seconds` and `exit-code` still apply.
    - `built_in`, `blocked`, `disabled`: as in `[plugins]`. A cluster with nodes always loads the hollow runtime.
    """

    nodes: int | Sequence[NodeOptions | Mapping[str, Any]] = 1
    cpu: str = "8"
    memory: str = "32Gi"
    virtual_clock: bool = False
    controllers: Sequence[str] | None = None
    scheduler: bool = True
    plugins: Sequence[str | ModuleType] = ()
    config: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    out_of_process: bool = False
    complete_jobs: bool = False
    built_in: Sequence[str] | None = None
    blocked: Sequence[str] = ()
    disabled: Sequence[str] = ()

    @property
    def node_names(self) -> tuple[str, ...]:
        """The nodes' names."""
        return tuple(node.name for node in nodes_of(self))


def nodes_of(options: ClusterOptions) -> list[NodeOptions]:
    """Return every node, with the cluster's options filled in. Raises ConfigError."""
    listed = [NodeOptions()] * options.nodes if isinstance(options.nodes, int) else options.nodes
    nodes = []
    for number, node in enumerate(map(as_node_options, listed), start=1):
        name = node.name or f"node{number}"
        labels = {**options.labels.get(name, {}), **node.labels}
        cpu = node.cpu or options.cpu
        memory = node.memory or options.memory
        nodes.append(replace(node, name=name, cpu=cpu, memory=memory, labels=labels))
    return nodes
