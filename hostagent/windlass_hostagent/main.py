"""`windlass hostagent`: builds the agent from its configuration and runs it until a signal."""

import asyncio
import os
import socket
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, cast

from windlass import ConfigError, PluginError
from windlass.aio import first, heartbeat, stop_signal
from windlass.client import Client, load_kubeconfig
from windlass.client.failover import Failover
from windlass.clock_record import RecordedClock
from windlass.config import load_config
from windlass.gc_tuning import release_memory_periodically, use_one_heap
from windlass.logs import get_logger
from windlass.parts import has_main_thread
from windlass.plugin import hookspecs
from windlass.plugin.hostfs.cgroup_files import CGROUPS
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.interfaces.devices import DeviceBroker
from windlass.plugin.interfaces.dns import DnsDriver
from windlass.plugin.interfaces.network import NetworkDriver
from windlass.plugin.interfaces.policy import PolicyDriver
from windlass.plugin.interfaces.proxy import ProxyDriver
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.plugin.interfaces.volume import NodeVolumeDriver
from windlass.plugin.isolation.watchdog import watched_loop
from windlass.plugin.loading.in_use import read_extra_runtimes, write_in_use
from windlass.plugin.loading.manager import DriverHook, PluginManager
from windlass.plugin.reports.publishing import publish_node_report
from windlass.serving import oom
from windlass.serving.api_servers import MEMORY
from windlass.serving.own_address import outgoing_address
from windlass_hostagent.agent import HostAgent, NodeSettings
from windlass_hostagent.deferred_package import defer_package
from windlass_hostagent.driver_threads import AgentExecutor
from windlass_hostagent.eviction.image_gc import ImageGcPolicy
from windlass_hostagent.eviction.manager import EvictionPolicy
from windlass_hostagent.eviction.thresholds import DEFAULT_HARD, parse_soft_thresholds, parse_thresholds
from windlass_hostagent.extensions import Extension, build_extension, build_extensions
from windlass_hostagent.failpoints import arm_from_environment
from windlass_hostagent.inherited import reset_process
from windlass_hostagent.node.certificate import NodeCertificate
from windlass_hostagent.node.lease import DURATION_SECONDS
from windlass_hostagent.node.maintenance import MaintenanceSettings
from windlass_hostagent.node.registration import until_replaced
from windlass_hostagent.node.reserved import parse_reserved
from windlass_hostagent.pods.config.dns import ClusterDns
from windlass_hostagent.pods.config.host_dns import RESOLV_CONF
from windlass_hostagent.pods.config.security import RUNTIME_DEFAULT, UNCONFINED, SecurityDefaults
from windlass_hostagent.pods.options import PodOptions, default_parallel_starts
from windlass_hostagent.services.choice import DriverChoice
from windlass_hostagent.shutdown.plan import ShutdownPolicy
from windlass_hostagent.unbuilt import UnbuiltDriver, build_or_placeholder, build_or_skip
from windlass_hostlib.node_claims import own_claim

