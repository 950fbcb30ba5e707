"""Finding a name's zone, and writing its status."""

from unittest.mock import AsyncMock

from tests.support.dns_zones import DOMAIN, zone
from windlass_dns.zones import change_status, zone_containing


def test_a_name_is_in_no_zone_that_only_ends_alike():
    assert zone_containing(f"www.my{DOMAIN}", [zone()]) is None


def test_a_deleted_zone_takes_no_challenge():
    deleted = zone()
    deleted["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert zone_containing(DOMAIN, [deleted]) is None


async def test_an_empty_field_causes_no_write():
    """Each write starts another sync."""
    client = AsyncMock()
    client.get.return_value = zone() | {"status": {"owner": "one"}}
    await change_status(client, DOMAIN, lambda status: status.update(hosts=[], error=""))
    client.update.assert_not_called()
