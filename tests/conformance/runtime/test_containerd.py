"""The CRI driver against the suite of all runtimes, on a containerd of its own."""

import pytest

from tests.support.cdi import CdiOnRuntime
from tests.support.compose_runtimes import ComposeFeatures
from tests.support.containerd import running_containerd, started_driver
from tests.support.slow_readers import SlowReaders
from tests.support.suites import OF_KEPT_LAYERS, without
from windlass.testing.conformance.runtime import RuntimeConformance

pytestmark = [pytest.mark.long, pytest.mark.containerd, pytest.mark.busybox]


@pytest.fixture(scope="module")
def containerd():
    with running_containerd() as daemon:
        yield daemon


@without(*OF_KEPT_LAYERS)
class TestContainerd(ComposeFeatures, SlowReaders, CdiOnRuntime, RuntimeConformance):
    unread_input_bytes = 0  # containerd waits for ever to write them
    follows_runc = True
    missing_image = "localhost:1/no/such:image"

    @pytest.fixture
    async def driver(self, containerd):
        async with started_driver(containerd) as driver:
            yield driver

    async def test_stdout_outlasts_stderr_while_stdin_is_attached(self, driver):
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            config = self.container("read line; exec 2>&-; sleep 0.5; echo got $line; exit 5", stdin=True)
            container_id = await self.run(driver, sandbox_id, config)
            stream = await driver.attach(container_id, stdin=True)
            try:
                await stream.write(b"one\n")
                assert (await self.read_all(stream))["stdout"] == b"got one\n"
                assert await stream.wait() == 5
            finally:
                await stream.close()
