"""Run the API server, the manager and the host agents in one event loop.

All are built from plugins, as in production.
"""

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from contextlib import nullcontext
from functools import cache, partial
from importlib import metadata
from pathlib import Path
from socket import socket
from tempfile import TemporaryDirectory
from types import ModuleType
from typing import Any

from windlass.aio import first
from windlass.api.config import ApiConfig
from windlass.apimachinery.meta import is_ready
from windlass.apimachinery.names import MANAGER_USER, NODE_LEASE_NAMESPACE
from windlass.apis.resources import LEASES, NODES
from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.client.asgi import InProcessTransport
from windlass.client.client import Client
from windlass.client.messages import HttpRequest, HttpResponse, Transport
from windlass.clock import Clock, SystemClock
from windlass.config import PluginsConfig
from windlass.distributions import installed_entry_points
from windlass.errors import ConfigError, PluginError, WindlassError
from windlass.manager.main import ManagerOptions, build_manager
from windlass.manager.schedulers import build_schedulers
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.authn import ADMIN_GROUP, NODE_GROUP, NODE_PREFIX
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.plugin.reports.publishing import publish_manager_report, publish_node_report
from windlass.testing.cluster.effects import without_effect
from windlass.testing.cluster.faults import ApiFaults, FaultyApp
from windlass.testing.cluster.identities import HOST, Identities
from windlass.testing.cluster.idle import QUIET_SECONDS, SkippingClock
from windlass.testing.cluster.nodes import NodeOptions, capacity_of, check_nodes, taints_of
from windlass.testing.cluster.options import ClusterOptions, nodes_of
from windlass.testing.cluster.pods import SET_READINESS, NodeCommand
from windlass.testing.cluster.serving import served
from windlass.testing.cluster.threads import ClockStoppingExecutor
from windlass.testing.cluster.webhooks import redirect_webhooks
from windlass.version import OWN_DISTRIBUTION

PARTS_GROUP = "windlass.testing"
"""The entry point group for what the test kit must not import: `hollow-node` builds an agent."""
Part = Callable[[], Coroutine[Any, Any, None]]
HOLLOW_PLUGIN = "windlass-runtime-hollow"
NODE_LIFECYCLE = "controllers/nodelifecycle"
"""The controller that removes the `not-ready` taint."""
DEADLINE_SECONDS = 10.0
POLL_SECONDS = 0.002
STALLED_POLLS = 250
RETRY_SECONDS = 0.01
"""How far a virtual clock moves when the start has stalled, because a write that conflicted is
retried on that clock.
"""
LIMITS = ApiConfig(max_write_requests=100_000)
"""High limits: all pods may report in one loop iteration, and on a virtual clock a rejected client
would never retry.
"""


@cache
def _own_entry_points() -> metadata.EntryPoints:
    return metadata.distribution(OWN_DISTRIBUTION).entry_points


def load_built_in_part(name: str, user: str) -> Any:
    """Load what the test kit needs from a built-in plugin.

    Raises ConfigError, naming `user`, if only core is installed.
    """
    for entry_point in _own_entry_points().select(group=PARTS_GROUP, name=name):
        return entry_point.load()
    raise ConfigError(f"{user} needs a full installation of Windlass, but only its core is installed")


def _agent_builder() -> Any:
    return load_built_in_part("hollow-node", "a test cluster with nodes (pass nodes=0 for one without)")


def chosen_plugins(wanted: Sequence[str | ModuleType]) -> list[metadata.EntryPoint]:
    """Return Windlass' own entry points and the requested ones. Raises PluginError for one that is not installed.

    Other installed plugins are not loaded, so that a test does not depend on them.
    """
    chosen = list(_own_entry_points().select(group=GROUP))
    for item in wanted:
        if isinstance(item, ModuleType):
            name = item.__name__.removesuffix(".plugin").replace("_", "-").replace(".", "-")
            chosen.append(metadata.EntryPoint(name, item.__name__, GROUP))
            continue
        found = installed_entry_points(GROUP).select(name=item)
        if not found:
            raise PluginError(f"no plugin named {item!r} is installed; give a module, or pip install its distribution")
        chosen += found
    return chosen


def import_parts() -> None:
    """Import what a cluster would import at start-up: the built-in plugins, the scheduler and the agent."""
    plugins = PluginManager(probes_imports=False)
    plugins.load(chosen_plugins(()))
    plugins.inventory()
    with TemporaryDirectory() as directory:  # plugins import their implementations when they are built
        compose(ServerOptions(Path(directory), "memory://", (f"{HOST}:0",)), plugins, SystemClock())
        for hook in (hookspecs.register_device_drivers, hookspecs.register_image_providers):
            plugins.build_all(hook, {"state_dir": f"{directory}/node/drivers/any", "node_name": "node"})
    plugins.driver(hookspecs.register_runtimes, "hollow", {})
    build_schedulers(plugins)
    _agent_builder()


