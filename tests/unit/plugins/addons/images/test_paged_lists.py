"""What the registry reads of all namespaces comes in pages, because each response is parsed in one step."""

from unittest.mock import AsyncMock, Mock

from windlass.client.client import PAGE_SIZE
from windlass_images.server.maintenance import Maintenance
from windlass_images.workloads import list_releases

FIRST = {"metadata": {"namespace": "shop", "name": "first"}}
LAST = {"metadata": {"namespace": "shop", "name": "last"}}


def client_with_two_pages():
    pages = [{"metadata": {"continue": "more"}, "items": [FIRST]}, {"metadata": {}, "items": [LAST]}]
    return Mock(list=AsyncMock(side_effect=pages))


async def test_releases_are_read_from_all_pages():
    client = client_with_two_pages()
    assert await list_releases(client) == [FIRST, LAST]
    assert client.list.call_args.kwargs == {"limit": PAGE_SIZE, "continue_": "more"}


async def test_maintenance_sees_the_images_of_all_pages(tmp_path):
    maintenance = Maintenance(Mock(client=client_with_two_pages()), tmp_path)
    assert await maintenance._records_by_namespace() == {"shop": [FIRST, LAST]}
