"""Assigns addresses from the configured pools to LoadBalancer Services, and a node to announce each.

Without pools, a Service gets the Nodes' own addresses, which need no announcement.

Allocations are read from the Services' status, so a new leader continues where the previous one stopped. A record
(`records.py`) names the node whose agent announces the address. Another names its standbys, which take over without
this controller: it may have run on the same machine.

`externalTrafficPolicy: Local`, `healthCheckNodePort`, `loadBalancerSourceRanges` and the Node label
`node.kubernetes.io/exclude-from-external-load-balancers` work as in Kubernetes. MetalLB's annotations may also have the
prefix `metallb.universe.tf/`. Those other than `loadBalancerIPs` and `allow-shared-ip` are ignored, with an event.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from windlass import NotFoundError, Obj, ObjView
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, NODES, PODS, SERVICES
from windlass.client import WorkQueue, reconcile_loop
from windlass.objects import labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass.plugin.interfaces.proxy import ANNOUNCED_BY, NODE_ADDRESSES, STANDBY_NODES, balancer_records
from windlass_hostlib.reachability.topology import internal_ips
from windlass_kinds.objects.access import HAS_USERS
from windlass_network.contests import REASON, Contests
from windlass_network.loadbalancer.host_ports import external_ips, foreign_host_ports
from windlass_network.loadbalancer.node_addresses import assigned_addresses, check_ports, choose_node_addresses
from windlass_network.loadbalancer.plan import (
    API_ADDRESS_CLASS,
    SERVICE_LABEL,
    AllocationError,
    balancer_ips,
    candidates,
    choose_addresses,
    elect_standbys,
    elect_together,
    is_api_address,
    is_ours,
    is_pooled,
    node_ips,
    parse_pool,
    pools_for,
)
from windlass_network.loadbalancer.records import Records
from windlass_network.loadbalancer.sharing import (
    ignored_annotations,
    ports_of,
    requested_addresses,
    sharing_conflict,
    sharing_key,
)

NAME = "loadbalancer"
DEFAULT_CLASS = "windlass.dev/announced"
RETRY_SECONDS = 60.0
API_SERVICE = "default/kubernetes"
GIVEN_WAY = (
    "Another load balancer controller, such as MetalLB, keeps removing the address that Windlass assigns, so Windlass "
    "leaves this Service to it. To turn the built-in one off, set node_addresses = false and no pools in "
    "[plugins.config.windlass-network-loadbalancer]"
)


def _service_of(endpoint_slice: Mapping[str, Any]) -> list[str]:
    meta = endpoint_slice["metadata"]
    name = labels_of(endpoint_slice).get(SERVICE_LABEL)
    return [f"{meta['namespace']}/{name}"] if name else []


class LoadBalancerController:
    """A key is one Service. There is a single worker, so that no address is allocated twice."""

    def __init__(self, context: ControllerContext) -> None:
        self._recorder = context.recorder
        self._records = Records(context.client, context.clock)
        self._pools = [parse_pool(text) for text in context.config.get("pools") or ()]
        self._uses_nodes = not self._pools and bool(context.config.get("node_addresses", True))
        self._class = str(context.config.get("load_balancer_class") or DEFAULT_CLASS)
        self._services = context.informers.informer(SERVICES)
        self._slices = context.informers.informer(ENDPOINTSLICES)
        self._nodes = context.informers.informer(NODES)
        self._namespaces = context.informers.informer(NAMESPACES)
        self._pods = context.informers.informer(PODS)
        self._slices.add_index("balanced", _service_of)
        self._services.add_index("balancer-ip", balancer_ips)
        self._services.add_index("external-ip", external_ips)
        self._services.add_index("balancer", lambda service: ["ours"] if is_ours(service, self._class) else [])
        self._services.add_index("node-port", lambda service: ports_of(service["spec"], "nodePort"))
        self._nodes.add_index("balancer-node-ip", node_ips)
        self._services.add_index("balancer-sharing", _sharing_keys)
        self._allocated: dict[str, dict[str, Obj]] = {}
        """The Services that each address was allocated to, as of that moment. The informer may not show that yet."""
        self._contests = Contests(context.clock)
        self._queue = WorkQueue(context.clock)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        for informer in (self._services, self._slices, self._nodes, self._namespaces, self._pods):
            await informer.wait_synced()
        stops = [
            self._services.on_event(self._on_service, replay=True),
            self._slices.on_event(self._on_slice),
            self._nodes.on_event(self._on_node),
        ]
        try:
            await reconcile_loop(self._queue, self.reconcile, controller=NAME, workers=1)
        finally:
            for stop in stops:
                stop()

    def _on_service(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        service = new or old or {}
        key = key_of(service)
        if new is None or not is_ours(new, self._class):  # before the waiting Services look for a free address
            self._release(key)
            self._contests.forget(key)
        if set(balancer_ips(old or {})) - set(balancer_ips(new or {})):
            self._wake_waiting()
        elif (
            self._uses_nodes
            and old is not None
            and is_ours(old, self._class)
            and old["spec"] != (new or {}).get("spec")
        ):
            self._wake_waiting(include_assigned=True)
        if self._uses_nodes and new is not None and balancer_ips(new) and not balancer_ips(old or {}):
            self._wake_port_conflicts(new)
        if self._pools:
            self._wake_sharers(old or {}, new or {})
        if is_ours(service, self._class) or balancer_records(service):
            self._queue.add(key)

    def _on_slice(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        for key in _service_of(new or old or {}):
            service = self._services.get(*key.split("/"))
            if service is None or not is_ours(service, self._class):
                continue
            if service["spec"].get("externalTrafficPolicy") == "Local" or is_api_address(service):
                self._queue.add(key)

    def _on_node(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        """Enqueue all Services when a node is added or deleted, or its eligibility, addresses or release change."""
        if old is None or new is None or _eligibility(old) != _eligibility(new):
            self._wake_waiting(include_assigned=True)

    def _wake_waiting(self, *, include_assigned: bool = False) -> None:
        for service in self._services.by_index("balancer", "ours"):
            if include_assigned or not balancer_ips(service):
                self._queue.add(key_of(service))

    def _wake_sharers(self, old: Obj, new: Obj) -> None:
        """Reconcile the Services that follow this one's node, and those that its change may allow to share."""
        for ip in (*balancer_ips(old), *balancer_ips(new)):
            for key in self._holders(ip):
                self._queue.add(key)
        if new and balancer_ips(old) and _request(old) != _request(new):
            self._queue.add(key_of(new))
            self._wake_waiting()

    def _wake_port_conflicts(self, service: Obj) -> None:
        """Reconcile the Services with the same port: one may have been served before this one's status was seen."""
        ports = set(ports_of(service["spec"]))
        for other in self._services.by_index("balancer", "ours"):
            if ports.intersection(ports_of(other["spec"])):
                self._queue.add(key_of(other))

    async def reconcile(self, key: str) -> float | None:
        """Reconcile one Service's addresses and its announcing node."""
        service = self._services.get(*key.split("/"))
        if service is None or service["metadata"].get("deletionTimestamp"):
            return None
        if not is_ours(service, self._class):
            self._release(key)
            if balancer_records(service) and service["spec"].get("type") != "LoadBalancer":
                await self._write(service, [], "")
            return None
        if self._uses_nodes and not is_api_address(service):
            return await self._use_node_addresses(service)
        return await self._use_pools(service)

    async def _use_pools(self, service: Obj) -> float | None:
        conflict = partial(self._conflict, service)
        pools = pools_for(service, self._pools)
        if self._pools:
            self._warn_of_annotations(service)
        try:
            addresses = choose_addresses(service, pools, conflict, self._shared_addresses(service))
        except AllocationError as error:
            pooled = [ip for ip in balancer_ips(service) if is_pooled(ip, pools)]
            if not pooled:
                return await self._report_unassigned(service, str(error))
            # A request that cannot be met does not take a working address away.
            self._warn(service, str(error))
            await self._assign(service, [ip for ip in pooled if not conflict(ip)])
            return RETRY_SECONDS
        if self._is_contested(service, addresses):
            return await self._give_way(service)
        await self._assign(service, addresses)
        return None

    def _is_contested(self, service: Obj, addresses: list[str]) -> bool:
        if addresses == balancer_ips(service) or is_api_address(service):
            return False
        return not self._contests.may_write(service, addresses)

    async def _give_way(self, service: Obj) -> float:
        """Leave the status to another controller, and have the nodes stop serving the addresses."""
        self._release(key_of(service))
        await self._write(service, balancer_ips(service), "")
        if self._contests.is_report_due(service):
            self._recorder.event(service, "Warning", REASON, GIVEN_WAY)
        return RETRY_SECONDS

    async def _assign(self, service: Obj, addresses: list[str]) -> None:
        key = key_of(service)
        self._release(key)
        for address in addresses:
            self._allocated.setdefault(address, {})[key] = service
        nodes = self._nodes.list()
        eligible = {
            name: (sharer, candidates(sharer, nodes, self._slices.by_index("balanced", name)))
            for name, sharer in self._sharers(addresses).items()
        }
        node = elect_together(list(eligible.values())) if addresses and eligible[key][1] else ""
        standbys = elect_standbys(list(eligible.values()), node) if node else ()
        await self._write(service, addresses, node, standbys=standbys)

    def _holders(self, ip: str) -> dict[str, Obj]:
        """Return the Services that have an address. One that was edited counts as it was, until it is reconciled."""
        return {
            key_of(service): service for service in self._services.by_index("balancer-ip", ip)
        } | self._allocated.get(ip, {})

    def _sharers(self, addresses: Sequence[str]) -> dict[str, Obj]:
        """Return the Services that one node must announce together. Dual-stack Services can link several addresses."""
        found: dict[str, Obj] = {}
        pending = list(addresses)
        while pending:
            for key, holder in self._holders(pending.pop()).items():
                if key not in found:
                    found[key] = self._services.get(*key.split("/")) or holder
                    pending += balancer_ips(found[key])
        return found

    def _shared_addresses(self, service: Obj) -> list[str]:
        """Return the addresses of the Services with the same sharing key."""
        partners = {key_of(other): other for other in self._services.by_index("balancer-sharing", sharing_key(service))}
        allocated = [ip for ip, holders in self._allocated.items() if not holders.keys().isdisjoint(partners)]
        return [*(ip for other in partners.values() for ip in balancer_ips(other)), *allocated]

    async def _use_node_addresses(self, service: Obj) -> float | None:
        if self._is_third_party(service):
            await self._withdraw(service)
            return None
        self._warn_of_annotations(service)
        nodes = self._nodes.list()
        eligible = set(candidates(service, nodes, self._slices.by_index("balanced", key_of(service))))
        serving = sorted(
            (node for node in nodes if node["metadata"]["name"] in eligible), key=lambda n: n["metadata"]["name"]
        )
        balancers = [
            service for service in self._services.by_index("balancer", "ours") if not self._is_third_party(service)
        ]
        try:
            check_ports(service, balancers, self._reserved_ports(service, nodes))
            addresses = choose_node_addresses(service, serving)
        except AllocationError as error:
            return await self._report_unassigned(service, str(error))
        if self._is_contested(service, addresses):
            return await self._give_way(service)
        await self._write(service, addresses, "", on_nodes=True)
        return None

    async def _withdraw(self, service: Obj) -> None:
        """Leave the addresses to another controller. Of the records, keep only the Node addresses that it has left."""
        shown = balancer_ips(service)
        remaining = [ip for ip in assigned_addresses(service) if ip in shown]
        self._release(key_of(service))
        with suppress(NotFoundError):
            await self._records.write(service, shown, {NODE_ADDRESSES: ",".join(remaining)})

    def _is_third_party(self, service: Obj) -> bool:
        """Return whether a Service has an address or a host name that is not a Node's.

        Such a value comes from another controller or a pool.
        """
        ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
        assigned = assigned_addresses(service)
        # A Node's address needs no record: `kubectl replace` may have removed one that was stored as an annotation.
        unrecorded = {entry.get("ip") or "" for entry in ingress}.difference(assigned)
        return not all(self._nodes.by_index("balancer-node-ip", ip) for ip in unrecorded)

    def _reserved_ports(self, service: Obj, nodes: Sequence[Obj]) -> dict[str, str]:
        """Return ports that are in use on the Nodes even while nothing listens on them, with their users."""
        reserved = {}
        namespace = service["metadata"]["namespace"]
        if self._has_users(namespace):
            reserved = foreign_host_ports(namespace, self._services.list(), self._pods.list(), nodes)
        for port in ports_of(service["spec"]):
            for other in self._services.by_index("node-port", port):
                if key_of(other) != key_of(service):
                    reserved[port] = f"a node port of Service {key_of(other)}"
        for node in nodes:
            agent = ((node.get("status") or {}).get("daemonEndpoints") or {}).get("kubeletEndpoint") or {}
            reserved[f"{agent.get('Port')}/TCP"] = "the host agent"
        for endpoint_slice in self._slices.by_index("balanced", API_SERVICE):
            reserved |= dict.fromkeys(ports_of(endpoint_slice), "the API server")
        return reserved

    def _has_users(self, namespace: str) -> bool:
        return HAS_USERS in labels_of(self._namespaces.get("", namespace) or {"metadata": {}})

    def _conflict(self, service: Obj, ip: str) -> str:
        """Return what prevents a Service from using an address, or ''."""
        if self._nodes.by_index("balancer-node-ip", ip):
            return "by a Node"
        namespace = service["metadata"]["namespace"]
        for other in self._services.by_index("external-ip", ip):
            if other["metadata"]["namespace"] != namespace and self._has_users(namespace):
                return f"by Service {key_of(other)}"
        for key, holder in self._holders(ip).items():
            if key == key_of(service):
                continue
            if not is_ours(holder, self._class):
                return f"by Service {key}"
            if reason := sharing_conflict(ip, service, holder):
                return f"by Service {key}; {reason}"
        return ""

    def _release(self, key: str) -> None:
        for ip in [ip for ip, holders in self._allocated.items() if key in holders]:
            del self._allocated[ip][key]
            if not self._allocated[ip]:
                del self._allocated[ip]

    def _warn(self, service: Obj, reason: str) -> None:
        self._recorder.event(service, "Warning", "SyncLoadBalancerFailed", f"Error syncing load balancer: {reason}")

    def _warn_of_annotations(self, service: Obj) -> None:
        for message in ignored_annotations(service, has_pools=bool(self._pools)):
            self._recorder.event(service, "Warning", "UnsupportedAnnotation", message)

    async def _report_unassigned(self, service: Obj, reason: str) -> float:
        """Report why a Service waits, unless it has an address from elsewhere. Return when to reconcile it again."""
        on_nodes = balancer_ips(service) if self._uses_nodes else assigned_addresses(service)
        loses_addresses = bool(on_nodes) and not self._is_third_party(service)
        if loses_addresses:
            await self._write(service, [], "")
        else:
            await self._withdraw(service)
        if loses_addresses or not balancer_ips(service):
            self._warn(service, reason)
        return RETRY_SECONDS

    async def _write(
        self, service: Obj, addresses: list[str], node: str, *, standbys: Sequence[str] = (), on_nodes: bool = False
    ) -> None:
        records = {
            ANNOUNCED_BY: node,
            STANDBY_NODES: ",".join(standbys),
            NODE_ADDRESSES: ",".join(addresses) if on_nodes else "",
        }
        try:
            await self._records.write(service, addresses, records)
        except NotFoundError:
            return
        if node and node != balancer_records(service).get(ANNOUNCED_BY):
            self._recorder.event(service, "Normal", "nodeAssigned", f"announcing from node {node!r}")
        if addresses and addresses != balancer_ips(service):
            self._contests.record(service, addresses)
            self._recorder.event(service, "Normal", "EnsuredLoadBalancer", "Ensured load balancer")


ANYWHERE: Obj = {"spec": {}}
ON_CONTROL_PLANES: Obj = {"metadata": {"namespace": "kube-system"}, "spec": {"loadBalancerClass": API_ADDRESS_CLASS}}


def _eligibility(node: Obj) -> tuple[list[list[str]], list[str]]:
    eligible = [candidates(service, [node], ()) for service in (ANYWHERE, ON_CONTROL_PLANES)]
    return eligible, internal_ips(node)


def _request(service: Obj) -> tuple[Any, ...]:
    return service["spec"], sharing_key(service), requested_addresses(service)


def _sharing_keys(service: ObjView) -> list[str]:
    key = sharing_key(service)
    return [key] if key else []