class _InstantTransport:
    """A transport whose requests take no virtual time."""

    def __init__(self, transport: Transport, clock: SkippingClock) -> None:
        self._transport = transport
        self._clock = clock
        self.stream = transport.stream
        self.close = transport.close

    async def request(self, request: HttpRequest) -> HttpResponse:
        self._clock.note_request(request)
        with self._clock.held():
            return await self._transport.request(request)


class ClusterParts:
    """The cluster's running components. Create and use it only in the cluster's thread."""

    def __init__(self, directory: Path, options: ClusterOptions, faults: ApiFaults, listener: socket) -> None:
        self._options = options
        self._nodes = nodes_of(options)
        check_nodes(self._nodes)
        if self._nodes:
            _agent_builder()  # fails before the missing kinds do, and with the real reason
        self._faults = faults
        self._identities = Identities(directory)
        self._listener = listener
        self.port = int(listener.getsockname()[1])
        self._identities.issue(self.port)
        self.clock: Clock = SkippingClock(self._has_only_short_leases) if options.virtual_clock else SystemClock()
        redirect_webhooks(directory, self.clock.stopped if isinstance(self.clock, SkippingClock) else nullcontext)
        entry_points = chosen_plugins(options.plugins)
        self.plugins = PluginManager(_plugins_config(options, entry_points), probes_imports=False)
        self.plugins.load(entry_points)
        self.plugins.check()
        server = ServerOptions(directory, "memory://", (f"{HOST}:{self.port}",), limits=LIMITS)
        self._app = compose(server, self.plugins, self.clock)
        if self._nodes and not {"kinds/Node", "kinds/Pod"} <= self.plugins.built.keys():
            raise ConfigError("the options built_in, blocked or disabled leave out the kind Node or Pod: pass nodes=0")
        self.client = self._client_of("admin", ADMIN_GROUP)
        self.runtimes: dict[str, Any] = {}
        self.unused: list[str] = []
        self._agents: dict[str, Any] = {}
        self._reports: list[Part] = []
        self._node_stops = {name: asyncio.Event() for name in options.node_names}
        self._later_nodes: asyncio.Queue[list[Part]] = asyncio.Queue()

    def _client_of(self, user: str, group: str) -> Client:
        transport = InProcessTransport(self._app, user=user, groups=(group,))
        return Client(_InstantTransport(transport, self.clock) if isinstance(self.clock, SkippingClock) else transport)

    async def _has_only_short_leases(self) -> bool:
        """Return whether every node that has stopped is noticed before housekeeping is. A test may create its own."""
        leases = (await self.client.list(LEASES, NODE_LEASE_NAMESPACE))["items"]
        durations = ((lease.get("spec") or {}).get("leaseDurationSeconds") or 0 for lease in leases)
        return max(durations, default=0) <= QUIET_SECONDS / 2

    async def stop_node(self, name: str) -> None:
        """Stop a node's agent for good."""
        if name not in self._node_stops:
            raise WindlassError(f"the cluster has no node {name!r}; its nodes are {', '.join(self._node_stops)}")
        self._node_stops[name].set()

    async def add_node(self, node: NodeOptions) -> None:
        """Start an agent, which registers its Node. Raises ConfigError."""
        check_nodes([*self._nodes, node])
        _agent_builder()
        self._nodes.append(node)
        self._node_stops[node.name] = asyncio.Event()
        if node.labels or node.taints:  # a node may not set its own reserved labels
            metadata = {"name": node.name, "labels": dict(node.labels)}
            await self.client.create(NODES, {"metadata": metadata, "spec": {"taints": taints_of(node)}})
        parts = self._agent(node)
        self._later_nodes.put_nowait([*parts, partial(self._run_agent, node.name, self._reports.pop())])

    async def _run_later_nodes(self) -> None:
        async with asyncio.TaskGroup() as group:
            while True:
                for part in await self._later_nodes.get():
                    group.create_task(part())

    async def _run_agent(self, name: str, run: Part) -> None:
        await first(run(), self._node_stops[name].wait())

    def _manager(self) -> list[Part]:
        options = ManagerOptions(
            self._identities.kubeconfig,
            controllers=self._options.controllers,
            run_scheduler=self._options.scheduler,
            controller_settings={"namespace": {"delay_seconds": 0}},  # each test that deletes one would wait
        )
        client = self._client_of(MANAGER_USER, ADMIN_GROUP)
        manager = build_manager(options, client, self.plugins, self.clock)
        report = partial(publish_manager_report, self.plugins, HOST, client, self.clock)
        return [manager.run, self.plugins.start("manager", lambda: client).run, report]

    def _agent(self, node: NodeOptions) -> list[Part]:
        name = node.name
        self.runtimes[name] = self.plugins.driver(
            hookspecs.register_runtimes, "hollow", {"node_name": name, "clock": self.clock}
        )
        client = self._client_of(f"{NODE_PREFIX}{name}", NODE_GROUP)
        agent = _agent_builder()(
            name,
            client=client,
            runtime=self.runtimes[name],
            clock=self.clock,
            directory=self._identities.directory / name,
            tls=self._identities.agent_tls,
            resources=capacity_of(node),
            labels=dict(node.labels),
            plugins=self.plugins,
            devices=node.devices,
            complete_jobs=self._options.complete_jobs,
            report_unused=self._note_unused,
        )
        self._agents[name] = agent
        self._reports.append(partial(publish_node_report, self.plugins, lambda: agent.registered, client, self.clock))
        return [partial(self._run_agent, name, agent.run), self.plugins.start("hostagent", lambda: client).run]

    def _note_unused(self, message: str) -> None:
        if message not in self.unused:
            self.unused.append(message)

    async def execute(self, command: NodeCommand) -> None:
        """Call a method of a node's runtime or probes. Raises WindlassError."""
        if command.node not in self._agents or self._node_stops[command.node].is_set():
            raise WindlassError(f"the pod's node {command.node} has no running agent, so its pods cannot change")
        target = self._agents[command.node].probes if command.method == SET_READINESS else self.runtimes[command.node]
        getattr(target, command.method)(**command.arguments)
        if isinstance(self.clock, SkippingClock):
            await self.clock.settle()

    def _notify_shutdown(self) -> None:
        for process in ("manager", *("hostagent" for _ in self._nodes)):
            self.plugins.notify(hookspecs.on_shutdown, process=process)

    async def run(self, ready: Callable[[], None], stop: asyncio.Event) -> None:
        """Run until `stop` is set. Raises the error of any component that fails."""
        if isinstance(self.clock, SkippingClock):
            asyncio.get_running_loop().set_default_executor(ClockStoppingExecutor(self.clock))
        app = FaultyApp(self._app, self._faults)
        async with served(app, self._listener, self._identities.pki):
            # Built outside the task group, so that a plugin's error is not wrapped in an ExceptionGroup.
            parts = [*self._manager(), *(part for node in self._nodes for part in self._agent(node))]
            self.plugins.check_required()
            self.unused += without_effect(self.plugins, self._options)
            await self._create_nodes()
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(part()) for part in parts]
                await self._wait_nodes()
                tasks += [group.create_task(report()) for report in self._reports]
                tasks.append(group.create_task(self._run_later_nodes()))
                ready()
                await stop.wait()
                for task in tasks:
                    task.cancel()
            self._notify_shutdown()

    async def _create_nodes(self) -> None:
        """Create the Nodes that have taints.

        If these were added later, the scheduler might place a pod before it sees them.
        """
        for node in self._nodes:
            if node.taints:
                await self.client.create(NODES, {"metadata": {"name": node.name}, "spec": {"taints": taints_of(node)}})

    async def _wait_nodes(self) -> None:
        """Wait until every node is Ready and has only the taints of its options, then give it their labels."""
        missing = {node.name: taints_of(node) for node in self._nodes}
        removes_taints = self._options.controllers is None and NODE_LIFECYCLE in self.plugins.built
        polls = 0
        while missing:
            polls += 1
            if polls % STALLED_POLLS == 0 and isinstance(self.clock, SkippingClock):
                await self.clock.advance(RETRY_SECONDS)
            nodes = [node for node in (await self.client.list(NODES))["items"] if node["metadata"]["name"] in missing]
            for node in nodes:
                name = node["metadata"]["name"]
                added = _taint_keys(node["spec"].get("taints") or ()) - _taint_keys(missing[name])
                if is_ready(node) and not added:
                    del missing[name]
                elif added and not removes_taints:
                    await self.client.patch(NODES, name, {"spec": {"taints": missing[name]}})
            if missing:
                await asyncio.sleep(POLL_SECONDS)
        for wanted in self._nodes:
            if wanted.labels:  # a node may not set its own reserved labels, such as its role
                await self.client.patch(NODES, wanted.name, {"metadata": {"labels": dict(wanted.labels)}})


def _plugins_config(options: ClusterOptions, entry_points: Sequence[metadata.EntryPoint]) -> PluginsConfig:
    required = {entry.name for entry in entry_points} - {entry.name for entry in chosen_plugins(())}
    built_in = None if options.built_in is None else _names(options.built_in)
    if built_in is not None and options.node_names:
        built_in = (*built_in, HOLLOW_PLUGIN)
    return PluginsConfig(
        required=tuple(required),
        blocked=_names(options.blocked),
        built_in=built_in,
        disabled=_names(options.disabled),
        deadline_seconds=DEADLINE_SECONDS,
        config=options.config,
    )


def _taint_keys(taints: Sequence[dict[str, str]]) -> set[str]:
    return {taint["key"] for taint in taints}


def _names(option: Sequence[str]) -> tuple[str, ...]:
    return (option,) if isinstance(option, str) else tuple(option)
