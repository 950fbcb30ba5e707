"""The process runtime against the suite of all runtimes: isolated as root, plain without."""

import io
import tarfile

import pytest

from tests.support.cdi import CdiOnRuntime
from tests.support.compose_runtimes import ComposeFeatures, UnsetsVariables
from tests.support.disk_use import MeasuresDiskUse
from tests.support.early_attach import AttachesBeforeStart
from tests.support.slow_readers import SlowReaders
from tests.support.suites import OF_CONFINEMENT, without
from windlass.errors import RuntimeDriverError
from windlass.plugin.hostfs.cdi import CdiEdits, CdiHook
from windlass.plugin.interfaces.runtime import ContainerState
from windlass.testing.conformance.runtime import RuntimeConformance
from windlass.testing.dockerd import busybox_layer
from windlass_runtime.process.driver import build


@pytest.mark.root
@pytest.mark.busybox
class TestIsolated(
    AttachesBeforeStart,
    ComposeFeatures,
    UnsetsVariables,
    MeasuresDiskUse,
    SlowReaders,
    CdiOnRuntime,
    RuntimeConformance,
):
    follows_runc = True

    @pytest.fixture
    async def driver(self, tmp_path):
        rootfs = tmp_path / "images" / "busybox%3Alocal" / "rootfs"
        rootfs.mkdir(parents=True)
        with tarfile.open(fileobj=io.BytesIO(busybox_layer())) as tar:
            tar.extraction_filter = lambda member, _: member  # Debian 12 has no `filter` argument
            tar.extractall(rootfs)
        driver = build({"state_dir": str(tmp_path), "isolated": True})
        await driver.start()
        yield driver
        await driver.close()

    async def start_with_hook(self, driver, sandbox_id, stage, script, timeout_seconds=0, **options):
        hook = CdiHook(stage, "/bin/sh", ["sh", "-c", script], ["PATH=/usr/bin:/bin"], timeout_seconds)
        config = self.container(name=stage.lower(), cdi=CdiEdits(["a.b/c=0"], hooks=[hook]), **options)
        return await self.run(driver, sandbox_id, config)

    async def test_failures_of_hooks_are_reported(self, driver):
        async with self.pod_with(driver, "cdi") as sandbox_id:
            with pytest.raises(RuntimeDriverError, match=r"prestart hook /bin/sh .* did not finish within 1 s"):
                await self.start_with_hook(driver, sandbox_id, "prestart", "sleep 1000", timeout_seconds=1)
            for stage in ("startContainer", "poststart"):
                with pytest.raises(RuntimeDriverError, match=f"{stage} hook .* exit code 3: broken"):
                    await self.start_with_hook(driver, sandbox_id, stage, "echo broken; exit 3")
            container_id = await self.start_with_hook(driver, sandbox_id, "poststop", "echo broken; exit 3")
            await driver.stop_container(container_id, 0)
            status = await self.wait_state(driver, container_id, ContainerState.EXITED)
            assert status.message.endswith("exit code 3: broken")

    async def test_a_hook_from_the_image_has_only_the_containers_privileges(self, driver):
        script = "{ id -u; busybox grep CapEff /proc/self/status; } >/dev/shm/hook"
        async with self.pod_with(driver, "cdi") as sandbox_id:
            container_id = await self.start_with_hook(driver, sandbox_id, "startContainer", script, user="1000")
            assert await self.executed(driver, container_id, "cat /dev/shm/hook") == ["1000", "CapEff:", "0" * 16]

    @pytest.mark.parametrize(("feature", "first_host_id"), [("cdi", 0), ("user_namespaces", 0x5000_0000)])
    async def test_a_hook_can_mount_and_pivot_like_nvidias(self, driver, feature, first_host_id):
        """`update-ldcache` enters the root in namespaces of its own, and another hook covers a file in /proc."""
        inner = "mount -t proc proc proc; busybox pivot_root . tmp; echo cache >/etc/cache"
        script = f"set -e; unshare -mpnf sh -ec '{inner}'; mount --bind etc/cache proc/version"
        async with self.pod_with(driver, feature, first_host_id=first_host_id) as sandbox_id:
            container_id = await self.start_with_hook(driver, sandbox_id, "createContainer", script, tty=True)
            assert await self.executed(driver, container_id, "cat /proc/version") == ["cache"]


@without(*OF_CONFINEMENT)
class TestPlain(RuntimeConformance):
    image = "host"
    isolates = False

    @pytest.fixture
    async def driver(self, tmp_path):
        driver = build({"state_dir": str(tmp_path), "isolated": False})
        await driver.start()
        yield driver
        await driver.close()
