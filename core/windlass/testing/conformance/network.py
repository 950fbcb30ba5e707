"""The conformance suite for network drivers. Subclass `NetworkConformance`. Requires root.

Provide the fixture `driver`, set up with `await self.set_up(driver, config)`. Run it inside
`windlass.testing.netns.private_network()`, where it may change links and routes. The fixture `netns` creates a pod's
network namespace and returns its path.
"""

import asyncio
from collections.abc import Callable, Iterator
from dataclasses import replace

import pytest

from windlass.errors import NetworkDriverError
from windlass.plugin.interfaces.network import (
    NetworkDriver,
    NetworkPod,
    NodeAddressing,
    NodeNetworkConfig,
    NodePeer,
    PeerRouting,
    PodAttaching,
    PortMapping,
)
from windlass.testing.netns import NetworkNamespaces, is_private_network
from windlass.testing.network_state import network_state

MakeNamespace = Callable[[], str]


class NetworkConformance:
    """The tests that every network driver must pass."""

    _before_setup: set[str] | None = None
    _node_netns = ""

    async def set_up(self, driver: NetworkDriver, config: NodeNetworkConfig, netns_path: str = "") -> None:
        """Record the node's network, then call the driver's `setup`. The suite checks that `teardown` restores it.

        `netns_path` is the node's namespace, if that is not the calling thread's. If the fixture calls `setup` itself,
        the suite cannot distinguish the driver's work from the fixture's, and misses some of what `setup` leaves
        behind.
        """
        self._node_netns = netns_path
        self._before_setup = network_state(netns_path)
        await driver.setup(config)

    def _node_state(self) -> set[str]:
        if not (self._node_netns or is_private_network()):
            pytest.skip("other programs may change this network namespace: use private_network()")
        return network_state(self._node_netns)

    @pytest.fixture
    def netns(self) -> Iterator[MakeNamespace]:
        """Create network namespaces that are removed after the test."""
        namespaces = NetworkNamespaces()
        yield namespaces
        namespaces.close()

    async def test_status_is_fine_after_setup(self, driver: NetworkDriver) -> None:
        """`status` raises nothing on a node that is set up."""
        await driver.status()

    async def test_add_gives_an_address_and_repeats_it(self, driver: NetworkDriver, netns: MakeNamespace) -> None:
        """`add` is idempotent."""
        path = netns()
        first = await driver.add("sandbox-a", path)
        assert first.ips
        assert await driver.add("sandbox-a", path) == first
        assert await driver.check("sandbox-a", path) == first
        await driver.delete("sandbox-a", path)

    async def test_add_for_pod_has_the_contract_of_add(self, driver: NetworkDriver, netns: MakeNamespace) -> None:
        """`add_for_pod` is idempotent, even if the pod's annotations have changed."""
        if not isinstance(driver, PodAttaching):
            pytest.skip("the driver does not receive pods")
        path = netns()
        pod = NetworkPod("web", "shop", "uid-1", {"example.com/note": "a;b=c"}, [PortMapping(8080, 80)])
        first = await driver.add_for_pod("sandbox-w", path, pod)
        assert first.ips
        assert await driver.add_for_pod("sandbox-w", path, replace(pod, annotations={})) == first
        await driver.delete("sandbox-w", path)
        with pytest.raises(NetworkDriverError):
            await driver.check("sandbox-w", path)

    async def test_sandboxes_added_at_once_never_share_an_address(
        self, driver: NetworkDriver, netns: MakeNamespace
    ) -> None:
        """Concurrent calls of `add` return distinct addresses."""
        paths = [netns() for _ in range(8)]
        attachments = await asyncio.gather(*(driver.add(f"sandbox-{i}", path) for i, path in enumerate(paths)))
        assert len({m.ips for m in attachments}) == len(paths)
        for i, path in enumerate(paths):
            await driver.delete(f"sandbox-{i}", path)

    async def test_delete_is_fine_with_nothing_there(self, driver: NetworkDriver) -> None:
        """`delete` needs neither the attachment nor the namespace."""
        await driver.delete("never-added", "")
        await driver.delete("never-added", "/proc/1/ns/nothing")

    async def test_check_notices_what_is_absent(self, driver: NetworkDriver, netns: MakeNamespace) -> None:
        """`check` raises for a sandbox that is not attached."""
        path = netns()
        with pytest.raises(NetworkDriverError):
            await driver.check("sandbox-x", path)
        await driver.add("sandbox-x", path)
        await driver.delete("sandbox-x", path)
        with pytest.raises(NetworkDriverError):
            await driver.check("sandbox-x", path)

    async def test_gc_keeps_the_valid_and_removes_the_rest(self, driver: NetworkDriver, netns: MakeNamespace) -> None:
        """`gc` releases the addresses that no valid sandbox uses."""
        kept = netns()
        lost = netns()
        attachment = await driver.add("kept", kept)
        await driver.add("lost", lost)
        await driver.gc(["kept"])
        assert await driver.check("kept", kept) == attachment
        with pytest.raises(NetworkDriverError):
            await driver.check("lost", lost)
        await driver.delete("kept", kept)
        await driver.gc([])

    async def test_peers_come_and_go(self, driver: NetworkDriver, netns: MakeNamespace) -> None:
        """`set_peers` accepts any list of peers, is idempotent, and does not affect local pods."""
        if not isinstance(driver, PeerRouting):
            pytest.skip("the driver does not support peers")
        path = netns()
        attachment = await driver.add("sandbox-p", path)
        first_peer = NodePeer("peer-1", ("192.0.2.101",), ("10.251.1.0/24",))
        two = NodePeer("peer-2", ("192.0.2.102",), ("10.251.2.0/24",))
        for peers in ([first_peer], [first_peer, two], [first_peer, two], [two], []):
            await driver.set_peers(peers)
        unroutable = NodePeer("peer-3", ("127.0.0.1",), ("10.251.3.0/24",))
        await driver.set_peers([unroutable, NodePeer("peer-4", ("192.0.2.104",), attachment.ips)])
        assert await driver.check("sandbox-p", path) == attachment
        await driver.delete("sandbox-p", path)

    async def test_delete_and_gc_leave_nothing(self, driver: NetworkDriver, netns: MakeNamespace) -> None:
        """A detached sandbox leaves no link, address, route or rule on the node, even while its namespace exists."""
        await driver.add("resident", netns())  # the first pod may create what all pods share
        before = self._node_state()
        path = netns()
        await driver.add("deleted", path)
        await driver.delete("deleted", path)
        _assert_nothing_left("delete", self._node_state() - before)
        await driver.add("collected", netns())
        await driver.gc(["resident"])
        _assert_nothing_left("gc", self._node_state() - before)

    async def test_teardown_leaves_nothing(self, driver: NetworkDriver, netns: MakeNamespace) -> None:
        """`teardown` removes every link, address, route and rule of the driver, and nothing else."""
        after_setup = self._node_state()
        before = self._before_setup or after_setup - _own_loopback_addresses(driver)
        await driver.add("sandbox-l", netns())
        if isinstance(driver, PeerRouting):
            await driver.set_peers([NodePeer("peer-1", ("192.0.2.101",), ("10.251.1.0/24",))])
        await driver.teardown()
        after = self._node_state()
        _assert_nothing_left("teardown", after - before)
        removed = sorted((self._before_setup or set()) - after)
        assert not removed, f"the driver removed what it had not created: {'; '.join(removed)}"

    async def test_teardown_may_be_repeated(self, driver: NetworkDriver, netns: MakeNamespace) -> None:
        """After `teardown` nothing can be added until the next `setup`."""
        await driver.add("sandbox-t", netns())
        await driver.teardown()
        await driver.teardown()
        with pytest.raises(NetworkDriverError):
            await driver.status()


def _own_loopback_addresses(driver: NetworkDriver) -> set[str]:
    """Return the entries of `network_state` for node addresses on `lo`, which only the driver can have put there."""
    addresses = driver.node_addresses() if isinstance(driver, NodeAddressing) else ()
    return {f"address {address}/{length} on lo" for address in set(addresses) - {"::1"} for length in (32, 128)}


def _assert_nothing_left(method: str, left: set[str]) -> None:
    assert not left, f"`{method}` left behind: {'; '.join(sorted(left))}"
