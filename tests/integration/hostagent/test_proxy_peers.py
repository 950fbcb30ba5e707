"""The Service proxy learns the other nodes, which reach published ports whatever the host's firewall allows."""

from tests.support.containment.agent_network_rows import REAL_NODE, Driver
from tests.support.running_agent import running_agent
from windlass.apis.resources import NODES
from windlass.plugin.interfaces.network import NodePeer


class Proxy(Driver):
    peers = None

    async def set_peers(self, peers):
        self.peers = peers


async def test_a_proxy_gets_the_other_nodes(tmp_path):
    other = {
        "metadata": {"name": "n2", "annotations": {"windlass.dev/ipv6-addresses": "2001:db8::7"}},
        "spec": {"podCIDRs": ["10.244.2.0/24"]},
        "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.7"}]},
    }
    proxy = Proxy()
    async with running_agent(tmp_path) as node:
        await node.client.create(NODES, other)
        node.start(network=Driver(), runtime_name=REAL_NODE, proxy=proxy, probe_nodes=False)
        await node.until(lambda: proxy.peers is not None)
    assert proxy.peers == [NodePeer("n2", ("192.0.2.7", "2001:db8::7"), ("10.244.2.0/24",))]
