"""The conformance suite for NetworkPolicy drivers. Subclass `PolicyConformance`.

Provide the fixtures `policies` (the driver, already set up) and `reach` (whether a connection between two addresses, on
a port and protocol, gets a reply within a timeout). ONE and TWO are pods on the node, and AWAY is a pod on another
node. All three must listen on TCP ports 8080 and 8081 and on UDP port 8082.
"""

from typing import Protocol

from windlass.plugin.interfaces.policy import Place, PolicyDriver, PolicyRule, PolicyState, PortRange

ONE = "10.201.7.2"
TWO = "10.201.7.3"
AWAY = "10.201.8.2"
KEY = ("default", "first")
OTHER = ("default", "second")
SOON = 0.25
"""The timeout for a response that must not arrive."""
LATE = 30.0
"""The timeout for a response that must arrive."""


class Reach(Protocol):
    """The function with which the suite probes connectivity."""

    async def __call__(self, source: str, target: str, port: int, protocol: str, seconds: float) -> bool:
        """Return whether `target` replies to `source`."""
        ...


def closed(*pods: str, ingress: bool = True, egress: bool = False) -> PolicyState:
    """Return a policy that denies all traffic."""
    return PolicyState(frozenset(pods), () if ingress else None, () if egress else None)


def taking(*rules: PolicyRule, pods: tuple[str, ...] = (ONE,)) -> PolicyState:
    """Return a policy with these ingress rules."""
    return PolicyState(frozenset(pods), rules)


class PolicyConformance:
    """The tests that every policy driver must pass."""

    async def _assert_allowed(
        self, reach: Reach, source: str, target: str, port: int = 8080, protocol: str = "TCP"
    ) -> None:
        assert await reach(source, target, port, protocol, LATE), f"{source} must reach {target}:{port}"

    async def _assert_blocked(
        self, reach: Reach, source: str, target: str, port: int = 8080, protocol: str = "TCP"
    ) -> None:
        assert not await reach(source, target, port, protocol, SOON), f"{source} must not reach {target}:{port}"

    async def test_pods_are_open_until_a_policy_closes_them(self, policies: PolicyDriver, reach: Reach) -> None:
        """A policy isolates only the selected pod, in the named direction.

        Responses to its own requests still arrive.
        """
        await policies.sync({})
        await self._assert_allowed(reach, TWO, ONE)
        await policies.apply({KEY: closed(ONE)})
        for source in (TWO, AWAY):
            await self._assert_blocked(reach, source, ONE)
            await self._assert_allowed(reach, ONE, source)
            await self._assert_allowed(reach, source, TWO)
        await policies.check()
        await policies.apply({KEY: None})
        await self._assert_allowed(reach, TWO, ONE)

    async def test_egress_is_closed_apart(self, policies: PolicyDriver, reach: Reach) -> None:
        """A pod whose egress is isolated can still respond, and rules allow specific destinations."""
        await policies.sync({KEY: closed(ONE, ingress=False, egress=True)})
        await self._assert_blocked(reach, ONE, TWO)
        await self._assert_blocked(reach, ONE, AWAY)
        await self._assert_allowed(reach, TWO, ONE)
        rule = PolicyRule(peers=frozenset({AWAY}), ports=(PortRange("TCP", 8081, 8081),))
        await policies.apply({KEY: PolicyState(frozenset({ONE}), None, (rule,))})
        await self._assert_allowed(reach, ONE, AWAY, 8081)
        await self._assert_blocked(reach, ONE, AWAY)

    async def test_both_ends_have_to_agree(self, policies: PolicyDriver, reach: Reach) -> None:
        """The receiver's policy can reject traffic that the sender's policy allows."""
        allow_egress = PolicyState(frozenset({TWO}), None, (PolicyRule(),))
        await policies.sync({KEY: closed(ONE), OTHER: allow_egress})
        await self._assert_blocked(reach, TWO, ONE)
        await policies.apply({KEY: taking(PolicyRule(peers=frozenset({TWO})))})
        await self._assert_allowed(reach, TWO, ONE)

    async def test_peers_change_in_place(self, policies: PolicyDriver, reach: Reach) -> None:
        """Pods can join and leave a selection."""
        await policies.sync({KEY: taking(PolicyRule(peers=frozenset()))})
        await self._assert_blocked(reach, TWO, ONE)
        await policies.apply({KEY: taking(PolicyRule(peers=frozenset({TWO})))})
        await self._assert_allowed(reach, TWO, ONE)
        await self._assert_blocked(reach, AWAY, ONE)
        await policies.apply({KEY: taking(PolicyRule(peers=frozenset({AWAY})))})
        await self._assert_allowed(reach, AWAY, ONE)
        await self._assert_blocked(reach, TWO, ONE)

    async def test_blocks(self, policies: PolicyDriver, reach: Reach) -> None:
        """IP blocks select the peers. An empty list selects none."""
        await policies.sync({KEY: taking(PolicyRule(blocks=("10.201.8.0/24",)))})
        await self._assert_allowed(reach, AWAY, ONE)
        await self._assert_blocked(reach, TWO, ONE)
        await policies.apply({KEY: taking(PolicyRule(blocks=()))})
        await self._assert_blocked(reach, AWAY, ONE)

    async def test_ports_ranges_and_names(self, policies: PolicyDriver, reach: Reach) -> None:
        """Rules match by protocol and port range. A named port is resolved for each destination pod."""
        await policies.sync({KEY: taking(PolicyRule(ports=(PortRange("TCP", 8081, 8090), PortRange("SCTP"))))})
        await self._assert_allowed(reach, TWO, ONE, 8081)
        await self._assert_blocked(reach, TWO, ONE, 8080)
        await self._assert_blocked(reach, TWO, ONE, 8082, "UDP")
        await policies.apply({KEY: taking(PolicyRule(ports=(PortRange("UDP"),)))})
        await self._assert_allowed(reach, TWO, ONE, 8082, "UDP")
        places = frozenset({Place(ONE, "TCP", 8080), Place(TWO, "TCP", 8081)})
        await policies.apply({KEY: taking(PolicyRule(ports=(), places=places), pods=(ONE, TWO))})
        await self._assert_allowed(reach, AWAY, ONE, 8080)
        await self._assert_blocked(reach, AWAY, ONE, 8081)
        await self._assert_allowed(reach, AWAY, TWO, 8081)

    async def test_policies_add_up(self, policies: PolicyDriver, reach: Reach) -> None:
        """Traffic that any policy allows is allowed."""
        first, second = (taking(PolicyRule(peers=frozenset({peer}))) for peer in (TWO, AWAY))
        await policies.sync({KEY: first, OTHER: second})
        await self._assert_allowed(reach, TWO, ONE)
        await self._assert_allowed(reach, AWAY, ONE)
        await policies.apply({OTHER: None})
        await self._assert_blocked(reach, AWAY, ONE)
        await policies.check()

    async def test_teardown_opens_everything_and_may_be_repeated(self, policies: PolicyDriver, reach: Reach) -> None:
        """`teardown` removes all isolation, is idempotent and needs no `setup`."""
        await policies.sync({KEY: closed(ONE)})
        await policies.teardown()
        await policies.teardown()
        await self._assert_allowed(reach, TWO, ONE)
