"""Applies egress policies to the node's own DNS server, or reports that the driver cannot."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from windlass import Obj, ObjView
from windlass.apimachinery.meta import namespaced_name
from windlass.plugin.interfaces.policy import Place, PolicyDriver, PolicyKey, PolicyState, confined_pods
from windlass_hostagent.policies.confined_clients import ConfinedClients
from windlass_kinds.core.v1.services.node_dns import NAME, NAMESPACE
from windlass_kinds.rules.policy_dns import PORT, PORT_NAMES, DnsPeer

if TYPE_CHECKING:
    from windlass.client import Informer
    from windlass.client.recorder import EventRecorder

REASON = "DnsNotBlocked"
UNSUPPORTED = "no egress rule allows DNS, but this node's NetworkPolicy driver cannot block cluster DNS"


class DnsRules:
    """The enforcer's part for DNS. `addresses` are those of the node's server. The caller runs the informers."""

    def __init__(
        self,
        driver: PolicyDriver,
        addresses: Sequence[str],
        services: Informer,
        namespaces: Informer,
        recorder: EventRecorder,
        *,
        confined: ConfinedClients,
    ) -> None:
        self._confined = confined
        self._can_block = getattr(driver, "blocks_dns", False)
        self._addresses = addresses
        self._services = services
        self._namespaces = namespaces
        self._recorder = recorder
        self._reported: set[PolicyKey] = set()

    def on_change(self, callback: Callable[[], None]) -> None:
        """Call back when every policy must be planned again."""

        def on_event(_event_type: str, old: Obj | None, new: Obj | None) -> None:
            obj = new or old
            if obj and namespaced_name(obj) in ((NAMESPACE, NAME), ("", NAMESPACE)):
                callback()

        self._services.on_event(on_event)
        self._namespaces.on_event(on_event)

    async def wait_settled(self) -> None:
        """Wait for the caches, so that a restart of the agent does not open DNS for a moment."""
        await self._services.wait_settled()
        await self._namespaces.wait_settled()

    def _peer(self) -> DnsPeer:
        """Return the server as a peer. It also responds while its Service is missing."""
        service = self._services.get(NAMESPACE, NAME) or {"spec": {}}
        unlabelled = {"metadata": {"name": NAMESPACE, "labels": {"kubernetes.io/metadata.name": NAMESPACE}}}
        return DnsPeer(service, self._namespaces.get("", NAMESPACE) or unlabelled, self._addresses)

    def _places(self, protocols: Iterable[str]) -> frozenset[Place]:
        return frozenset(Place(address, protocol, PORT) for protocol in protocols for address in self._addresses)

    def add_to(self, state: PolicyState, policy: ObjView) -> PolicyState:
        """Return a policy's state with the server's ports, in `denied_dns` or in `node_places`."""
        if state.egress is None:
            return state
        dns = self._peer()
        allowed = self._places(protocol for protocol in PORT_NAMES if dns.is_allowed_by(policy, protocol))
        node_places = None if state.node_places is None else allowed
        return replace(state, denied_dns=self._places(PORT_NAMES) - allowed, node_places=node_places)

    def confine(self, states: Mapping[PolicyKey, PolicyState]) -> None:
        """Keep the server from forwarding the queries of confined pods."""
        self._confined.set_addresses(confined_pods(states.values()))

    def report(self, states: Mapping[PolicyKey, PolicyState], policies: Informer) -> None:
        """Record one Event for each policy with a pod that has DNS although none of its policies allows that."""
        if self._can_block:
            return
        dns = self._peer()
        allowed_pods: set[str] = set()
        denying = {}
        for key, state in states.items():
            policy = policies.get(*key)
            if policy is None or state.egress is None:
                continue
            if dns.is_allowed_by(policy):
                allowed_pods |= state.pods
            else:
                denying[key] = policy
        affected = {key for key in denying if not states[key].pods <= allowed_pods}
        for key in sorted(affected - self._reported):
            self._recorder.event(denying[key], "Warning", REASON, UNSUPPORTED)
        self._reported = affected
