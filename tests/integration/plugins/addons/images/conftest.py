import itertools

import pytest
import pytest_asyncio

from tests.support.pushed import control_plane
from windlass import NodeContext
from windlass.apis.resources import NAMESPACES, SERVICEACCOUNTS
from windlass_images.node.provider import PushedImages

NUMBERS = itertools.count()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def plane(tmp_path_factory):
    limits = {"max_image_bytes": 4 << 20, "max_namespace_bytes": 6 << 20}
    async with control_plane(tmp_path_factory.mktemp("cluster"), "one", **limits) as running:
        yield running


@pytest.fixture
def admin(plane):
    return plane.client()


@pytest_asyncio.fixture(loop_scope="module")
async def namespace(admin):
    name = f"shop-{next(NUMBERS)}"
    await admin.create(NAMESPACES, {"metadata": {"name": name}})
    await admin.create(SERVICEACCOUNTS, {"metadata": {"name": "default"}}, name)
    return name


@pytest.fixture
def provider(tmp_path):
    return PushedImages(NodeContext(state_dir=tmp_path / "provider"))
