"""A fake policy driver. It blocks nothing, but reports whether a connection would be allowed."""

import ipaddress
from collections.abc import Iterable, Mapping, Sequence

from windlass.plugin.interfaces.policy import PolicyKey, PolicyRule, PolicyState
from windlass.testing.rules import FakeRules


class FakePolicies(FakeRules):
    """An in-memory `PolicyDriver` for tests."""

    def __init__(self) -> None:
        super().__init__()
        self.policies: dict[PolicyKey, PolicyState] = {}

    async def setup(self) -> None:
        """Do nothing."""

    async def sync(self, policies: Mapping[PolicyKey, PolicyState]) -> None:
        """Replace all policies."""
        self._call("sync", len(policies))
        self.policies = dict(policies)
        self.intact = True

    async def apply(self, changes: Mapping[PolicyKey, PolicyState | None]) -> None:
        """Apply changes."""
        self._call("apply", len(changes))
        merged = {**self.policies, **changes}
        self.policies = {key: state for key, state in merged.items() if state is not None}

    async def teardown(self) -> None:
        """Remove all state."""
        self.policies = {}

    def allows(self, source: str, target: str, port: int, protocol: str = "TCP") -> bool:
        """Return whether a pod at `source` may open a connection to `target`."""
        ends = (source, target)
        out = [state.egress for state in self.policies.values() if source in state.pods and state.egress is not None]
        into = [state.ingress for state in self.policies.values() if target in state.pods and state.ingress is not None]
        place = target, protocol, port
        return source == target or (_is_allowed(out, ends[1], place) and _is_allowed(into, ends[0], place))


def _is_allowed(isolating: Sequence[Iterable[PolicyRule]], other: str, place: tuple[str, str, int]) -> bool:
    return not isolating or any(_matches(rule, other, place) for rules in isolating for rule in rules)


def _matches(rule: PolicyRule, other: str, place: tuple[str, str, int]) -> bool:
    address = ipaddress.ip_address(other)
    any_peer = rule.peers is None and rule.blocks is None
    peer_matches = other in (rule.peers or ()) or any(
        address in ipaddress.ip_network(block) for block in rule.blocks or ()
    )
    any_port = rule.ports is None and rule.places is None
    _, protocol, port = place
    port_matches = place in (rule.places or ()) or any(
        ports.protocol == protocol and ports.first <= port <= ports.last for ports in rule.ports or ()
    )
    return (any_peer or peer_matches) and (any_port or port_matches)
