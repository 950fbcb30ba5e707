"""A simulated node for tests: the whole agent on a hollow runtime, with configurable resources.

It is loaded through the entry point `hollow-node` of the group `windlass.testing`, because the core does not import the
agent.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass import Clock
from windlass.apimachinery.quantity import parse_quantity
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.plugin.loading.manager import PluginManager
from windlass_hostagent.agent import HostAgent, NodeSettings
from windlass_hostagent.eviction.manager import EvictionPolicy
from windlass_hostagent.extensions import build_extensions
from windlass_hostagent.node.maintenance import MaintenanceSettings
from windlass_hostagent.pods.context import NodeCapacity

HOST = "127.0.0.1"
STORAGE = "100Gi"
PODS = "1000"


def build_hollow_node(  # noqa: PLR0913 - the node's settings, by keyword
    name: str,
    *,
    client: Any,
    runtime: RuntimeDriver,
    clock: Clock,
    directory: Path,
    tls: tuple[Path, Path, Path],
    resources: Mapping[str, str],
    labels: dict[str, str],
    plugins: PluginManager | None = None,
) -> HostAgent:
    """Build the agent. It evicts no pods, because the machine's disk usage does not apply to a simulated node."""
    directory.mkdir(parents=True, exist_ok=True)
    memory = resources["memory"]
    devices, listeners = (
        build_extensions(plugins, hook, name, directory) if plugins else []
        for hook in (hookspecs.register_device_drivers, hookspecs.register_container_listeners)
    )
    settings = NodeSettings(
        node_name=name,
        node_ip=HOST,
        data_dir=directory,
        port=0,
        labels=labels,
        tls=tls,
        devices=devices,
        listeners=listeners,
        maintenance=MaintenanceSettings(eviction=EvictionPolicy(())),
        capacity=NodeCapacity(resources["cpu"], memory, STORAGE, PODS, int(parse_quantity(memory))),
    )
    return HostAgent(settings, client=client, runtime=runtime, runtime_name="hollow", network=None, clock=clock)
