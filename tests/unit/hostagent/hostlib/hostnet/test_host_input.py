"""The copy of firewalld's rules loses the trust that Windlass added, and nothing of the administrator's."""

import pytest

from windlass_hostlib.hostnet import host_input
from windlass_hostlib.hostnet.inbound.access import PublishedPort, denials
from windlass_hostlib.hostnet.inbound.iptables_rules import read_iptables
from windlass_hostlib.hostnet.traffic import ClusterTraffic

ZONES = """-P INPUT DROP
-N INPUT_ZONES
-N IN_trusted
-N IN_work
-A INPUT -j INPUT_ZONES
-A INPUT_ZONES {}
-A IN_trusted -j ACCEPT
-A IN_work -j ACCEPT
"""


@pytest.mark.parametrize(
    ("rule", "is_denied"),
    [
        ("-i wl0 -g IN_trusted", True),
        ("-s 10.244.1.0/24 -g IN_trusted", True),
        ("-s 10.244.0.0/16 -g IN_trusted", False),
        ("-i wl0 -g IN_work", False),
    ],
)
def test_only_the_clusters_own_trust_is_removed(monkeypatch, rule, is_denied):
    filters = [read_iptables(text, "iptables-nft", "filter", 4) for text in (ZONES.format(rule), "-P INPUT DROP\n")]
    monkeypatch.setattr(host_input, "read_filters", lambda: filters)
    zones = host_input.read_zones(ClusterTraffic("wl0", remote_pods=["10.244.1.0/24"]))
    assert bool(denials(zones, PublishedPort(4, "tcp", 5432, "192.0.2.1"), "10.244.1.2", "wl0")) == is_denied


def test_a_table_that_is_up_to_date_is_not_written_again(monkeypatch):
    """Each write would make the agent read the firewall again, and then write again."""
    written = []
    monkeypatch.setattr(host_input, "run_tool", lambda *_, stdin: written.append(stdin))
    monkeypatch.setattr(host_input, "_input_chain", lambda _bridge: "".join(written))
    for _ in range(2):
        host_input.sync_table(ClusterTraffic("wl0"), [])
    assert len(written) == 1
