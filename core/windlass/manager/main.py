"""Composition root of `windlass manager`: configuration, plugins, client, probes, signals."""

import asyncio
import os
import socket
import ssl
import uuid
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from windlass.aio import first, heartbeat, stop_signal
from windlass.aio.loops import new_event_loop
from windlass.boundary.threads import SeparatingExecutor
from windlass.certificates import RELOAD_SECONDS, Reloader
from windlass.client.client import Client
from windlass.client.delegation import DelegatedAccess
from windlass.client.election import ElectionTiming
from windlass.client.failover import Failover
from windlass.client.kubeconfig import cluster_authority, load_kubeconfig
from windlass.clock import Clock, SystemClock
from windlass.clock_record import RecordedClock
from windlass.config import PluginsConfig, load_config
from windlass.controllers import WITHOUT
from windlass.errors import ConfigError
from windlass.gc_tuning import calm_collector, seldom_collecting
from windlass.logs import get_logger
from windlass.manager.identity import take_over
from windlass.manager.manager import Manager, ManagerConfig
from windlass.manager.probes import Check, serve_probes
from windlass.manager.schedulers import build_schedulers
from windlass.plugin import hookspecs
from windlass.plugin.isolation.watchdog import watched_loop
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.reports.publishing import publish_manager_report
from windlass.serving.listener import bind
from windlass.serving.open_files import raise_open_files_limit

DEFAULT_PORT = 10257
PROCESS = "manager"
CONTROLLERS = "windlass-controllers"
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ManagerOptions:
    """The command-line options. If `controllers` is None, all of them run.

    `controller_settings` is for the test kit. It overrides keys of the configuration, by controller.
    """

    kubeconfig: Path
    config: Path | None = None
    address: str = "127.0.0.1"
    port: int = DEFAULT_PORT
    controllers: Sequence[str] | None = None
    run_scheduler: bool = True
    timing: ElectionTiming = field(default_factory=ElectionTiming)
    identity_file: Path | None = None
    cluster_cidrs: Sequence[str] = ()
    port_fallback: bool = False
    secure_address: str = ""
    tls_cert: Path | None = None
    tls_key: Path | None = None
    controller_settings: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)


def build_manager(
    options: ManagerOptions, client: Client, plugins: PluginManager, clock: Clock | None = None
) -> Manager:
    """Build the manager from its options and loaded plugins. Raises ConfigError or PluginError."""
    controllers = plugins.drivers(hookspecs.register_controllers).values()
    plugins.check()
    known = {owned.value.name for owned in controllers}
    unknown = sorted(set(options.controllers or ()) - known)
    if unknown:
        raise ConfigError(f"no such controller: {unknown[0]}; known: {', '.join(sorted(known))}")
    chosen = known if options.controllers is None else options.controllers
    plugins.note_in_use(
        hookspecs.register_controllers, (controller for controller in controllers if controller.value.name in chosen)
    )
    clock = clock or SystemClock()
    identity = f"{socket.gethostname()}_{os.getpid()}_{uuid.uuid4().hex[:8]}"
    schedulers = build_schedulers(plugins) if options.run_scheduler else []
    if options.run_scheduler and not schedulers:
        log.warning(
            "no_scheduler", hint="no loaded plugin registers a scheduler, so this manager will not schedule pods"
        )
    metrics_sources = plugins.build_all(hookspecs.register_metrics_sources, {"client": client, "clock": clock})
    solvers = plugins.build_all(hookspecs.register_challenge_solvers, {"client": client, "clock": clock})
    plugins.check_required()
    sections = {owned.value.name: plugins.section(owned.owner) for owned in controllers}
    settings = options.controller_settings
    return Manager(
        client,
        clock,
        ManagerConfig(
            identity,
            options.controllers,
            controller_config={name: {**section, **settings.get(name, {})} for name, section in sections.items()},
            timing=options.timing,
            root_ca=cluster_authority(options.kubeconfig),
            metrics_sources=metrics_sources,
            challenge_solvers=solvers,
        ),
        controllers=[owned.value for owned in controllers],
        schedulers=schedulers,
    )


def warn_about_missing_controllers(plugins: PluginManager) -> None:
    """Log the consequence of each essential controller that this manager does not run."""
    for name, consequence in WITHOUT.items():
        if f"controllers/{name}" not in plugins.built:
            hint = f"unless another controller replaces it, {consequence}; see `windlass plugins list -o wide`"
            log.warning("essential_controller_off", controller=name, hint=hint)