DEFAULT_MANIFESTS = "manifests"
PROCESS = "hostagent"
PLUGIN = "windlass-hostagent"
VOLUMES = hookspecs.register_volume_drivers
DOCKER_SOCKETS = ("/var/run/docker.sock", "/run/docker.sock")
MAX_API_REQUESTS = 12
"""Low, because all nodes may be busy at once, and each request in flight costs the API server a connection."""
SHOWN_FLAGS = (
    "cgroup_root",
    "cluster_cidrs",
    "cluster_dns",
    "cluster_domain",
    "eviction_hard",
    "eviction_soft",
    "image_gc_high",
    "image_gc_low",
    "kube_reserved",
    "max_pods",
    "max_restart_seconds",
    "network",
    "network_policies",
    "pod_max_pids",
    "port",
    "proxy",
    "runtime",
    "seccomp_default",
    "service_cidrs",
    "shutdown_grace_period",
    "system_reserved",
)
"""What `/flagz` shows. Listed by name, so that a new option cannot reveal a credential."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class AgentConfig:
    """The options of `windlass hostagent`. An empty string means that the value is detected."""

    kubeconfig: Path | None
    data_dir: Path
    node_name: str = ""
    runtime: str = "auto"
    runtime_endpoint: str = ""
    network: str = "bridge"
    port: int = 10250
    port_fallback: bool = False
    node_ip: str = ""
    pod_cidr: str = ""
    cluster_cidrs: Sequence[str] = ("10.244.0.0/16",)
    service_cidrs: Sequence[str] = ("10.96.0.0/12",)
    tls_cert: Path | None = None
    tls_key: Path | None = None
    client_ca: Path | None = None
    config_file: Path | None = None
    labels: dict[str, str] = field(default_factory=dict)
    max_pods: int = 110
    eviction_hard: str = ""
    eviction_soft: str = ""
    eviction_soft_grace_period: str = ""
    eviction_max_pod_grace_period: float = 0.0
    disk_warning: float = 5.0
    stats_on_demand: bool = False
    system_reserved: str = ""
    kube_reserved: str = ""
    image_gc_high: int = 85
    image_gc_low: int = 80
    manifest_dir: Path | None = None
    cluster_dns: Sequence[str] = ()
    cluster_domain: str = "cluster.local"
    proxy: str = "auto"
    network_policies: str = "auto"
    dns: bool = True
    resolv_conf: Path | None = None
    allowed_unsafe_sysctls: Sequence[str] = ()
    namespaced_sysctls: bool = True
    pod_max_pids: int | None = None
    cgroup_root: str = "/"
    seccomp_default: bool = False
    shutdown_grace_period: float = 0.0
    shutdown_grace_period_critical_pods: float = 0.0
    rotation_helper: str = ""
    daemon_logs: Path | None = None
    single_process_oom_kill: bool = False
    max_parallel_starts: int | None = None
    max_restart_seconds: int = 300


def choose_runtime(name: str) -> str:
    """Resolve `auto` to Docker if its socket exists or DOCKER_HOST is set, otherwise to the process runtime."""
    if name != "auto":
        return name
    endpoint = os.environ.get("DOCKER_HOST", "")
    found = endpoint or any(Path(path).is_socket() for path in DOCKER_SOCKETS)
    return "docker" if found else "process"


def remembered_endpoint(config: AgentConfig) -> str:
    """Return the runtime's endpoint from the options, or else from an earlier start (for --cleanup)."""
    memory = config.data_dir / f"runtime-endpoint-{choose_runtime(config.runtime)}"  # the next start may use another
    if config.runtime_endpoint:
        write_atomically(memory, config.runtime_endpoint)
    # A data directory may have one file for all runtimes instead.
    return config.runtime_endpoint or read_or_empty(memory) or read_or_empty(memory.with_name("runtime-endpoint"))


def load_plugins(config: AgentConfig) -> PluginManager:
    """Load this process' plugins. Raises ConfigError and PluginError."""
    manager = PluginManager(load_config(config.config_file).plugins)
    manager.load()
    manager.check()
    return manager


class ExtraRuntimeError(PluginError):
    """An extra runtime that may have pods cannot be built."""


def build_runtime(
    config: AgentConfig, node_name: str, manager: PluginManager, *, may_be_incomplete: bool = False
) -> RuntimeDriver:
    """Build the node's runtime, together with its extra ones. Raises ConfigError and PluginError.

    An extra runtime that may have pods must be built, unless the caller retries that, as the agent does.
    """
    names = _extra_runtimes(config, manager)
    if not names:
        return _build_one_runtime(config, node_name, manager)
    from windlass_hostagent.pods.extra_runtimes.building import ExtraRuntimes  # noqa: PLC0415 - most nodes have none

    def build(name: str) -> RuntimeDriver:
        own = replace(config, runtime=name, runtime_endpoint="") if name in names else config
        return _build_one_runtime(own, node_name, manager)

    extras = ExtraRuntimes(manager, config.data_dir, build)
    router = extras.router(choose_runtime(config.runtime), names, sorted(set(names) - _listed_runtimes(manager)))
    for name, unbuilt in router.unbuilt.items():
        if unbuilt.may_have_pods and not may_be_incomplete:
            error = extras.error_of(name)
            plugin = manager.built[f"runtimes/{name}"]
            raise ExtraRuntimeError(
                f"the extra runtime {name} cannot be loaded ({error}). It may still have pods, so the node needs it "
                f"until `windlass down` succeeds, even if extra_runtimes omits it. "
                f"Reinstall or repair the plugin {plugin}"
            ) from error
    return cast("RuntimeDriver", router)


