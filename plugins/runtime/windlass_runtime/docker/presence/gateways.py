"""Connects the pods of a Service to Docker's networks through a gateway: a pause container that is a member of them.

Docker gives the gateway its addresses and resolves its aliases. The kernel forwards between it and the pods, so traffic
flows while no agent runs. A sandbox cannot be the member itself: it would have to be replaced in order to join, and a
proxy that has resolved its name would lose it in a rolling update.

A gateway exists only while a pod does, so that its aliases never compete with those of Docker Compose's containers.
"""

import asyncio
import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from windlass import NetworkDriverError, Obj, RuntimeDriverError
from windlass.aio import every
from windlass_hostlib.presence import Connection, Outcome, Presence, Problem
from windlass_runtime import pause
from windlass_runtime.docker import translate
from windlass_runtime.docker.engine import NotFound
from windlass_runtime.docker.presence import links
from windlass_runtime.docker.presence.listing import Listing, digits_of, name_of
from windlass_runtime.docker.presence.neighbours import GATEWAY, Neighbours, endpoints_of
from windlass_runtime.docker.sdk import SdkEngine

SERVES = "windlass.dev/gateway-for"
"""On a gateway's container: the Service that it connects to Docker's networks."""


@dataclass(slots=True)
class _Gateway:
    """What this process has set up in a running gateway. `addresses` are by the id of the sandbox."""

    end: links.End
    is_new: bool
    addresses: dict[str, str] = field(default_factory=dict)
    backends: list[str] | None = None


