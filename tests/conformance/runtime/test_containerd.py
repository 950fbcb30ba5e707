"""The CRI driver against the suite of all runtimes, on a containerd of its own."""

import pytest

from tests.support.cdi import CdiOnRuntime
from tests.support.compose_runtimes import ComposeFeatures
from tests.support.containerd import running_containerd, started_driver
from tests.support.slow_readers import SlowReaders
from windlass.testing.conformance.runtime import RuntimeConformance

pytestmark = [pytest.mark.long, pytest.mark.containerd, pytest.mark.busybox]


@pytest.fixture(scope="module")
def containerd():
    with running_containerd() as daemon:
        yield daemon


class TestContainerd(ComposeFeatures, SlowReaders, CdiOnRuntime, RuntimeConformance):
    unread_input_bytes = 0  # containerd waits for ever to write them
    follows_runc = True
    missing_image = "localhost:1/no/such:image"

    @pytest.fixture
    async def driver(self, containerd):
        async with started_driver(containerd) as driver:
            yield driver