def _listed_runtimes(manager: PluginManager) -> set[str]:
    with suppress(ConfigError):  # a start has rejected an invalid section, and cleanup must work despite it
        return set(manager.section(PLUGIN).get("extra_runtimes", ()))
    return set()


def _extra_runtimes(config: AgentConfig, manager: PluginManager) -> list[str]:
    """Return the configured extra runtimes, and those that may still have pods because no cleanup has run since."""
    default = choose_runtime(config.runtime)
    if default == "hollow":
        return []
    names = set(read_extra_runtimes(config.data_dir)) | _listed_runtimes(manager)
    return sorted(names - {default})


def _build_one_runtime(config: AgentConfig, node_name: str, manager: PluginManager) -> RuntimeDriver:
    runtime_name = choose_runtime(config.runtime)
    state_dir = config.data_dir / runtime_name
    driver_config: dict[str, Any] = {"state_dir": str(state_dir), "node_name": node_name}
    endpoint = remembered_endpoint(config)
    if endpoint:
        driver_config["endpoint"] = endpoint
    with suppress(ConfigError):  # a start has rejected an invalid section, and cleanup must work despite it
        if registries := manager.section(PLUGIN).get("registries"):
            driver_config["image_registries"] = registries
    runtime: RuntimeDriver = manager.driver(hookspecs.register_runtimes, runtime_name, driver_config)
    return runtime


def build_network(config: AgentConfig, node_name: str, manager: PluginManager) -> NetworkDriver | None:
    """Build the network driver; None if it is disabled or cannot work. Raises ConfigError and PluginError."""
    if not _has_network(config) or not can(Ability.POD_NETWORK):
        return None
    services = {"node_name": node_name, "state_dir": str(config.data_dir / "network")}
    network: NetworkDriver = manager.driver(hookspecs.register_network_drivers, config.network, services)
    return network


def _has_network(config: AgentConfig) -> bool:
    """Return whether pods have their own addresses, which Services and NetworkPolicies need."""
    return config.network != "none" and choose_runtime(config.runtime) != "hollow"


def with_replacements(config: AgentConfig, plugins: PluginManager) -> AgentConfig:
    """Resolve `auto` to a third party's proxy or policy driver that has taken the place of `nftables`."""

    def resolve(name: str, hook: DriverHook) -> str:
        if name != "auto" or not _has_network(config) or not can(Ability.POD_NETWORK):
            return name
        drivers = plugins.drivers(hook)
        others = (other for other, owned in drivers.items() if plugins.records[owned.owner].is_third_party)
        return name if "nftables" in drivers else next(others, name)

    proxy = resolve(config.proxy, hookspecs.register_service_proxies)
    policies = resolve(config.network_policies, hookspecs.register_policy_drivers)
    return replace(config, proxy=proxy, network_policies=policies)


def build_proxy(
    config: AgentConfig, node_name: str, manager: PluginManager, choice: DriverChoice | None = None
) -> ProxyDriver | None:
    """Build the Service proxy; None if it is disabled or the node is simulated. Raises ConfigError and PluginError."""
    build = partial(_build_chosen, hookspecs.register_service_proxies, config, node_name, manager)
    if config.proxy != "auto":
        return build(config.proxy)
    return (choice or DriverChoice()).proxy(build) if _has_network(config) else None


