import pytest

from tests.support.csi_node import csi_node


@pytest.fixture
async def node(tmp_path):
    """A node on which the test driver has registered."""
    async with csi_node(tmp_path) as started:
        yield started


@pytest.fixture
async def new_node(tmp_path):
    """A node on which neither the plugin nor the test driver has started."""
    async with csi_node(tmp_path, started=False) as new:
        yield new
