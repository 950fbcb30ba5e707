"""Allocate a Service's cluster IPs and node ports before its commit, and release them after its deletion."""

from collections.abc import AsyncIterator, Collection, Iterable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager

from windlass.apimachinery.field_errors import invalid as invalid_field
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.names import canonical_ip
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj, ObjView
from windlass.apiserver.context import Server
from windlass.errors import FieldError, InternalServerError, StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.registry.commit import PendingWrite
from windlass.registry.errors import invalid
from windlass_api.services.ranges import (
    NODE_PORTS as NODE_PORT_RANGE,
)
from windlass_api.services.ranges import (
    Network,
    ServiceRanges,
    candidate_addresses,
    candidate_node_ports,
    family_of,
    is_usable,
)
from windlass_api.services.reservations import ADDRESSES, NODE_PORTS, Owner, Reservation, Reservations

HEADLESS = "None"
BALANCER = "LoadBalancer"
NODE_PORT_TYPES = ("NodePort", BALANCER)
ADDRESS_FIELDS = ("clusterIPs", "ipFamilies", "ipFamilyPolicy")
ADDRESS_TAKEN = "provided IP is already allocated"
PORT_TAKEN = "provided port is already allocated"
log = get_logger(__name__)

ReservationKey = tuple[str, str]
"""A reservation's resource (`clusterips` or `nodeports`) and its value."""


def reservation_keys(service: ObjView | None) -> set[ReservationKey]:
    """Return the addresses and ports that a Service uses. Pure."""
    spec = (service or {}).get("spec") or {}
    if spec.get("type") == "ExternalName":
        return set()
    addresses = spec.get("clusterIPs") or [spec.get("clusterIP")]
    found = {(ADDRESSES, canonical_ip(address)) for address in addresses if address and address != HEADLESS}
    found |= {(NODE_PORTS, str(port["nodePort"])) for port in spec.get("ports") or () if port.get("nodePort")}
    if spec.get("healthCheckNodePort"):
        found.add((NODE_PORTS, str(spec["healthCheckNodePort"])))
    return found


class ServiceAllocator:
    """The commit wrapper that gives Services their cluster IPs and node ports."""

    def __init__(self, cidrs: Sequence[str]) -> None:
        self._ranges = ServiceRanges.parse(cidrs)

    def applies_to(self, kind: KindDefinition) -> bool:
        """Return whether the kind is the core group's Service."""
        return kind.kind == "Service" and not kind.group

    def wrap(self, write: PendingWrite) -> AbstractAsyncContextManager[None] | None:
        """Allocate before a commit, and afterwards release what the Service no longer uses.

        A failed commit releases its reservations. After an unknown outcome, a cancellation or a crash they stay, and
        the repair controller releases the unused ones. Raises InvalidError for a value that is allocated or out of
        range.
        """
        only_marks_deletion = write.operation == "DELETE" and write.new is not None
        return None if only_marks_deletion else _allocated(_Allocation(write, self._ranges), write)


@asynccontextmanager
async def _allocated(allocation: _Allocation, write: PendingWrite) -> AsyncIterator[None]:
    try:
        if write.new is not None:
            filled = deep_copy_json(write.new)
            await allocation.fill(filled, write.old)
            write.new = filled
        unused = await allocation.unused(reservation_keys(write.new))
        yield
    except UnknownOutcomeError:
        raise
    except Exception:
        await allocation.free(allocation.fresh.values())
        raise
    await allocation.free(unused)