def build_policies(
    config: AgentConfig, node_name: str, manager: PluginManager, choice: DriverChoice | None = None
) -> PolicyDriver | None:
    """Build the NetworkPolicy driver; None if it is disabled or cannot work. Raises ConfigError and PluginError."""
    build = partial(_build_chosen, hookspecs.register_policy_drivers, config, node_name, manager)
    if config.network_policies != "auto":
        return build(config.network_policies)
    return (choice or DriverChoice()).policies(build) if can(Ability.POD_NETWORK) and _has_network(config) else None


def _build_chosen(
    hook: DriverHook, config: AgentConfig, node_name: str, manager: PluginManager, name: str
) -> Any | None:
    extension = None if name == "none" else build_extension(manager, hook, name, node_name, config.data_dir)
    return extension.driver if extension else None


def build_dns(config: AgentConfig, node_name: str, manager: PluginManager) -> Extension[DnsDriver] | None:
    """Build the first DNS driver that is neither disabled nor replaced, if any. Raises ConfigError and PluginError."""
    hook = hookspecs.register_dns_drivers
    names = list(manager.drivers(hook)) if config.dns and not config.cluster_dns else []
    if names[1:]:
        log.warning("dns_drivers_unused", drivers=names[1:], fix=f"add dns_drivers/{names[0]} to [plugins] disabled")
    if not names:
        return None
    build = partial(build_extension, manager, hook, names[0], node_name, config.data_dir)
    built = build_or_placeholder(manager, hook, names[0], build)
    if not isinstance(built, UnbuiltDriver):
        return built
    owner = manager.drivers(hook)[names[0]].owner
    return Extension(f"dns_drivers/{names[0]}", built, manager.calls_of(owner))


def build_device_drivers(config: AgentConfig, node_name: str, plugins: PluginManager) -> list[Extension[Any]]:
    """Build the device drivers. A simulated node has no brokers, which would serve this machine's directories."""
    drivers = build_extensions(plugins, hookspecs.register_device_drivers, node_name, config.data_dir)
    if choose_runtime(config.runtime) == "hollow":
        return [extension for extension in drivers if not isinstance(extension.driver, DeviceBroker)]
    return drivers


def build_volume_drivers(config: AgentConfig, node_name: str, manager: PluginManager) -> dict[str, NodeVolumeDriver]:
    """Build every installed volume driver; none on a simulated node. Raises ConfigError and PluginError."""
    if choose_runtime(config.runtime) == "hollow":
        return {}
    drivers = {}
    for name in manager.drivers(VOLUMES):
        driver = build_or_skip(
            manager, VOLUMES, name, partial(_build_usable_volume_driver, config, node_name, manager, name)
        )
        if driver is not None:
            drivers[name] = driver
    return drivers


def _build_usable_volume_driver(
    config: AgentConfig, node_name: str, manager: PluginManager, name: str
) -> NodeVolumeDriver | None:
    driver = build_volume_driver(config, node_name, manager, name)
    if driver is not None and not all(isinstance(source, str) for source in driver.sources):
        raise PluginError("its attribute `sources` must list the names of volume sources")
    return driver


def build_volume_driver(
    config: AgentConfig, node_name: str, manager: PluginManager, name: str
) -> NodeVolumeDriver | None:
    """Build one volume driver; None when it is not configured. Raises ConfigError and PluginError."""
    section = {"node_name": node_name, "state_dir": str(config.data_dir / "volumes" / name)}
    driver: NodeVolumeDriver | None = manager.driver(VOLUMES, name, section)
    return driver


