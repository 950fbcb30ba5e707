"""Drivers that enforce NetworkPolicies for the pods of one node.

Selectors are already resolved: a driver receives only addresses and ports. `pods` are this node's pods, and other
traffic must not be affected. A pod is open in a direction unless a policy isolates it. If several do, it allows the
union of their rules. A driver never blocks:

- established connections and their replies;
- traffic from a pod's own node (probes, logs), or from a pod to itself;
- traffic to a pod's own node, except as `denied_dns` and `node_places` demand;
- the hosts' own traffic.

The agent calls `setup` once, then `sync` with every policy that selects a pod on the node. After that it calls `apply`
with the changes, and `check` periodically. The rules stay in force while the agent is not running.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Protocol, TypeAlias

PolicyKey: TypeAlias = tuple[str, str]
"""Namespace and name."""
LAST_PORT = 65_535


class PortRange(NamedTuple):
    """A range of ports. `protocol` is TCP, UDP or SCTP."""

    protocol: str
    first: int = 0
    last: int = LAST_PORT


class Place(NamedTuple):
    """A port at one address: a named port, resolved for one pod."""

    address: str
    protocol: str
    port: int


@dataclass(frozen=True, slots=True)
class PolicyRule:
    """Allows traffic with some peers, on some destination ports.

    `peers` (pod addresses) and `blocks` (non-overlapping ranges) select the other side; if both are None, every peer
    matches. `ports` and `places` select the destination; if both are None, all ports and protocols match. An empty one
    matches nothing.
    """

    peers: frozenset[str] | None = None
    blocks: tuple[str, ...] | None = None
    ports: tuple[PortRange, ...] | None = None
    places: frozenset[Place] | None = None


@dataclass(frozen=True, slots=True)
class PolicyState:
    """One policy on this node. For each direction, None means no isolation, and no rules deny all traffic.

    `denied_dns` are the ports of the node's DNS server that this policy does not allow. A pod cannot reach one that all
    its egress policies deny. A driver that enforces this sets `blocks_dns = True`; otherwise the policy gets an Event.

    `node_places` are the only ports of the node that this policy allows, or None for all. See `confined_pods`.
    """

    pods: frozenset[str]
    ingress: Sequence[PolicyRule] | None = None
    egress: Sequence[PolicyRule] | None = None
    denied_dns: frozenset[Place] = frozenset()
    node_places: frozenset[Place] | None = None


def confined_pods(states: Iterable[PolicyState]) -> dict[str, frozenset[Place]]:
    """Return the pods whose egress policies all have `node_places`, each with the places that any of them allows."""
    allowed: dict[str, frozenset[Place]] = {}
    unconfined: set[str] = set()
    for state in states:
        if state.egress is None:
            continue
        if state.node_places is None:
            unconfined |= state.pods
            continue
        for pod in state.pods:
            allowed[pod] = allowed.get(pod, frozenset()) | state.node_places
    return {pod: places for pod, places in allowed.items() if pod not in unconfined}


class PolicyDriver(Protocol):
    """Enforces policies on one node.

    Every method is idempotent and crash-safe, and raises NetworkDriverError on failure.
    """

    async def setup(self) -> None:
        """Prepare the node. If policies cannot be enforced here, raise an error that says how to fix it."""
        ...

    async def sync(self, policies: Mapping[PolicyKey, PolicyState]) -> None:
        """Replace all policies atomically."""
        ...

    async def apply(self, changes: Mapping[PolicyKey, PolicyState | None]) -> None:
        """Update these policies atomically; None deletes one.

        Called after `sync`. The cost is proportional to the change.
        """
        ...

    async def check(self) -> None:
        """Raise NetworkDriverError if the applied rules are missing. The agent then calls `sync`."""
        ...

    async def teardown(self) -> None:
        """Remove everything that the driver created on this node. Succeeds if there is nothing, and without `setup`."""
        ...