class _Allocation:
    """The allocations of one write. `kept` is what the Service had before, and `fresh` is what this write reserved.

    Concurrent writes of one Service all fail but one, and a failed one must not release what another has committed. A
    write therefore releases only its own reservations, conditional on their revision, and a write that needs an
    existing one renews it.
    """

    def __init__(self, write: PendingWrite, ranges: ServiceRanges) -> None:
        service = write.new or write.old or {}
        self._kind = write.kind
        self._owner = Owner(write.namespace, write.name, service["metadata"]["uid"])
        self._stores = {resource: Reservations(write.backend, resource) for resource in (ADDRESSES, NODE_PORTS)}
        self._ranges = ranges
        self._kept = reservation_keys(write.old)
        self._dry_run = write.dry_run
        self.fresh: dict[ReservationKey, Reservation] = {}

    async def fill(self, service: Obj, old: ObjView | None) -> None:
        """Set clusterIP(s), node ports and the health check's port where the type has them."""
        spec = service["spec"]
        if spec.get("type") == "ExternalName":
            return
        before = (old or {}).get("spec") or {}
        is_unchanged = all(spec.get(name) and spec[name] == before.get(name) for name in ADDRESS_FIELDS)
        is_unchanged = is_unchanged and bool(spec.get("selector")) == bool(before.get("selector"))
        if spec.get("clusterIP") != HEADLESS and not is_unchanged:
            await self._fill_addresses(spec)
        elif spec.get("selector") and not is_unchanged:
            spec["ipFamilies"] = self._families(spec, [])
        if spec.get("type") in NODE_PORT_TYPES:
            await self._fill_ports(spec)

    async def _fill_addresses(self, spec: Obj) -> None:
        requested = [address for address in spec.get("clusterIPs") or [spec.get("clusterIP")] if address]
        for address in requested:
            await self._reserve_requested_address(canonical_ip(address), requested)
        families = self._families(spec, requested)
        for family in families[len(requested) :]:
            network = self._ranges.of_family(family)
            if network is not None:
                offered = candidate_addresses(network, self._taken(ADDRESSES))
                requested.append(await self._take_any(ADDRESSES, offered))
        spec["clusterIP"] = requested[0]
        spec["clusterIPs"] = requested
        spec["ipFamilies"] = families

    def _families(self, spec: Obj, requested: list[str]) -> list[str]:
        """Return the Service's IP families, starting with those of its requested addresses."""
        families = [family_of(address) for address in requested]
        wanted = spec.get("ipFamilies") or self._ranges.families
        families += [family for family in wanted if family not in families][: max(0, len(wanted) - len(families))]
        for index, family in enumerate(families):
            if self._ranges.of_family(family) is None:
                detail = f"not configured on this cluster: it has {', '.join(self._ranges.families)}"
                raise self._invalid(invalid_field(f"spec.ipFamilies[{index}]", family, detail))
        policy = spec.get("ipFamilyPolicy", "SingleStack")
        if policy == "SingleStack":
            return families[: max(1, len(requested))]
        families += [family for family in self._ranges.families if family not in families]
        if policy == "RequireDualStack" and len(self._ranges.networks) < 2:
            detail = "this cluster is not configured for dual-stack services"
            raise self._invalid(invalid_field("spec.ipFamilyPolicy", policy, detail))
        return families

    async def _reserve_requested_address(self, address: str, requested: list[str]) -> None:
        if (ADDRESSES, address) in self._kept:
            return
        network: Network | None = self._ranges.of_family(family_of(address))
        if network is None or not is_usable(network, address):
            valid = network or ", ".join(map(str, self._ranges.networks))
            problem = f"the provided IP ({address}) is not in the valid range. The range of valid IPs is {valid}"
        elif await self._reserve_requested(ADDRESSES, address):
            return
        else:
            problem = ADDRESS_TAKEN
        raise self._invalid(invalid_field("spec.clusterIPs", requested, f"failed to allocate IP {address}: {problem}"))

    async def _fill_ports(self, spec: Obj) -> None:
        ports = spec.get("ports") or []
        for index, port in enumerate(ports):
            if port.get("nodePort"):
                await self._reserve_requested_port(port["nodePort"], f"spec.ports[{index}].nodePort")
        if spec.get("allocateLoadBalancerNodePorts", True) is not False or spec.get("type") != BALANCER:
            for port in ports:
                if not port.get("nodePort"):
                    port["nodePort"] = _shared_node_port(ports, port) or await self._take_any_port()
        if spec.get("type") != BALANCER or spec.get("externalTrafficPolicy") != "Local":
            return
        if spec.get("healthCheckNodePort"):
            await self._reserve_requested_port(spec["healthCheckNodePort"], "spec.healthCheckNodePort")
        else:
            spec["healthCheckNodePort"] = await self._take_any_port()

    async def _reserve_requested_port(self, number: int, path: str) -> None:
        if (NODE_PORTS, str(number)) in self._kept:
            return
        first = NODE_PORT_RANGE[0]
        last = NODE_PORT_RANGE[-1]
        if number not in NODE_PORT_RANGE:
            detail = f"provided port is not in the valid range. The range of valid ports is {first}-{last}"
            raise self._invalid(invalid_field(path, number, detail))
        if not await self._reserve_requested(NODE_PORTS, str(number)):
            raise self._invalid(invalid_field(path, number, PORT_TAKEN))

    async def _take_any_port(self) -> int:
        return int(await self._take_any(NODE_PORTS, candidate_node_ports(self._taken(NODE_PORTS))))

    def _taken(self, resource: str) -> Collection[str]:
        return self._stores[resource].taken()

    async def _reserve_requested(self, resource: str, value: str) -> bool:
        """Reserve a specific value. Return False if another Service has it."""
        while (resource, value) not in self.fresh and not await self._take(resource, value):
            reservation = await self._stores[resource].find(value)
            if reservation is not None and not reservation.owner.matches(self._owner):
                return False
            if reservation is not None and (self._dry_run or await self._stores[resource].renew(reservation)):
                return True
        return True

    async def _take(self, resource: str, value: str) -> bool:
        """Reserve a value if it is free. A dry run only checks it."""
        if self._dry_run:
            return await self._stores[resource].find(value) is None
        reservation = await self._stores[resource].take(value, self._owner)
        if reservation is not None:
            self.fresh[resource, value] = reservation
        return reservation is not None

    async def _take_any(self, resource: str, offered: Iterable[str]) -> str:
        for value in offered:
            if await self._take(resource, value):
                return value
        what = "a serviceIP" if resource == ADDRESSES else "a nodePort"
        raise InternalServerError(f"Internal error occurred: failed to allocate {what}: range is full")

    async def unused(self, in_use: Collection[ReservationKey]) -> list[Reservation]:
        """Return the reservations that the Service no longer needs, as they are before the commit."""
        gone = () if self._dry_run else sorted(self._kept.difference(in_use))
        found = [await self._stores[resource].find(value) for resource, value in gone]
        return [
            reservation for reservation in found if reservation is not None and reservation.owner.matches(self._owner)
        ]

    async def free(self, what: Iterable[Reservation]) -> None:
        """Release the reservations that no other write has renewed.

        The repair controller releases those that fail now.
        """
        for reservation in what:
            try:
                await self._stores[reservation.resource].drop(reservation)
            except (StoreUnavailableError, UnknownOutcomeError) as error:
                log.warning(
                    "reservation_not_freed", what=reservation.resource, value=reservation.value, error=str(error)
                )

    def _invalid(self, cause: FieldError) -> Exception:
        return invalid(self._kind, self._owner.name, [cause])


def _shared_node_port(ports: list[Obj], port: Obj) -> int | None:
    """Return the node port of the same port number under another protocol: they share it, as in Kubernetes."""
    return next((other["nodePort"] for other in ports if other["port"] == port["port"] and other.get("nodePort")), None)


def build(server: Server) -> ServiceAllocator | None:
    """Return the allocator, unless the server has no Service CIDRs."""
    cidrs = server.settings.service_cidrs
    return ServiceAllocator(cidrs) if cidrs else None
