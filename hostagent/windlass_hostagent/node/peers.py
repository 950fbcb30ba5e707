"""Passes the other nodes' addresses and pod CIDRs to the network driver."""

import asyncio
import ipaddress
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from windlass import Clock, NetworkDriverError, Obj
from windlass.aio import wait_event
from windlass.client import Informer
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.network import NodePeer, PeerRouting
from windlass_hostagent.driver_calls import call_network
from windlass_hostlib.reachability.topology import internal_ips

MEMORY = "pod-cidrs"
RETRY_SECONDS = 2.0
REPAIR_SECONDS = 60.0
"""Routes that another program removed are restored after this time."""
log = get_logger(__name__)
AddressReader = Callable[[Obj], Sequence[str]]


def pod_cidrs(node: Obj) -> list[str]:
    """Return the node's pod ranges. Pure."""
    spec = node.get("spec") or {}
    return list(spec.get("podCIDRs") or ([spec["podCIDR"]] if spec.get("podCIDR") else []))


def remember_pod_cidrs(data_dir: Path, cidrs: Sequence[str]) -> None:
    """Store the ranges for a later `--cleanup`, which runs without the API server."""
    write_atomically(data_dir / MEMORY, "\n".join(cidrs))


def remembered_pod_cidrs(data_dir: Path) -> list[str]:
    """Return the stored ranges. There are none if the node's network has never been set up."""
    memory = data_dir / MEMORY
    return memory.read_text().split() if memory.exists() else []


def previous_pod_cidrs(data_dir: Path, cluster_cidrs: Sequence[str]) -> list[str]:
    """Return the ranges that the node last had, if they still fit the cluster's, so that it can keep them."""
    kept = remembered_pod_cidrs(data_dir)
    cluster = [ipaddress.ip_network(cidr, strict=False) for cidr in cluster_cidrs]
    with suppress(ValueError):
        fitting = [cidr for cidr in kept if any(ipaddress.ip_network(cidr).overlaps(whole) for whole in cluster)]
        return kept if len(fitting) == len(kept) == len(cluster) else []
    return []


def peers_of(nodes: Iterable[Obj], own_name: str, addresses_of: AddressReader = internal_ips) -> list[NodePeer]:
    """Return every other node that has an address and a pod range, by name. Pure."""
    found = []
    for node in nodes:
        name = node["metadata"]["name"]
        addresses = tuple(addresses_of(node))
        if name != own_name and addresses and pod_cidrs(node):
            found.append(NodePeer(name, addresses, tuple(pod_cidrs(node))))
    return sorted(found, key=lambda peer: peer.name)


class NodePeers:
    """Watches all Nodes. Waits for this node's pod CIDR, and keeps the driver's routes to the others up to date."""

    def __init__(
        self, nodes: Informer, own_name: str, clock: Clock, addresses_of: AddressReader = internal_ips
    ) -> None:
        self._nodes = nodes
        self._own_name = own_name
        self._clock = clock
        self._addresses_of = addresses_of
        self._changed = asyncio.Event()
        nodes.on_event(lambda *_: self._changed.set())

    async def own_node(self) -> Obj:
        """Wait until this Node has a pod range, and return it."""
        has_logged = False
        while True:
            self._changed.clear()
            node = self._nodes.get("", self._own_name)
            if node is not None and pod_cidrs(node):
                return node
            if not has_logged and self._nodes.has_synced:
                log.info("waiting_for_pod_cidr", node=self._own_name)
                has_logged = True
            await self._changed.wait()

    async def run(self, driver: PeerRouting) -> None:
        """Pass the peers to the driver after every change, and periodically, until cancelled."""
        await self._nodes.wait_synced()
        applied: Sequence[NodePeer] | None = None
        due = 0.0
        while True:
            self._changed.clear()
            peers = peers_of(self._nodes.list(), self._own_name, self._addresses_of)
            if peers != applied or self._clock.monotonic() >= due:
                applied = peers if await self._set_peers(driver, peers) else None
                due = self._clock.monotonic() + (REPAIR_SECONDS if applied is not None else RETRY_SECONDS)
            await wait_event(self._changed, self._clock, due - self._clock.monotonic())

    async def _set_peers(self, driver: PeerRouting, peers: Sequence[NodePeer]) -> bool:
        try:
            await call_network(driver.set_peers(peers))
        except NetworkDriverError as error:
            log.warning("peers_not_set", peers=len(peers), error=str(error))
            return False
        return True
