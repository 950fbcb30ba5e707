"""Runs the rounds of probes for one process, and publishes the verdicts."""

import asyncio
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from prometheus_client import Gauge

from windlass.apimachinery.types import Obj, ObjView
from windlass.clock import Clock
from windlass.logs import get_logger
from windlass.tcp_probes import ROUND_SECONDS, Probes
from windlass_hostlib.reachability.detector import Detector, Peer, State
from windlass_hostlib.reachability.endpoints import without_unreachable
from windlass_hostlib.reachability.topology import Topology, probe_addresses
from windlass_hostlib.reachability.unanswered import unanswered_addresses
from windlass_hostlib.reachability.verdicts import Verdicts, read_verdicts, write_verdicts

if TYPE_CHECKING:
    from windlass.client import Informer

PEERS = Gauge(
    "windlass_hostagent_peers",
    "Other nodes, by the result of probing them: reachable, unreachable, or unknown if they do not respond to probes",
    ["state"],
)
CONSEQUENCES = {
    State.UNREACHABLE: "its pods get no traffic from this machine, unless they are a Service's last endpoints",
    State.UNKNOWN: "its pods respond, so a firewall drops the probes; if the node fails, traffic leaves it late",
}
Listener = Callable[[Sequence[ObjView]], None]
log = get_logger(__name__)