class Gateways:
    """The gateways of one node. The name of each is a hash of all that it was created from."""

    def __init__(self, engine: SdkEngine, place: translate.Place) -> None:
        self._engine = engine
        self._place = place
        self._neighbours = Neighbours(engine)
        self._known: dict[str, _Gateway] = {}

    async def sync(self, wanted: Sequence[Presence], listing: Listing) -> Outcome:
        """Create, update and remove gateways. Raises RuntimeDriverError."""
        plans = await self._plan(wanted, listing)
        intact = {}
        for row in filter(self._is_gateway, listing.rows):
            name = name_of(row)
            if name in plans and row["State"] == "running" and endpoints_of(row).keys() == plans[name][1].keys():
                intact[name] = row["Id"]
            else:
                await self._remove(row["Id"])
        self._known = {name: gateway for name, gateway in self._known.items() if name in intact}
        hosts = await self._neighbours.read(listing, {name for _, networks in plans.values() for name in networks})
        outcome = Outcome()

        async def provide(name: str, presence: Presence, networks: Mapping[str, Obj]) -> None:
            try:
                end = await self._end(intact.get(name) or await self._create(name, presence, networks))
                if end is None:
                    raise RuntimeDriverError(f"the container {name} has stopped")  # noqa: TRY301 - like any failure
                if name not in self._known or self._known[name].end != end:
                    self._known[name] = _Gateway(end, is_new=name not in intact)
                addresses = await self._connect(self._known[name], presence, networks, listing)
            except (RuntimeDriverError, NetworkDriverError, OSError) as error:
                message = f"not connected to the Docker network {', '.join(networks)}: {error}"
                outcome.problems += [Problem(member.uid, "FailedDockerNetwork", message) for member in presence.members]
                return
            reached = frozenset(host for network in networks for host in hosts[network])
            outcome.connections |= {uid: Connection(address, reached) for uid, address in addresses.items()}

        await every(*(provide(name, *plan) for name, plan in plans.items()))
        return outcome

    async def remove_all(self) -> None:
        """Remove this node's gateways. Raises RuntimeDriverError."""
        filters = json.dumps({"label": [f"{GATEWAY}={self._place.node_name}"]})
        for row in await self._engine.request("GET", "/containers/json", params={"all": "1", "filters": filters}):
            if self._is_gateway(row):
                await self._remove(row["Id"])

    def _is_gateway(self, row: Obj) -> bool:
        """Check the name too, because any container can inherit the label from its image."""
        return row["Labels"].get(GATEWAY) == self._place.node_name and bool(re.fullmatch(r"windlass-\d+", name_of(row)))

    async def _plan(self, wanted: Sequence[Presence], listing: Listing) -> dict[str, tuple[Presence, dict[str, Obj]]]:
        """Return whom each gateway serves, and its networks by name."""
        running = [presence for presence in wanted if presence.networks and _sandboxes(presence, listing)]
        existing = await self._engine.request("GET", "/networks") if running else []
        usable = {network["Name"]: network for network in existing if _is_usable(network)}
        plans = {}
        for presence in running:
            networks = {name: usable[name] for name in sorted(presence.networks) if name in usable}
            aliases = {network["Id"]: presence.networks[name] for name, network in networks.items()}
            digest = hashlib.sha256(json.dumps([self._place.node_name, presence.key, aliases]).encode()).hexdigest()
            if networks:
                plans[f"windlass-{digits_of(digest)}"] = (presence, networks)
        return plans

    async def _create(self, name: str, presence: Presence, networks: Mapping[str, Obj]) -> str:
        first, *others = networks
        sysctls = {"net.ipv4.ip_forward": "1"}
        if any(network.get("EnableIPv6") for network in networks.values()):
            sysctls["net.ipv6.conf.all.disable_ipv6"] = "1"  # only IPv4 is forwarded
        body = {
            "Image": pause.IMAGE,
            "Entrypoint": [pause.PROGRAM],
            "User": pause.USER,
            "StopSignal": "SIGKILL",
            "Labels": {GATEWAY: self._place.node_name, SERVES: presence.key},
            "NetworkingConfig": {"EndpointsConfig": {first: {"Aliases": presence.networks[first]}}},
            "HostConfig": {
                "NetworkMode": first,
                "Sysctls": sysctls,
                "OomScoreAdj": max(pause.OOM_SCORE_ADJ, self._place.oom_floor),
                "ReadonlyRootfs": True,
                "CapDrop": ["ALL"],
                "LogConfig": {"Type": "none"},
                **translate.DAEMON_OVERRIDES,
            },
        }
        container_id = await self._engine.create_container(body, name)
        for other in others:  # before Docker 25, a container is created with only one network
            joining = {"Container": container_id, "EndpointConfig": {"Aliases": presence.networks[other]}}
            await self._engine.request("POST", f"/networks/{other}/connect", body=joining)
        await self._engine.start_container(container_id)
        return container_id

    async def _connect(
        self, gateway: _Gateway, presence: Presence, networks: Mapping[str, Obj], listing: Listing
    ) -> dict[str, str]:
        """Link the pods to their gateway, and return their addresses by uid."""
        subnets = [subnet for network in networks.values() for subnet in _subnets(network)]
        sandboxes = _sandboxes(presence, listing)
        addresses = {}
        for uid, sandbox_id in sandboxes.items():
            address = gateway.addresses.get(sandbox_id, "")
            sandbox = None if address else await self._end(sandbox_id)
            if sandbox:
                address = await asyncio.to_thread(links.connect, gateway.end, sandbox, subnets)
            if address:
                addresses[uid] = address
        gateway.addresses = {sandboxes[uid]: address for uid, address in addresses.items()}
        linked = [member for member in presence.members if member.uid in addresses]
        active = [member for member in linked if member.is_active]
        serving = [member for member in active if member.is_ready] or active or linked
        backends = sorted(addresses[member.uid] for member in serving)
        if backends != gateway.backends:
            await asyncio.to_thread(links.forward, gateway.end, subnets, backends, is_new=gateway.is_new)
            gateway.backends = backends
            gateway.is_new = False
        return addresses

    async def _end(self, container_id: str) -> links.End | None:
        """Return a container with its present process, or None if it has stopped."""
        with suppress(NotFound):
            attrs = await self._engine.inspect_container(container_id)
            if attrs["State"]["Pid"]:
                return links.End(container_id, attrs["State"]["Pid"])
        return None

    async def _remove(self, container_id: str) -> None:
        with suppress(NotFound):
            await self._engine.remove_container(container_id)


def _sandboxes(presence: Presence, listing: Listing) -> dict[str, str]:
    """Return the ids of the running sandboxes that have a network namespace of their own, by pod uid."""
    rows = {member.uid: listing.sandboxes.get(member.uid) for member in presence.members}
    return {uid: row["Id"] for uid, row in rows.items() if row and row["HostConfig"].get("NetworkMode") == "none"}


def _subnets(network: Obj) -> list[str]:
    pools = (network.get("IPAM") or {}).get("Config") or ()
    return [pool["Subnet"] for pool in pools if "." in pool.get("Subnet", "")]


def _is_usable(network: Obj) -> bool:
    """Docker's default network has no aliases. On a macvlan, a gateway would take an address of the LAN."""
    return network["Driver"] == "bridge" and network["Name"] != "bridge" and bool(_subnets(network))
