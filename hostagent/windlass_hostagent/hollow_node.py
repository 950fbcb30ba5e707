"""A simulated node for tests: the whole agent on a hollow runtime, with configurable resources.

It is loaded through the entry point `hollow-node` of the group `windlass.testing`, because the core does not import the
agent.
"""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from windlass import Clock
from windlass.apimachinery.quantity import parse_quantity
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.devices import CdiResolving, DeviceBroker, DeviceDriver
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.plugin.interfaces.volume import NodeVolumeDriver
from windlass.plugin.isolation.guarding import PluginCalls
from windlass.plugin.loading.manager import PluginManager
from windlass_hostagent.agent import NodeSettings
from windlass_hostagent.devices.calls import CALL_SECONDS
from windlass_hostagent.eviction.manager import EvictionPolicy
from windlass_hostagent.extensions import Extension, build_extensions
from windlass_hostagent.hollow.agent import HollowAgent
from windlass_hostagent.hollow.devices import HollowDevices
from windlass_hostagent.hollow.volumes import simulated_drivers
from windlass_hostagent.node.maintenance import MaintenanceSettings
from windlass_hostagent.pods.context import NodeCapacity
from windlass_hostagent.pods.options import PodOptions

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
    devices: Mapping[str, int] | None = None,
    complete_jobs: bool = False,
    report_unused: Callable[[str], None] = lambda _message: None,
) -> HollowAgent:
    """Build the agent. It evicts no pods, because the machine's disk usage does not apply to a simulated node.

    `report_unused` is called for each volume driver that cannot be built.
    """
    directory.mkdir(parents=True, exist_ok=True)
    hooks = (
        hookspecs.register_device_drivers,
        hookspecs.register_container_listeners,
        hookspecs.register_image_providers,
        hookspecs.register_node_workers,
    )
    device_drivers, listeners, image_providers, workers = (
        build_extensions(plugins, hook, name, directory) if plugins else [] for hook in hooks
    )
    host_bound = (DeviceBroker, CdiResolving)  # they would use this machine's own directories
    device_drivers = [extension for extension in device_drivers if not isinstance(extension.driver, host_bound)]
    if devices:
        device_drivers.append(_simulated_devices(devices))
    settings = NodeSettings(
        node_name=name,
        node_ip=HOST,
        data_dir=directory,
        port=0,
        labels=labels,
        tls=tls,
        devices=device_drivers,
        listeners=listeners,
        image_providers=image_providers,
        workers=workers,
        volumes=_volume_drivers(plugins, name, directory, report_unused) if plugins else {},
        maintenance=MaintenanceSettings(eviction=EvictionPolicy(())),
        pod_options=PodOptions(complete_jobs=complete_jobs, max_parallel_starts=0),
        capacity=_capacity(resources),
    )
    return HollowAgent(settings, client=client, runtime=runtime, clock=clock)


def _capacity(resources: Mapping[str, str]) -> NodeCapacity:
    return NodeCapacity(
        cpu=resources["cpu"],
        memory=resources["memory"],
        ephemeral_storage=resources.get("ephemeral-storage", STORAGE),
        pods=resources.get("pods", PODS),
        memory_bytes=int(parse_quantity(resources["memory"])),
    )


def _simulated_devices(counts: Mapping[str, int]) -> Extension[DeviceDriver]:
    calls = PluginCalls("windlass-testing", CALL_SECONDS, lambda _reason, _hangs: None)
    return Extension("device_drivers/hollow", HollowDevices(counts), calls)


def _volume_drivers(
    plugins: PluginManager, node_name: str, directory: Path, report_unused: Callable[[str], None]
) -> dict[str, NodeVolumeDriver]:
    """Build the third-party drivers. The built-in ones would mount file systems on the machine of the test."""
    hook = hookspecs.register_volume_drivers
    authors = {record.name for record in plugins.records.values() if record.is_third_party}
    if not authors:
        return {}
    has_worker = any(owned.owner in authors for owned in plugins.drivers(hookspecs.register_node_workers).values())
    drivers = simulated_drivers() if has_worker else {}  # a worker looks for published volumes
    for name, owned in plugins.drivers(hook).items():
        if owned.owner not in authors:
            continue
        config = {"node_name": node_name, "state_dir": str(directory / "volumes" / name)}
        try:
            drivers[name] = plugins.driver(hook, name, config)
        except Exception as error:  # noqa: BLE001 - the test may be about another part of the plugin
            reason = f"it cannot be built: {type(error).__name__}: {error}"
            report_unused(f"plugin {owned.owner}: volume_drivers/{name} has no effect in the test cluster: {reason}")
    return {name: driver for name, driver in drivers.items() if driver is not None}