def _plugins_config(options: ManagerOptions) -> PluginsConfig:
    """Read the configuration file; `--cluster-cidr` overrides the controllers' `cluster_cidrs`."""
    config = load_config(options.config).plugins
    if not options.cluster_cidrs:
        return config
    section = {**config.config.get(CONTROLLERS, {}), "cluster_cidrs": list(options.cluster_cidrs)}
    return replace(config, config={**config.config, CONTROLLERS: section})


@asynccontextmanager
async def _serving(options: ManagerOptions, manager: Manager, client: Client) -> AsyncIterator[dict[str, int]]:
    """Serve health checks and metrics over HTTP, and over HTTPS if it is configured. Yields the ports."""
    ready: dict[str, Check] = {"apiserver": manager.why_not_ready, "informers": manager.why_not_synced}
    serve = partial(serve_probes, live={"ping": lambda: ""}, ready=ready)
    listen = partial(bind, port=options.port, fallback=options.port_fallback)
    async with AsyncExitStack() as stack:
        ports = {"port": await stack.enter_async_context(serve(listen(options.address)))}
        if options.secure_address:
            tls = _tls(options)
            secure = serve(listen(options.secure_address), tls=tls, access=DelegatedAccess(client, SystemClock()))
            ports["secure_port"] = await stack.enter_async_context(secure)
        yield ports


def _tls(options: ManagerOptions) -> Reloader[ssl.SSLContext]:
    certificate = options.tls_cert
    key = options.tls_key
    if certificate is None or key is None:
        raise ConfigError("--secure-address requires --tls-cert and --tls-key")

    def load() -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        return context

    try:
        return Reloader(lambda: (certificate, key), load)
    except OSError as error:
        raise ConfigError(f"cannot load {certificate} with the key {key}: {error}") from error


async def _follow_root_ca(manager: Manager, kubeconfig: Path, clock: Clock) -> None:
    """Pass the kubeconfig's CA to the manager whenever it changes, until cancelled."""
    authority = Reloader(lambda: (kubeconfig,), partial(cluster_authority, kubeconfig))
    while True:
        manager.set_root_ca(authority.current)
        await clock.sleep(RELOAD_SECONDS)


async def run_until_signal(options: ManagerOptions, data_dir: Path) -> None:
    """Run the manager until TERM or INT; the Lease is released on exit."""
    asyncio.get_running_loop().set_default_executor(SeparatingExecutor())
    transport = load_kubeconfig(options.kubeconfig)
    client = Client(transport, user_agent="windlass-manager")
    plugins = PluginManager(_plugins_config(options))
    with seldom_collecting():
        plugins.load()
        manager = build_manager(options, client, plugins, RecordedClock(data_dir))
    warn_about_missing_controllers(plugins)
    if options.identity_file is not None:
        manager.elector.succeed(take_over(options.identity_file, manager.elector.identity))
    stop = stop_signal()
    try:
        async with _serving(options, manager, client) as ports:
            log.info("manager_started", **ports)
            calm_collector()
            startup = plugins.start(PROCESS, lambda: client)
            clock = SystemClock()
            host = socket.gethostname() if options.secure_address in ("", "0.0.0.0", "::") else options.secure_address  # noqa: S104
            report = publish_manager_report(plugins, f"{host}:{ports['port']}", client, clock)
            with watched_loop(plugins):
                failover = Failover(transport, clock)
                manager.elector.extend_while(failover.is_single_server)
                root_ca = _follow_root_ca(manager, options.kubeconfig, clock)
                await first(manager.run(), failover.run(), startup.run(), report, root_ca, heartbeat(), stop.wait())
            plugins.notify(hookspecs.on_shutdown, process=PROCESS)
    finally:
        await client.close()
        log.info("manager_stopped")


def run_manager(options: ManagerOptions, data_dir: Path) -> None:
    """Run the manager in this process until a signal. Raises ConfigError when it cannot start.

    `data_dir` is where this machine's API server records the gaps of the clock.
    """
    raise_open_files_limit()
    with asyncio.Runner(loop_factory=new_event_loop) as runner:
        runner.run(run_until_signal(options, data_dir))
