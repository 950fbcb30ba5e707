"""The simulated cluster: an API server over an unreliable store, control planes that crash, and simulated nodes."""

import asyncio
from collections.abc import Sequence
from functools import cache
from random import Random
from types import ModuleType, TracebackType
from typing import Any, Self

from windlass.apimachinery.scheme import Scheme
from windlass.apis.resources import LEASES
from windlass.apiserver.app import build_server
from windlass.apiserver.lifespan import prepare_store
from windlass.client.asgi import InProcessTransport
from windlass.client.client import Client, Fence
from windlass.config import PluginsConfig
from windlass.errors import AlreadyExistsError, ApiError
from windlass.manager.manager import LEASE_NAME, LEASE_NAMESPACE, Manager, ManagerConfig
from windlass.manager.schedulers import build_schedulers
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.authn import ADMIN_GROUP, Decision
from windlass.plugin.loading.manager import PluginManager
from windlass.store.cache.watchcache import WatchCache
from windlass.testing.clock import FakeClock
from windlass.testing.cluster.parts import chosen_plugins, load_built_in_part
from windlass.testing.simulation.nodes import SimulatedNodes
from windlass.testing.simulation.processes import Before, CrashingTransport
from windlass.testing.simulation.store import UnreliableStore

RESTART_SECONDS = 2.0
CONTROLLERS = (
    "daemonset",
    "deployment",
    "disruption",
    "garbagecollector",
    "job",
    "namespace",
    "nodelifecycle",
    "podgc",
    "replicaset",
    "replicationcontroller",
    "statefulset",
    "tainteviction",
)
"""The built-in controllers for pods and nodes. Plugins' controllers run in addition."""


class _AllowAll:
    """Allows every request, because a simulation tests controllers and not authorization."""

    def authorize(self, *_: Any) -> Decision:
        """Allow."""
        return Decision(allowed=True)


@cache
def load_plugins(wanted: tuple[str | ModuleType, ...]) -> PluginManager:
    """Load Windlass' own plugins and the requested ones, once per process. Raises PluginError."""
    # Nothing uses these roles, and creating them would slow down every run.
    config = PluginsConfig(disabled=("server_controllers/component-roles",))
    plugins = PluginManager(config, probes_imports=False)
    plugins.load(chosen_plugins(wanted))
    plugins.check()
    return plugins


class SimulatedCluster:
    """An async context manager. `client` is an administrator's, and is subject to the store's failures too."""

    def __init__(self, plugins: Sequence[str | ModuleType], random: Random) -> None:
        self._plugins = load_plugins(tuple(plugins))
        self._random = random
        self._others = [
            owned.value.name
            for owned in self._plugins.drivers(hookspecs.register_controllers).values()
            if owned.owner not in ("windlass-controllers", "windlass-garbage-collection")
        ]
        self._tasks: list[asyncio.Task[None]] = []
        self._planes: list[CrashingTransport] = []
        self._deposed = asyncio.Event()
        self.clock = FakeClock()
        self.store = UnreliableStore(random)
        self.checker = load_built_in_part("placement-invariants", "a simulation")(self.store)
        scheme = Scheme(owned.value for owned in self._plugins.registrations(hookspecs.register_kinds))
        self._cache = WatchCache(self.store, scheme, self.clock)
        admission = [
            self._plugins.build(hookspecs.register_admission_plugins, owned, {})
            for owned in self._plugins.drivers(hookspecs.register_admission_plugins).values()
        ]
        certificates = self._plugins.driver(hookspecs.register_authenticators, "certificate", {})
        self._server = build_server(
            scheme=scheme,
            store=self.store,
            cache=self._cache,
            authenticators=[certificates],
            authorizers=[_AllowAll()],
            admission=admission,
            clock=self.clock,
            hooks=self._plugins,
        )
        self.client = Client(self._transport())
        self.nodes = SimulatedNodes(self.client, self.clock)

    def _transport(self) -> InProcessTransport:
        return InProcessTransport(self._server.app, user="admin", groups=(ADMIN_GROUP,))

    async def __aenter__(self) -> Self:
        """Start the store, the server and the nodes' agents."""
        await self.store.start()
        self._start(self._cache.run())
        await self._cache.wait_synced()
        await prepare_store(self._server)
        self._start(self.checker.run())
        self._start(self.nodes.run())
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stop all tasks and close the store."""
        for task in reversed(self._tasks):
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self.store.close()

    def begin(self, before: Before) -> None:
        """Start the first control plane. `before` is awaited before each of their writes."""
        self._start(self._run_leaders(before))

    def _start(self, work: Any) -> None:
        self._tasks.append(asyncio.get_running_loop().create_task(work))

    async def _run_leaders(self, before: Before) -> None:
        """Run control planes in sequence. The next one takes over when the leader crashes or is deposed.

        A deposed control plane keeps running. Fencing rejects its writes.
        """
        term = 0
        while True:
            term += 1
            self._deposed.clear()
            plane = CrashingTransport(self._transport(), self._random, before)
            client = Client(plane).fenced(await self._take_lease(term))
            self._planes.append(plane)
            self._start(self._run_until_crash(plane, client))
            await asyncio.wait(
                {asyncio.ensure_future(plane.dead.wait()), asyncio.ensure_future(self._deposed.wait())},
                return_when=asyncio.FIRST_COMPLETED,
            )
            if plane.dead.is_set():
                await self.clock.sleep(RESTART_SECONDS)

    async def _run_until_crash(self, plane: CrashingTransport, client: Client) -> None:
        """Run a control plane until it crashes."""
        running = asyncio.ensure_future(self._manager().lead(client))
        try:
            await plane.dead.wait()
        finally:
            running.cancel()
            await asyncio.wait({running})

    async def _take_lease(self, term: int) -> Fence:
        """Become the holder of the managers' Lease, as the elector does."""
        spec = {"holderIdentity": f"plane{term}", "leaseTransitions": term}
        lease = {"metadata": {"name": LEASE_NAME, "namespace": LEASE_NAMESPACE}, "spec": spec}
        while True:
            try:
                await (
                    self.client.create(LEASES, lease)
                    if term == 1
                    else self.client.patch(LEASES, LEASE_NAME, {"spec": spec}, LEASE_NAMESPACE)
                )
            except AlreadyExistsError:
                break
            except ApiError:
                await self.clock.sleep(RESTART_SECONDS)
            else:
                break
        return Fence(LEASE_NAMESPACE, LEASE_NAME, f"plane{term}", term)

    def depose_leader(self) -> None:
        """Let another control plane take over now, while the current one keeps running."""
        self._deposed.set()

    def kill(self, writes: int) -> None:
        """Crash the latest control plane after this number of further writes."""
        if self._planes:
            self._planes[-1].crash_after(writes)

    def stop_crashes(self) -> None:
        """Stop injecting crashes, and terminate the deposed control planes."""
        for plane in self._planes[:-1]:
            plane.dead.set()
        if self._planes:
            self._planes[-1].crash_after(None)

    def _manager(self) -> Manager:
        controllers = [owned.value for owned in self._plugins.drivers(hookspecs.register_controllers).values()]
        own = (*CONTROLLERS, *self._others)
        config = ManagerConfig("simulation", own)
        return Manager(
            self.client, self.clock, config, controllers=controllers, schedulers=build_schedulers(self._plugins)
        )
