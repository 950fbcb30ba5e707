"""Follows the Node's setting in the host agent.

Until encryption is turned on, it only waits, and `mesh` is not imported.
"""

import asyncio
import math
import socket
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

from windlass import ApiError, NetworkDriverError, Obj
from windlass.aio import first, shielded, wait_event
from windlass.apimachinery.meta import is_ready
from windlass.apis.resources import NODES
from windlass.logs import get_logger
from windlass.objects import annotations_of, labels_of
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass_hostlib.encryption import REPORT, SETTING, Setting, Stage, setting_of
from windlass_hostlib.following import NodeAccess
from windlass_hostlib.hostnet.traffic import Port
from windlass_network.host_routes import HostRoutes
from windlass_network.netlink import in_thread, with_netlink
from windlass_network.wireguard.site import Site

if TYPE_CHECKING:
    from windlass_network.wireguard.mesh import Mesh

# Reading a peer from the kernel costs about a millisecond, so a large cluster is tended less often.
TEND_SECONDS = 1.0
PEERS_PER_SECOND = 50

REPAIR_SECONDS = 10.0
RETRY_SECONDS = 2.0
RESOLVE_SECONDS = 60.0
PUBLISH_SECONDS = 5.0
log = get_logger(__name__)


class Encryption:
    """`read_routes` returns the host's own routes. `fit_mtu` gives the pods the MTU that `mtu_limit` now allows."""

    def __init__(self, read_routes: Callable[[Any], HostRoutes], fit_mtu: Callable[[], Awaitable[None]]) -> None:
        self._read_routes = read_routes
        self._fit_mtu = fit_mtu
        self.access: NodeAccess | None = None
        self.host_ports: Sequence[Port] = ()
        """The ports of the host that other nodes' pods need."""
        self.is_ready = False
        """Whether the bridge is set up."""
        self._site: Site | None = None
        self._mesh: Mesh | None = None
        self._node: Obj = {"metadata": {}}
        self._pool = ThreadPoolExecutor(1, thread_name_prefix="wireguard")
        self._lock = asyncio.Lock()
        self._changed = asyncio.Event()
        self._has_news = asyncio.Event()
        self._servers: Sequence[str] = ()
        self._applied = Setting()
        self._problem = ""
        self._rejection = ""
        self._report: str | None = None
        self._has_report = False
        """Until then, what an earlier agent has published stays, or the peers would drop this node."""

    def use(self, site: Site) -> None:
        """Describe the node, before any other call."""
        if site != self._site:
            self._site = site
            self._mesh = None
            self._servers = site.config.api_addresses

    def _setting(self) -> Setting:
        if self.access and self._site:  # a deleted Node keeps its last setting
            self._node = self.access.nodes.get("", self._site.config.node_name) or self._node
        return setting_of(self._node)

    @property
    def mtu_limit(self) -> float:
        """The largest MTU that pods may have."""
        return self._site.mtu if self._site and self._setting().stage in (Stage.SWITCHED, Stage.ON) else math.inf

    def degradations(self) -> list[Degradation]:
        """Return what keeps the tunnels from working on this machine."""
        problem = self._problem or self._rejection
        messages = [f"The encrypted network does not work: {problem}."] if problem else []
        found = [Degradation(DegradedCondition.NETWORK, "NoEncryption", message) for message in messages]
        for address in self._mesh.taken if self._mesh else ():
            message = (
                f"This node's pods cannot reach the API, because the control plane's address {address} is also that of "
                "this machine or of its gateway. Change the address in this LAN."
            )
            found.append(Degradation(DegradedCondition.NETWORK, "AddressConflict", message))
        if self._mesh and self._mesh.save_problem:
            message = f"The tunnels that this node shows are out of date: {self._mesh.save_problem}."
            found.append(Degradation(DegradedCondition.NETWORK, "StaleTunnels", message))
        blocked = self._mesh.firewall_problems if self._mesh else ()
        return found + [Degradation(DegradedCondition.NETWORK, "HostFirewall", message) for message in blocked]

    async def sync(self) -> None:
        """Apply the setting. A failure becomes a degradation, and leaves the node closed."""
        if self.access is None or not self.is_ready:
            return
        async with self._lock:
            setting = self._setting()
            problem = ""
            was_active = self._mesh is not None
            try:
                await self._fit_mtu()
                await (self.remove() if setting.stage is Stage.OFF else self._apply(setting))
                self._applied = setting
            except NetworkDriverError as error:
                problem = str(error)
            if problem != self._problem and problem:
                log.warning("encryption_failed", error=problem)
            if (self._mesh is not None, problem) != (was_active, self._problem):
                self._changed.set()  # the loop may be waiting without a timeout
            self._problem = problem
            self._note_report()

    async def _apply(self, setting: Setting) -> None:
        from windlass_network.wireguard.mesh import Mesh  # noqa: PLC0415 - see the module's docstring

        assert self.access is not None
        assert self._site is not None
        mesh = self._mesh = self._mesh or Mesh(self._site)
        mesh.host_ports = self.host_ports
        node = self._node
        nodes = self.access.nodes.list()
        clock = self.access.clock

        def work(netlink: Any) -> None:
            try:
                mesh.load_key(node, setting)
            finally:  # without a key, as on a full disk, the filter is still needed
                mesh.sync(netlink, node, nodes, setting, self._read_routes(netlink), self._servers)
            mesh.tend(clock.monotonic())

        await shielded(with_netlink(work, self._pool))

    async def remove(self) -> None:
        """Remove the tunnels and the key. Raises NetworkDriverError."""
        site = self._site
        if site is None or not site.directory.exists():
            return
        from windlass_network.wireguard.mesh import remove_all  # noqa: PLC0415 - as above

        self._mesh = None
        await shielded(with_netlink(partial(remove_all, site), self._pool))

    async def run(self) -> None:
        """Follow the Nodes and tend the tunnels until cancelled."""
        assert self.access is not None
        stop = self.access.nodes.on_event(self._on_node)
        try:
            await first(self._follow(self.access), self._publish(self.access))
        finally:
            stop()

    def _on_node(self, _event: str, old: Obj | None, new: Obj | None) -> None:
        if _facts(old) != _facts(new):
            self._changed.set()
            self._has_news.set()

    async def _follow(self, access: NodeAccess) -> None:
        clock = access.clock
        repair_at = -math.inf
        resolve_at = -math.inf
        while True:
            if self._mesh and clock.monotonic() >= resolve_at:
                resolve_at = clock.monotonic() + RESOLVE_SECONDS
                self._servers = await _resolved(access) or self._servers
            if self._changed.is_set() or clock.monotonic() >= repair_at or not await self._tend(clock.monotonic()):
                self._changed.clear()
                await self.sync()
                repair_at = clock.monotonic() + (RETRY_SECONDS if self._problem else REPAIR_SECONDS)
            pause = max(TEND_SECONDS, len(self._mesh.peers) / PEERS_PER_SECOND) if self._mesh else None
            await wait_event(self._changed, clock, RETRY_SECONDS if self._problem else pause)

    async def _tend(self, now: float) -> bool:
        """Return False if the device has failed, as when `wireguard-go` was killed."""
        mesh = self._mesh
        if mesh is None:
            return True
        async with self._lock:
            try:
                relayed = mesh.relayed()
                await shielded(in_thread(self._pool, mesh.tend, now))
                if mesh.relayed() != relayed:
                    await shielded(with_netlink(mesh.route, self._pool))
            except NetworkDriverError:
                return False
        self._note_report()
        return True

    def _note_report(self) -> None:
        report = None
        if self._mesh and self.access:
            now = self.access.clock.monotonic()
            problem = self._problem or (self._missing_tunnels(now) if self._applied.stage is Stage.PREPARED else "")
            report = str(replace(self._mesh.report(now), applied=str(self._applied), problem=problem))
        if report != self._report or not self._has_report:
            self._report = report
            self._has_report = True
            self._has_news.set()

    def _missing_tunnels(self, now: float) -> str:
        assert self._mesh is not None
        assert self.access is not None
        ready = {node["metadata"]["name"] for node in self.access.nodes.list() if is_ready(node)}
        missing = ready - {
            self._node["metadata"]["name"],
            *(tunnel.peer for tunnel in self._mesh.tunnels(now) if tunnel.is_up),
        }
        return f"it has no tunnel to {', '.join(sorted(missing)[:5])}" if missing else ""

    async def _publish(self, access: NodeAccess) -> None:
        """Keep the report in the Node. It has a task of its own, so that the tunnels never wait for the API."""
        while True:
            self._has_news.clear()
            self._setting()
            if self._has_report:
                report = self._report
                if report != annotations_of(self._node).get(REPORT):
                    patch = {"metadata": {"annotations": {REPORT: report}}}
                    try:
                        async with asyncio.timeout(PUBLISH_SECONDS):
                            await access.client.patch(NODES, self._node["metadata"]["name"], patch)
                        self._rejection = ""
                    except (ApiError, OSError) as error:
                        self._rejection = str(error) if getattr(error, "code", 0) == 403 else self._rejection
                        await access.clock.sleep(RETRY_SECONDS)
                        continue
            await self._has_news.wait()


def _facts(node: Obj | None) -> object:
    """Return what the tunnels depend on. In a plain cluster, that is nothing."""
    if node is None or not {SETTING, REPORT} & annotations_of(node).keys():
        return None
    annotations = annotations_of(node)
    status = node.get("status") or {}
    return annotations.get(SETTING), annotations.get(REPORT), labels_of(node), node.get("spec"), status.get("addresses")


async def _resolved(access: NodeAccess) -> list[str]:
    """Return the addresses at which this node reaches the API."""
    host = urlsplit(getattr(access.client.transport, "server", "")).hostname
    with suppress(OSError):
        async with asyncio.timeout(RETRY_SECONDS):
            found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_DGRAM)
            return sorted({str(entry[4][0]) for entry in found})
    return []
