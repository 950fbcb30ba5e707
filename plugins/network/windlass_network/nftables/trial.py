"""The proxy's table with one rule of each sort that a Service can need, to try on a kernel. Pure."""

from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass_hostlib.nft_support import TRIAL_TABLE
from windlass_network.host_routes import HostRoutes
from windlass_network.nftables.ruleset import TABLE, pick_chain, render, skeleton
from windlass_network.nftables.state import TableState
from windlass_network.services.frontends import ANY_PROTOCOL, Endpoint, Frontend

NODE = NodeProxyConfig("trial", ["192.0.2.1"], ["198.51.100.0/24"], ["203.0.113.0/24"], ["198.51.100.1"])
BACKENDS = (Endpoint("198.51.100.2", 80), Endpoint("198.51.100.3", 80))
FRONTENDS = (
    Frontend(4, "203.0.113.1", "tcp", 80, BACKENDS, sources=("192.0.2.0/24",)),
    Frontend(4, "203.0.113.2", "tcp", 80, BACKENDS, affinity_seconds=60),
    Frontend(4, "203.0.113.3", ANY_PROTOCOL, 0, BACKENDS),
    Frontend(4, "", "udp", 30000, BACKENDS, masquerade=True),
)


def sample_table() -> list[str]:
    """Return the commands. The table has another name, so that nft need not read the one in use."""
    rendered = render(FRONTENDS)
    elements, _ = TableState(rendered.picks).change({("trial", "trial"): rendered})
    picks = [pick_chain(kind, count) for kind, count in sorted(rendered.picks)]
    return [line.replace(TABLE, TRIAL_TABLE) for line in (*skeleton(NODE, HostRoutes()), *picks, *elements)]
