"""An upgrade names the load balancers that have an address of a family for which no source range is given."""

from types import SimpleNamespace

import pytest

from windlass_cluster.rollouts.upgrade.defaults import conflicts, source_ranges
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey

BOTH = [{"ip": "203.0.113.6"}, {"ip": "2001:db8::6"}]


def found(ranges, ingress, *, joined=False):
    service = {
        "metadata": {"namespace": "shop", "name": "web"},
        "spec": {"loadBalancerSourceRanges": ranges},
        "status": {"loadBalancer": {"ingress": ingress}},
    }
    api = SimpleNamespace(get=lambda _path: {"items": [service]})
    return list(source_ranges.find(Survey(SimpleNamespace(joined=joined), None, api)))


def test_the_family_without_a_range_is_named():
    (message,) = found(["192.0.2.0/24"], BOTH)
    assert message.startswith("service shop/web: its IPv6 address would be closed")
    assert "::/0" in message
    assert source_ranges.find in conflicts.CHECKS


def test_a_worker_leaves_the_check_to_the_control_plane():
    assert found(["192.0.2.0/24"], BOTH, joined=True) == []


@pytest.mark.parametrize(
    ("ranges", "ingress"),
    [
        ([], BOTH),
        (["192.0.2.0/24", "::/0"], BOTH),
        (["192.0.2.0/24"], BOTH[:1]),
        (["192.0.2.0/24"], [{"hostname": "web.example"}, {**BOTH[1], "ipMode": "Proxy"}]),
    ],
)
def test_other_load_balancers_are_not_named(ranges, ingress):
    assert found(ranges, ingress) == []
