"""Runs the runtime conformance suite. chroot and overlayfs require root."""

import asyncio
import shutil

import pytest
from windlass_chroot_runtime.driver import ChrootDriver

from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.interfaces.runtime import ContainerState
from windlass.testing.conformance.runtime import RuntimeConformance

BUSYBOX = shutil.which("busybox")
COMMANDS = ("sh", "sleep", "echo", "cat", "true", "kill", "busybox", "id")


@pytest.mark.skipif(
    not can(Ability.CHROOT | Ability.CONTAINERS) or not BUSYBOX,
    reason="needs a node's privileges and a static busybox",
)
class TestChroot(RuntimeConformance):
    isolates = False
    has_terminals = False
    attaches = False

    @pytest.fixture
    def image_directory(self, tmp_path):
        root = tmp_path / "busybox"
        for name in ("bin", "tmp", "proc", "dev"):
            (root / name).mkdir(parents=True)
        shutil.copy(BUSYBOX, root / "bin/busybox")
        for name in COMMANDS:
            if not (root / "bin" / name).exists():
                (root / "bin" / name).symlink_to("busybox")
        return root

    @pytest.fixture
    async def driver(self, tmp_path, image_directory):
        driver = ChrootDriver(str(tmp_path / "state"), {self.image: str(image_directory)})
        await driver.start()
        yield driver
        await driver.close()

    async def test_idle_streams_hold_no_threads(self):
        pytest.skip("without os.pidfd_open, asyncio has a thread for each child process")

    async def test_a_new_agent_adopts_a_container_and_reports_its_exit(self, driver, tmp_path):
        sandbox_id = await driver.run_pod_sandbox(self.sandbox())
        container_id = await self.run(driver, sandbox_id, self.container())
        successor = ChrootDriver(str(tmp_path / "state"), {})
        try:
            await successor.start()
            assert (await successor.container_status(container_id)).state is ContainerState.RUNNING
            events = successor.events()
            await anext_after(events, lambda: successor.stop_container(container_id, 0))
        finally:
            await driver.remove_pod_sandbox(sandbox_id)


async def anext_after(events, act):
    """Call `act`, and check that the next event is `stopped`."""
    waiting = asyncio.ensure_future(anext(events))
    await asyncio.sleep(0)
    await act()
    found = await asyncio.wait_for(waiting, 30)
    assert found.type == "stopped"
    await events.aclose()
