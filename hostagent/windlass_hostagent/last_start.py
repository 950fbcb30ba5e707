"""Cleans up with the drivers of the node's last start, as far as they can still be loaded.

The agent records its drivers and their settings when its runtime first responds, before it creates anything on the
host. A complete cleanup removes the record. So without a record, a driver that cannot be built or started has left
nothing.
"""

import asyncio
import socket
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial

from windlass import ConfigError
from windlass.clock import SystemClock
from windlass.config import PluginsConfig, load_config
from windlass.logs import get_logger
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass.plugin.interfaces.volume import NodeVolumeDriver
from windlass.plugin.loading.in_use import forget_in_use, read_in_use, read_settings
from windlass.plugin.loading.manager import PluginManager
from windlass_hostagent import main
from windlass_hostagent.cleanup import (
    brokered_pods,
    call_watchers,
    clean_up,
    describe_error,
    drop_failing_extras,
    interrupt_hung_volumes,
    record_exits,
    release_volumes,
    starts,
    unpublish_brokered,
)
from windlass_hostagent.dns_server.driver import STATE_DIR, stop_standby
from windlass_hostagent.extensions import build_extensions
from windlass_hostagent.node.peers import remembered_pod_cidrs
from windlass_hostagent.pausing.pauses import resume_from_journal
from windlass_hostagent.shutdown.order import Report
from windlass_hostagent.shutdown.unattended import UnattendedNode
from windlass_hostlib.leftovers import describe_leftovers

KINDS = {
    "runtimes": ("runtime", "containers"),
    "network_drivers": ("network", "pod interfaces and routes"),
    "service_proxies": ("proxy", "Service rules"),
    "policy_drivers": ("network_policies", "NetworkPolicy rules"),
}
"""By kind of driver: the field of `AgentConfig` that chooses it, and what cannot be removed without it."""
log = get_logger(__name__)


class LastStart:
    """The plugins of a node's last start. `problems` lists what remains because a driver is missing."""

    def __init__(self, config: main.AgentConfig) -> None:
        self.in_use = read_in_use(config.data_dir)
        self._names = dict(driver.split("/", 1) for driver in self.in_use if driver.partition("/")[0] in KINDS)
        self.config = replace(config, **{KINDS[kind][0]: name for kind, name in self._names.items()})  # type: ignore[arg-type]
        self.plugins = PluginManager(replace(self._settings(), on_contract_error="skip"))
        self.plugins.load()
        self.problems: list[str] = []

    def _settings(self) -> PluginsConfig:
        try:
            return read_settings(self.config.data_dir) or load_config(self.config.config_file).plugins
        except ConfigError as error:
            if self.in_use:
                raise
            log.warning("cleaning_without_configuration", error=str(error))
            return load_config(None).plugins

    def build[T](self, kind: str, builder: Callable[[], T]) -> T | None:
        """Return a driver, None when it cannot be built."""
        try:
            return builder()
        except Exception as error:  # noqa: BLE001 - isolation: the other drivers clean up all the same
            log.warning("driver_not_built", kind=kind, error=describe_error(error))
            if isinstance(error, main.ExtraRuntimeError):
                self.problems.append(f"containers were not removed because {error}")
            elif kind in self._names:
                driver = f"{kind}/{self._names[kind]}"
                plugin = self.in_use[driver]
                record = self.plugins.records.get(plugin)
                why = f": {record.reason or describe_error(error)}" if record else " is no longer installed"
                self.problems.append(
                    f"{KINDS[kind][1]} were not removed because {driver} cannot be loaded: plugin {plugin}{why}"
                )
            return None


def run_cleanup(config: main.AgentConfig, *, grace_seconds: float = 0.0, report: Report = log.info) -> None:
    """Remove everything that this node's pods left on the machine. Raises ConfigError that lists what remains.

    Plugins that were installed since the node started, and would prevent another start, are skipped.
    Running pods get at most `grace_seconds` to exit. `report` receives warnings, and the pods that are waited for.
    """
    resume_from_journal(config.data_dir)
    last = LastStart(config)
    node_name = config.node_name or socket.gethostname().lower()
    config = last.config
    plugins = last.plugins
    runtime = last.build("runtimes", partial(main.build_runtime, config, node_name, plugins))
    network = last.build("network_drivers", partial(main.build_network, config, node_name, plugins))
    proxy = last.build("service_proxies", partial(main.build_proxy, config, node_name, plugins))
    policies = last.build("policy_drivers", partial(main.build_policies, config, node_name, plugins))
    built = {
        name: last.build("volume_drivers", partial(main.build_volume_driver, config, node_name, plugins, name))
        for name in (plugins.drivers(main.VOLUMES) if config.runtime != "hollow" else ())
    }
    volumes = {name: driver for name, driver in built.items() if driver is not None}
    workers = build_extensions(plugins, hookspecs.register_node_workers, node_name, config.data_dir)
    configured_cidrs = [config.pod_cidr] if config.pod_cidr else []
    node = NodeNetworkConfig(
        node_name=node_name,
        node_ip=config.node_ip,
        pod_cidrs=remembered_pod_cidrs(config.data_dir) or configured_cidrs,
        cluster_cidrs=config.cluster_cidrs,
        service_cidrs=config.service_cidrs,
        state_dir=str(config.data_dir / "network"),
    )

    async def run() -> list[str]:
        failing = await drop_failing_extras(runtime) if runtime is not None else []
        if not last.in_use:
            failing = []  # nothing has run
        used = runtime if runtime is not None and (last.in_use or await starts(runtime)) else None
        if used is not None:
            await record_exits(used, config.data_dir)
            await _stop_pods(UnattendedNode(used, config.data_dir, SystemClock(), report), volumes, grace_seconds)
            await call_watchers(used, workers)
        await asyncio.to_thread(stop_standby, config.data_dir / STATE_DIR)
        left = await clean_up(
            used, network, node, config.data_dir, [driver for driver in (proxy, policies) if driver is not None]
        )
        has_containers = bool(left and describe_leftovers(config.data_dir))
        may_still_write = has_containers or failing or (used is None and last.in_use)
        if not may_still_write:
            left = [*left, *await release_volumes(config.data_dir, volumes)]
        return [*last.problems, *failing, *left]

    problems = asyncio.run(run())
    if problems:
        raise ConfigError(f"cleanup of node {node_name} is incomplete: {'; '.join(problems)}")
    forget_in_use(config.data_dir)


async def _stop_pods(node: UnattendedNode, volumes: Mapping[str, NodeVolumeDriver], grace_seconds: float) -> None:
    for warning in await interrupt_hung_volumes(node.data_dir, volumes):
        node.report(warning)
    if brokered := await asyncio.to_thread(brokered_pods, node.data_dir, volumes):
        await node.stop_pods(grace_seconds, brokered)
        for warning in await unpublish_brokered(node.data_dir, volumes):
            node.report(warning)
    if grace_seconds:
        await node.stop_pods(grace_seconds)
