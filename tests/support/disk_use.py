"""Tests for the runtimes that measure a container's disk use."""

from windlass.plugin.interfaces.runtime import ContainerState

MIB = 1 << 20


class MeasuresDiskUse:
    async def test_the_layer_and_log_of_an_exited_container_are_measured(self, driver):
        script = "busybox head -c 3145728 /dev/zero >/big; echo done"
        async with self.pod_with(driver, "pod_limits") as sandbox_id:
            container_id = await self.run(driver, sandbox_id, self.container(script))
            await self.wait_state(driver, container_id, ContainerState.EXITED)
            layer, log = await driver.container_disk_use(container_id)
            assert layer.bytes // MIB == 3
            assert 0 < log.bytes < MIB
            await driver.remove_container(container_id)
            assert not await driver.container_disk_use(container_id)
