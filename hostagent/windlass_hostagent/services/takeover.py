"""Moves a load balancer address to a standby node while its own node is unreachable, without the control plane.

The manager and the store's leader may have died with that node, so nothing here writes to the API or waits for it.
Three rules keep two nodes from having one address:

- The link is the arbiter. A node takes an address only while no other machine responds for it, and the standbys wait
  for different times.
- A node that is cut off releases its addresses, and takes none. It recognizes that by losing both the API servers and
  the other nodes of the address.
- A standby releases the address before the returning node takes it back.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from windlass import Clock
from windlass.logs import get_logger
from windlass.plugin.interfaces.proxy import AddressQuerying

if TYPE_CHECKING:
    from windlass_hostlib.reachability.monitor import ReachabilityMonitor

STANDBY_SECONDS = 2.0
"""How long the first standby waits, during which a node that is cut off notices that.

The second waits twice as long.
"""
OFFER_SECONDS = 5.0
"""How often a standby releases the address while its node is reachable.

If that node does not take it, the standby does.
"""
CONTEST_SECONDS = 10.0
"""How long a node waits for another machine to release its address. A router with proxy ARP never does."""
log = get_logger(__name__)


class Assignment(NamedTuple):
    """The node that announces an address, and those that take over from it, in order."""

    node: str
    standbys: tuple[str, ...] = ()


@dataclass(slots=True)
class _StandbyState:
    """A standby's state for one address, from the loss of its node until that node responds for it again."""

    unclaimed_since: float
    offer_at: float


class Takeover:
    """Decides which of the addresses that name this node it announces now.

    An address has a standby state only if it is another node's, and is contested only if it is this node's own.
    """

    def __init__(self, node_name: str, reachability: ReachabilityMonitor, link: AddressQuerying, clock: Clock) -> None:
        self._node_name = node_name
        self._reachability = reachability
        self._link = link
        self._clock = clock
        self._standby_states: dict[str, _StandbyState] = {}
        self._contested_since: dict[str, float] = {}

    @property
    def is_busy(self) -> bool:
        """Whether an address is changing hands, so that `choose` must be called every second."""
        return bool(self._standby_states or self._contested_since)

    def on_change(self, callback: Callable[[], None]) -> None:
        """Call `callback` when a node becomes unreachable or reachable."""
        self._reachability.on_change(lambda _slices: callback())

    async def choose(self, assigned: Mapping[str, Assignment], held: Collection[str]) -> list[str]:
        """Return the addresses to announce instead of those `held`. Raises NetworkDriverError."""
        members = {name for assignment in assigned.values() for name in (assignment.node, *assignment.standbys)}
        self._reachability.pinned = members.union(self._reachability.topology.api_servers()) if members else ()
        own = [
            ip
            for ip, assignment in assigned.items()
            if assignment.node == self._node_name and not self._is_cut_off(assignment)
        ]
        new = [ip for ip in own if ip not in held and assigned[ip].standbys]
        orphaned = [ip for ip, assignment in assigned.items() if self._is_needed_as_standby(ip, assignment)]
        claimed = await self._link.claimed_by_others([*new, *orphaned]) if new or orphaned else ()
        now = self._clock.monotonic()
        self._contested_since = {ip: self._contested_since.get(ip, now) for ip in new if ip in claimed}
        self._standby_states = {
            ip: self._standby_states.get(ip) or _StandbyState(now, now + OFFER_SECONDS) for ip in orphaned
        }
        waiting = [ip for ip, since in self._contested_since.items() if now - since < CONTEST_SECONDS]
        taken = []
        for address in orphaned:
            state = self._standby_states[address]
            self._update_standby(address, assigned[address].node, now, is_claimed=address in claimed)
            position = assigned[address].standbys.index(self._node_name)
            if now - state.unclaimed_since >= STANDBY_SECONDS * (1 + position):
                taken.append(address)
        for address in set(taken).difference(held):
            log.warning("address_taken_over", address=address, unreachable_node=assigned[address].node)
        return sorted({*own, *taken}.difference(waiting))

    def _is_cut_off(self, assignment: Assignment) -> bool:
        has_lost_standbys = bool(assignment.standbys) and not self._reaches_any(assignment.standbys)
        return has_lost_standbys and self._api_server_margin() < 0

    def _is_needed_as_standby(self, address: str, assignment: Assignment) -> bool:
        """Return whether this node is a standby that is needed, and is not the one that is cut off."""
        is_needed = address in self._standby_states or self._reachability.is_unreachable(assignment.node)
        if assignment.node == self._node_name or not is_needed:
            return False
        others = [name for name in assignment.standbys if name != self._node_name]
        return self._api_server_margin() > 0 and (not others or self._reaches_any(others))

    def _update_standby(self, address: str, owner: str, now: float, *, is_claimed: bool) -> None:
        """Restart the timers of an address, or forget it once its owner responds for it again."""
        state = self._standby_states[address]
        if self._reachability.is_unreachable(owner):
            state.offer_at = now + OFFER_SECONDS
        elif is_claimed:
            del self._standby_states[address]
        elif now >= state.offer_at:
            state.unclaimed_since = now
            state.offer_at = now + OFFER_SECONDS
        if is_claimed:
            state.unclaimed_since = now

    def _reaches_any(self, names: Collection[str]) -> bool:
        return not all(map(self._reachability.is_unreachable, names))

    def _api_server_margin(self) -> int:
        """Return the reachable API servers minus the unreachable ones.

        Only one side of a partition has a positive margin.
        """
        servers = self._reachability.topology.api_servers()
        return len(servers) - 2 * sum(map(self._reachability.is_unreachable, servers))