def maintenance_settings(config: AgentConfig) -> MaintenanceSettings:
    """Parse the options for eviction, reservations, image collection and shutdown. Raises ConfigError."""
    if not 0 < config.image_gc_low < config.image_gc_high <= 100:
        raise ConfigError(
            f"--image-gc-low {config.image_gc_low} must be above 0 and below --image-gc-high {config.image_gc_high}, "
            "which must be at most 100"
        )
    whole = config.shutdown_grace_period
    critical = config.shutdown_grace_period_critical_pods
    if not 0 <= critical <= whole:
        raise ConfigError(
            f"--shutdown-grace-period-critical-pods {critical:g} must be between 0 and "
            f"--shutdown-grace-period {whole:g}"
        )
    return MaintenanceSettings(
        eviction=EvictionPolicy(
            parse_thresholds(config.eviction_hard or DEFAULT_HARD),
            parse_soft_thresholds(config.eviction_soft, config.eviction_soft_grace_period),
            config.eviction_max_pod_grace_period,
        ),
        reserved=(parse_reserved(config.system_reserved), parse_reserved(config.kube_reserved)),
        image_gc=ImageGcPolicy(config.image_gc_high, config.image_gc_low),
        static_pods=config.manifest_dir or config.data_dir / DEFAULT_MANIFESTS,
        shutdown=ShutdownPolicy(whole, critical),
        disk_warning_percent=config.disk_warning,
        certificate=config.tls_cert,
        stats_on_demand=config.stats_on_demand,
    )


def log_root(plugins: PluginManager) -> str:
    """Return the directory for `pods` and `containers`, empty if disabled. By default only root writes to /var/log."""
    uses_system_logs = os.geteuid() == 0 and os.access("/var/log", os.W_OK)
    default = os.environ.get("WINDLASS_LOG_ROOT", "/var/log" if uses_system_logs else "")
    return str(plugins.section(PLUGIN).get("log_root", default))


def pod_options(config: AgentConfig, logs: str = "") -> PodOptions:
    """Return the node's defaults for its pods. `logs` is the result of `log_root`."""
    seccomp = RUNTIME_DEFAULT if config.seccomp_default else UNCONFINED
    has_memory_v2 = "memory" in read_or_empty(CGROUPS / "cgroup.controllers").split()
    starts = config.max_parallel_starts
    return PodOptions(
        dns=ClusterDns(tuple(config.cluster_dns), config.cluster_domain),
        resolv_conf=config.resolv_conf or RESOLV_CONF,
        security=SecurityDefaults((config.data_dir / "seccomp").absolute(), seccomp),
        allowed_unsafe_sysctls=tuple(config.allowed_unsafe_sysctls),
        namespaced_sysctls=config.namespaced_sysctls,
        max_pids=config.pod_max_pids,
        agent_oom_score_adj=oom.own_score(),
        cgroup_root=f"{config.cgroup_root}/kubepods".lstrip("/"),
        apparmor=read_or_empty("/sys/module/apparmor/parameters/enabled").startswith("Y"),
        selinux=Path("/sys/fs/selinux/enforce").exists(),
        log_root=Path(logs).absolute() if logs else None,
        oom_group=has_memory_v2 and not config.single_process_oom_kill,
        max_parallel_starts=default_parallel_starts() if starts is None else starts,
        max_restart_seconds=config.max_restart_seconds,
    )


