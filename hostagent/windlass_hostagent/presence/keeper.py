"""Syncs the pods' presence in Docker: before a container starts, and after a change in the cluster or in Docker."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import aclosing

from windlass import Obj, RuntimeDriverError
from windlass.aio import every, wait_event
from windlass.apimachinery.meta import annotations_of
from windlass.client import Informer
from windlass.logs import get_logger
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.node_files import HOSTS
from windlass_hostagent.presence.grants import REQUEST, is_granted, plan_presence, selects
from windlass_hostagent.presence.hosts import write_hosts
from windlass_hostlib.presence import Connection, Outcome, Presence, PresenceProviding, Problem
from windlass_kinds.core.v1.services.host_names import service_name_for

RETRY_SECONDS = 5.0
WAIT_SECONDS = 30.0
"""How long a pod waits for a sync."""
log = get_logger(__name__)


class PresenceKeeper:
    """One task runs all syncs, so the containers that start together share one."""

    def __init__(
        self,
        context: AgentContext,
        runtime: PresenceProviding,
        pods: Informer,
        services: Informer,
        namespaces: Informer,
    ) -> None:
        self._context = context
        self._runtime = runtime
        self._pods = pods
        self._services = services
        self._namespaces = namespaces
        self._due = asyncio.Event()
        self._is_used = asyncio.Event()
        self._next_sync = asyncio.Event()
        self._is_stale = True
        """Docker may have changed since `_outcome`."""
        self._wanted: Sequence[Presence] = ()
        self._outcome = Outcome()
        self._reported: set[Problem] = set()
        self._connected: set[str] = set()
        for informer in (pods, services):
            informer.add_index(REQUEST, lambda obj: [REQUEST] if REQUEST in annotations_of(obj) else [])
        for informer in (pods, services, namespaces):
            informer.on_event(lambda *_event: self._due.set())

    async def before_start(self, pod: Obj) -> None:
        """Wait until a pod's created containers have their names and networks. A failure is only an Event."""
        requesting = self._services.by_index(REQUEST, REQUEST)
        if REQUEST in annotations_of(pod) or any(selects(service, pod) for service in requesting):
            self._invalidate()
            await wait_event(self._next_sync, self._context.clock, WAIT_SECONDS)

    async def after_stop(self, uid: str) -> None:
        """Wait until a pod has left Docker's networks, so that a script can remove them once the pod is deleted."""
        if uid in self._connected:
            self._invalidate()
            await wait_event(self._next_sync, self._context.clock, WAIT_SECONDS)

    async def run(self) -> None:
        """Run until cancelled. Nothing is withdrawn before the cluster's state is known."""
        await every(*(informer.wait_synced() for informer in (self._pods, self._services, self._namespaces)))
        await every(self._keep(), self._follow_runtime())

    def _invalidate(self) -> None:
        self._is_stale = True
        self._due.set()

    async def _keep(self) -> None:
        while True:
            self._due.clear()
            done = self._next_sync
            self._next_sync = asyncio.Event()
            try:
                await self._sync()
            except Exception as error:  # noqa: BLE001 - Docker's other containers must not stop the agent
                log.warning("docker_presence_not_synced", error=repr(error))
                self._is_stale = True
            done.set()
            await wait_event(self._due, self._context.clock, RETRY_SECONDS if self._is_stale else None)

    async def _follow_runtime(self) -> None:
        await self._is_used.wait()
        while True:
            try:
                async with aclosing(self._runtime.presence_changes()) as changes:
                    async for uid in changes:
                        if uid in self._connected or (self._wanted and not uid):
                            self._invalidate()
            except RuntimeDriverError as error:
                log.debug("docker_events_interrupted", error=str(error))
            await self._context.clock.sleep(RETRY_SECONDS)

    async def _sync(self) -> None:
        requesting = [*self._services.by_index(REQUEST, REQUEST), *self._pods.by_index(REQUEST, REQUEST)]
        if not (requesting or self._wanted or self._is_stale):
            return
        granted = [obj for obj in requesting if is_granted(obj, self._namespaces.get("", obj["metadata"]["namespace"]))]
        pods = {pod["metadata"]["uid"]: pod for pod in self._pods.list()}
        wanted, rejections = plan_presence(granted, list(pods.values()))
        if wanted:
            self._is_used.set()
        if self._is_stale or wanted != self._wanted:
            self._is_stale = False
            self._wanted = wanted
            self._outcome = await self._runtime.sync_presence(wanted)
            if any(problem.is_retried for problem in self._outcome.problems):
                self._is_stale = True
        problems = {*rejections, *self._outcome.problems}
        for problem in problems - self._reported:
            if problem.uid in pods:
                self._context.event(pods[problem.uid], "Warning", problem.reason, problem.message)
        self._reported = problems
        self._publish_hosts(pods)

    def _publish_hosts(self, pods: Mapping[str, Obj]) -> None:
        connections = self._outcome.connections
        hosts = {uid: self._visible_hosts(pods[uid], connection) for uid, connection in connections.items()}
        self._context.neighbours.clear()
        self._context.neighbours.update({connections[uid].address: found for uid, found in hosts.items()})
        for uid in self._connected | hosts.keys():
            write_hosts(self._context.data_dir / "pods" / uid / HOSTS, hosts.get(uid, ()))
        self._connected = set(hosts)

    def _visible_hosts(self, pod: Obj, connection: Connection) -> frozenset[tuple[str, str]]:
        """Leave out the names that the pod has already. Many projects on a proxy's network have a `db` of their own."""
        namespace = pod["metadata"]["namespace"]
        fixed = {name for alias in pod["spec"].get("hostAliases") or () for name in alias.get("hostnames") or ()}
        fixed.add("localhost")
        return frozenset(
            (name, address)
            for name, address in connection.hosts
            if name not in fixed and self._services.get(namespace, service_name_for(name)) is None
        )