class ReachabilityMonitor:
    """Probes the other nodes while `run` runs. Until then, and afterwards, every node counts as reachable.

    The caller runs the informers. `own_name` is this machine's Node, or '' if it is not known.
    """

    def __init__(self, nodes: Informer, slices: Informer, clock: Clock, *, directory: Path, own_name: str = "") -> None:
        self.pinned: Collection[str] = ()
        """Peers to probe in every round, even in a large cluster."""
        self._nodes = nodes
        self._slices = slices
        self._clock = clock
        self._directory = directory
        self._own_name = own_name
        self.topology = Topology(nodes, slices)
        self._detector = Detector(lambda name: self.topology.endpoints_at(self._locations(name)))
        self._saved: Verdicts = {}
        """The predecessor's verdicts, until the Nodes are listed."""
        self._is_saved = True
        self._nodeless: set[str] = set()
        """Peers without a Node: API servers, and deleted Nodes that still have endpoints."""
        self._unreachable: dict[str, list[str]] = {}
        self._excluded: set[str] = set()
        self._listeners: list[Listener] = []
        self._changed = asyncio.Event()
        self._problem = ""

    def is_unreachable(self, name: str) -> bool:
        """Return whether a peer is known to be unreachable."""
        return name in self._unreachable

    def usable(self, slices: Sequence[ObjView], *, keeps_last: bool = True) -> Sequence[ObjView]:
        """Return one Service's slices without the endpoints that should get no traffic."""
        return without_unreachable(slices, self._excluded, keeps_last=keeps_last)

    def on_change(self, listener: Listener) -> None:
        """Call `listener` whenever a peer becomes unreachable or reachable, with the slices that have its endpoints."""
        self._listeners.append(listener)

    async def run(self) -> None:
        """Probe until cancelled. With a single node, it only waits for a second one."""
        self._restore()
        stop = self._nodes.on_event(self._on_node, replay=True)
        for state in State:
            PEERS.labels(state).set_function(lambda state=state: self.statistics()[state])  # type: ignore[misc]
        probes = Probes()
        try:
            await self._slices.wait_settled()
            while True:
                await self._run_round(probes)
        finally:
            stop()
            probes.close()
            for name in list(self._detector.peers):
                self._remove(name)

    def statistics(self) -> Counter[State]:
        """Return the number of peers in each state."""
        return Counter(peer.state for peer in self._detector.peers.values())

    def _restore(self) -> None:
        """Apply the saved verdicts at once, because the proxy may sync before the Nodes are listed."""
        self._saved = read_verdicts(self._directory)
        self._is_saved = False
        for name, (state, address) in self._saved.items():
            if state is State.UNREACHABLE:
                self._nodeless.add(name)
                self._add(name, [address])

    async def _run_round(self, probes: Probes) -> None:
        self._changed.clear()
        self._update_nodeless()
        if len(self._nodes.keys) < 2 and not self._nodeless:
            probes.close()
            await self._save()
            await self._changed.wait()
            return
        try:
            probes.send(self._detector.plan(await self._needed_peers()))
            await asyncio.gather(self._clock.sleep(ROUND_SECONDS), self._save())
            changed = self._detector.observe(probes.collect())
        except OSError as error:
            self._warn("nodes_not_probed", error)
            await self._clock.sleep(ROUND_SECONDS)
            return
        for name in changed:
            self._log(name)
            self._publish(name)

    async def _needed_peers(self) -> set[str]:
        needed = set(self.pinned)
        if self._detector.takes_turns:
            try:
                needed |= self.topology.peers_with(await asyncio.to_thread(unanswered_addresses))
            except OSError as error:
                self._warn("unanswered_connections_not_read", error)
        return needed

    def _on_node(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        name = (new or old or {})["metadata"]["name"]
        if old is None or new is None:
            self._changed.set()
        if name == self._own_name:
            return
        if new is not None:
            self._nodeless.discard(name)
            self._add(name, probe_addresses(new))
        elif name in self._detector.peers:
            self._nodeless.add(name)

    def _update_nodeless(self) -> None:
        """Keep a deleted Node's verdict until its endpoints are deleted too. The manager may be failing over."""
        servers = self.topology.api_servers() if len(self._nodes.keys) > 1 else []
        for address in servers:
            if self._nodes.get("", address) is None:
                self._nodeless.add(address)
                self._add(address, [address])
        for name in list(self._nodeless):
            is_replaced = self.topology.peer_at(name) != name
            if is_replaced or not self.topology.slices_at(self._locations(name)):
                self._remove(name)

    def _add(self, name: str, addresses: Sequence[str]) -> None:
        known = self._detector.peers.get(name)
        if not addresses:
            self._remove(name)
        elif known is None or known.addresses != addresses:
            state, proven = self._saved.get(name, (State.UNKNOWN, ""))
            self._detector.add(name, Peer(addresses, proven, state) if proven in addresses else Peer(addresses))
            self._publish(name)

    def _remove(self, name: str) -> None:
        self._nodeless.discard(name)
        if name in self._detector.peers:
            self._detector.remove(name)
            self._publish(name)

    def _locations(self, name: str) -> list[str]:
        return [name, self._detector.peers[name].addresses[-1]]

    def _publish(self, name: str) -> None:
        """Apply a peer's new state."""
        self._is_saved = False
        peer = self._detector.peers.get(name)
        before = self._unreachable.pop(name, [])
        self._excluded.difference_update(before)
        if peer is not None and peer.state is State.UNREACHABLE:
            self._unreachable[name] = self._locations(name)
            self._excluded.update(self._unreachable[name])
        self._notify(set(before).symmetric_difference(self._unreachable.get(name, ())))

    def _notify(self, locations: Collection[str]) -> None:
        if locations:
            slices = self.topology.slices_at(locations)
            for listener in self._listeners:
                listener(slices)

    def _log(self, name: str) -> None:
        peer = self._detector.peers[name]
        if peer.state is State.UNREACHABLE:
            log.warning("node_unreachable", node=name, address=peer.proven, consequence=CONSEQUENCES[peer.state])
        elif peer.state is State.UNKNOWN:
            log.warning("node_ignores_probes", node=name, consequence=CONSEQUENCES[peer.state])
        elif self.is_unreachable(name):
            log.info("node_reachable", node=name, address=peer.proven)

    def _warn(self, event: str, error: OSError) -> None:
        """Log an error once, although it may recur in every round."""
        if self._problem != str(error):
            self._problem = str(error)
            log.warning(event, error=self._problem)

    def _verdicts(self) -> Verdicts:
        return {name: (peer.state, peer.proven) for name, peer in self._detector.peers.items()}

    async def _save(self) -> None:
        if not self._is_saved and self._nodes.has_synced:
            self._is_saved = True
            self._saved = {}
            await asyncio.to_thread(write_verdicts, self._directory, self._verdicts())