def build_agent(config: AgentConfig, client: Any, plugins: PluginManager) -> HostAgent:
    """Build the agent and its drivers. Raises ConfigError and PluginError."""
    tls = (config.tls_cert, config.tls_key, config.client_ca)
    if any(tls) and not all(tls):
        raise ConfigError("--tls-cert, --tls-key and --client-ca must be set together")
    node_name = config.node_name or socket.gethostname().lower()
    config.data_dir.mkdir(parents=True, exist_ok=True, mode=0o700)
    if config.manifest_dir is None:
        (config.data_dir / DEFAULT_MANIFESTS).mkdir(exist_ok=True, mode=0o700)
    requested_runtime = config.runtime
    config = with_replacements(config, plugins)
    runtime_name = choose_runtime(requested_runtime)
    runtime = build_runtime(config, node_name, plugins, may_be_incomplete=True)

    def only_driver(hook: DriverHook, name: str, build: Callable[[AgentConfig, str, PluginManager], Any]) -> Any:
        return build_or_placeholder(plugins, hook, name, partial(build, config, node_name, plugins))

    network = only_driver(hookspecs.register_network_drivers, config.network, build_network)
    choice = DriverChoice()
    proxy = only_driver(hookspecs.register_service_proxies, config.proxy, partial(build_proxy, choice=choice))
    policies = only_driver(
        hookspecs.register_policy_drivers, config.network_policies, partial(build_policies, choice=choice)
    )
    options = pod_options(config, log_root(plugins) if runtime_name != "hollow" else "")
    settings = NodeSettings(
        node_name=node_name,
        node_ip=config.node_ip or outgoing_address() or "127.0.0.1",
        data_dir=config.data_dir,
        port=config.port,
        port_fallback=config.port_fallback,
        pod_cidr=config.pod_cidr,
        cluster_cidrs=config.cluster_cidrs,
        service_cidrs=config.service_cidrs,
        labels=config.labels,
        max_pods=config.max_pods,
        lease_seconds=plugins.section(PLUGIN).get("node_grace_period_seconds", DURATION_SECONDS),
        probe_nodes=plugins.section(PLUGIN).get("probe_nodes", True),
        maintenance=maintenance_settings(config),
        pod_options=options,
        proxy=proxy,
        policies=policies,
        degraded=choice.degradations() if _has_network(config) else (),
        dns=build_dns(config, node_name, plugins) if network is not None else None,
        devices=build_device_drivers(config, node_name, plugins),
        listeners=build_extensions(plugins, hookspecs.register_container_listeners, node_name, config.data_dir),
        image_providers=build_extensions(plugins, hookspecs.register_image_providers, node_name, config.data_dir),
        workers=build_extensions(plugins, hookspecs.register_node_workers, node_name, config.data_dir),
        volumes=build_volume_drivers(config, node_name, plugins),
        rotation_helper=config.rotation_helper,
        daemon_logs=config.daemon_logs,
        shown_flags={name: getattr(config, name) for name in SHOWN_FLAGS},
        tls=(config.tls_cert, config.tls_key, config.client_ca)
        if config.tls_cert and config.tls_key and config.client_ca
        else None,
    )
    clock = RecordedClock(config.data_dir)
    return HostAgent(settings, client=client, runtime=runtime, runtime_name=runtime_name, network=network, clock=clock)


async def run_until_signal(config: AgentConfig) -> None:
    """Run the agent until SIGTERM or SIGINT. Containers keep running."""
    if config.kubeconfig is None:
        raise ConfigError("--kubeconfig is required to connect to the API server")
    asyncio.get_running_loop().set_default_executor(AgentExecutor())
    transport = load_kubeconfig(config.kubeconfig)
    transport.max_requests = MAX_API_REQUESTS
    client = Client(transport, user_agent="windlass-hostagent")
    plugins = load_plugins(config)
    agent = build_agent(config, client, plugins)
    plugins.check_required()
    if has_main_thread():
        release_memory_periodically()
    stop = stop_signal()
    startup = plugins.start(PROCESS, lambda: client)
    try:
        clock = RecordedClock(config.data_dir)
        with watched_loop(plugins):
            await first(
                agent.run(lambda: write_in_use(config.data_dir, plugins.built, plugins.config)),
                Failover(transport, clock, config.data_dir / MEMORY).run(),
                *(
                    [NodeCertificate(client, config.tls_cert, config.kubeconfig, clock).run()]
                    if config.tls_cert
                    else ()
                ),
                until_replaced(
                    client, lambda: agent.registered, clock, agent.pods.remove_all, own_claim(config.data_dir)
                ),
                publish_node_report(plugins, lambda: agent.registered, client, clock),
                clock.run(),
                startup.run(),
                heartbeat(),
                stop.wait(),
            )
    finally:
        await transport.close()
        plugins.notify(hookspecs.on_shutdown, process=PROCESS)
    log.info("hostagent_stopped", node=agent.settings.node_name)


def run_agent(config: AgentConfig) -> None:
    """Run the agent in this process until a signal. Raises ConfigError when it cannot start."""
    reset_process()
    use_one_heap()
    defer_package("pyroute2", first="iproute")
    arm_from_environment()
    asyncio.run(run_until_signal(config))
