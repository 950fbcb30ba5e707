"""The `userspace` proxy, for machines where nftables is not permitted. It forwards in the agent's own process.

A local route for the Service range lets a socket listen on any cluster IP, and the kernel refuses connections to the
others. Without permission to add routes, only node ports and host ports work, and each Service gets an Event about its
cluster IP. Client addresses are not preserved, and connections close when the agent exits.
"""

import asyncio
import socket
from collections.abc import Callable, Collection, Mapping, Sequence

from pyroute2.iproute import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from windlass import NetworkDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation
from windlass.plugin.interfaces.proxy import NodeProxyConfig, ProxyProblem, Served, ServiceKey
from windlass_hostlib.hostnet.traffic import Port
from windlass_network.host_routes import SERVICE_ROUTES, HostRoutes, overlap_degradations, read_host_routes
from windlass_network.netlink import with_netlink
from windlass_network.services.frontends import Frontend, age_of, family_of, plan_frontends
from windlass_network.services.kernel import claim_node, unroute_services
from windlass_network.services.link_addresses import LinkAddresses, claimed
from windlass_network.services.martians import is_loopback, is_within
from windlass_network.userspace.claims import Place, places_of
from windlass_network.userspace.listeners import Listeners, Wanted

LOCAL_TABLE = 255
log = get_logger(__name__)


class UserspaceProxy:
    """The driver."""

    def __init__(self) -> None:
        self._config: NodeProxyConfig | None = None
        self._claim: socket.socket | None = None
        self._routed = False
        self._host = HostRoutes()
        self._listeners = Listeners(self._binds_freely)
        self._announced = LinkAddresses()

    async def setup(self, config: NodeProxyConfig) -> None:
        """Add local routes for the Service ranges."""
        self._claim = self._claim or claim_node()
        if self._claim is None:
            raise NetworkDriverError("another host agent already runs a Service proxy in this network namespace")
        self._config = config
        try:
            self._host = await asyncio.to_thread(_route, config.service_cidrs)
            self._routed = True
            self._listeners.unavailable = ""
        except (NetlinkError, OSError) as error:
            self._routed = False
            self._listeners.unavailable = "the host agent is not permitted to add a local route for the Service CIDR"
            log.warning(
                "cluster_addresses_not_served", error=str(error), reason="the host agent is not permitted to add routes"
            )

    def follow_ports(self, report: Callable[[Collection[Port]], None]) -> None:
        """Report the sockets that are open. A port that a process of the host has is not among them."""

        def on_change(places: Collection[Place]) -> None:
            report([Port(protocol, port, address) for protocol, address, port in places if not is_loopback(address)])

        self._listeners.on_change = on_change

    def _ready(self) -> NodeProxyConfig:
        if self._config is None:
            raise NetworkDriverError("the node's proxy has not been set up")
        return self._config

    async def sync(self, services: Mapping[ServiceKey, Served]) -> Sequence[ProxyProblem]:
        """Replace all Services. If two claim one address and port, the older one gets it."""
        ordered = sorted(services, key=lambda key: age_of(services[key], key))
        wanted, problems = self._plan({key: services[key] for key in ordered})
        return [*problems, *await self._listeners.replace(wanted)]

    async def apply(self, changes: Mapping[ServiceKey, Served | None]) -> Sequence[ProxyProblem]:
        """Apply changes."""
        wanted, problems = self._plan(changes)
        return [*problems, *await self._listeners.change(wanted)]

    def _plan(self, services: Mapping[ServiceKey, Served | None]) -> tuple[Wanted, list[ProxyProblem]]:
        node = self._ready()
        problems: list[ProxyProblem] = []
        wanted: dict[ServiceKey, dict[Place, Frontend]] = {}
        for key, state in services.items():
            frontends, found = plan_frontends(state, node) if state is not None else ([], [])
            problems += found
            wanted[key] = {place: frontend for frontend in frontends for place in places_of(frontend, node)}
        return wanted, problems

    def _binds_freely(self, place: Place, frontend: Frontend) -> bool:
        # An external address may move to this node later. In IPv6, a local route does not make its addresses bindable.
        if is_within(place.address, self._ready().service_cidrs):
            return self._routed and ":" in place.address
        return not frontend.on_node

    async def announce(self, addresses: Sequence[str], seconds: float) -> None:
        """Make the kernel respond for these addresses on the node's link.

        Raises NetworkDriverError without permission.
        """
        node_ip = self._ready().node_ips[0]
        await with_netlink(lambda netlink: self._announced.announce(netlink, node_ip, addresses, seconds))

    async def claimed_by_others(self, addresses: Sequence[str]) -> Collection[str]:
        """Return the addresses for which another machine responds on the node's link."""
        node_ip = self._ready().node_ips[0]
        return await with_netlink(lambda netlink: claimed(netlink, node_ip, addresses))

    async def check(self) -> None:
        """Verify the routes, expire idle flows, and retry the ports that were in use."""
        await self._listeners.retry()
        if self._routed and not await asyncio.to_thread(_is_routed, self._ready().service_cidrs):
            raise NetworkDriverError("a route of the Service range was removed, or the host's routes have changed")

    async def degradations(self) -> Sequence[Degradation]:
        """Report host networks that overlap a Service range."""
        cidrs = self._config.service_cidrs if self._config is not None else ()
        return [
            degradation
            for cidr in cidrs
            for degradation in overlap_degradations("Service", cidr, self._host.overlapping(cidr))
        ]

    async def teardown(self) -> None:
        """Stop forwarding and remove the routes, unless another agent here uses them."""
        self._listeners.close()
        self._config = None
        self._claim = self._claim or claim_node()
        if self._claim is None:
            return
        try:
            await asyncio.to_thread(_unroute)
        except (NetlinkError, OSError) as error:
            log.debug("no_routes_removed", error=str(error))
        self._claim.close()
        self._claim = None


def _targets(cidrs: Sequence[str], host: HostRoutes) -> set[str]:
    """Return the parts of the Service ranges that the host has no route of its own to."""
    return {str(part) for cidr in cidrs for part in host.free(cidr)}


def _route(cidrs: Sequence[str]) -> HostRoutes:
    with IPRoute() as netlink:
        host = read_host_routes(netlink, map(family_of, cidrs))
        loopback = netlink.link_lookup(ifname="lo")[0]
        targets = _targets(cidrs, host)
        for target in targets:
            netlink.route(
                "replace", dst=target, oif=loopback, type="local", table=LOCAL_TABLE, scope="host", proto=SERVICE_ROUTES
            )
        unroute_services(netlink, keep={(LOCAL_TABLE, target) for target in targets})
        return host


def _is_routed(cidrs: Sequence[str]) -> bool:
    with IPRoute() as netlink:
        families = socket.AF_INET, socket.AF_INET6
        routes = [route for family in families for route in netlink.get_routes(family=family, proto=SERVICE_ROUTES)]
        present = {f"{route.get_attr('RTA_DST')}/{route['dst_len']}" for route in routes}
        return present == _targets(cidrs, read_host_routes(netlink, map(family_of, cidrs)))


def _unroute() -> None:
    with IPRoute() as netlink:
        unroute_services(netlink)
