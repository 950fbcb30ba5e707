"""The hosts of many Ingresses are allocated off the manager's event loop."""

from unittest.mock import Mock

import pytest

from tests.support.dns_zones import DOMAIN, ingress, zone
from tests.support.loop_work import places_of_calls
from windlass_dns import controller


@pytest.mark.parametrize(("count", "place"), [(3, "loop"), (controller.MANY_OBJECTS + 1, "thread")])
async def test_many_hosts_are_allocated_in_a_thread(monkeypatch, count, place):
    places = places_of_calls(monkeypatch, controller, "allocate")
    ingresses = [ingress(f"site-{number}", f"site-{number}.{DOMAIN}") for number in range(count)]
    running = Mock(
        _ingresses=Mock(lacks_objects=False, list=lambda: ingresses),
        _services=Mock(lacks_objects=False, by_index=lambda *_: []),
    )
    allocation = await controller.DnsController._allocate(running, zone(), [zone()])
    assert len(allocation.granted) == count
    assert places == [place]
