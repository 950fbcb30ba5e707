"""Tests for the runtimes to which `compose run` attaches before the container starts."""


class AttachesBeforeStart:
    async def test_a_client_that_attaches_before_the_start_gets_every_byte(self, driver):
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            config = self.container("printf '\\377'; echo error >&2; busybox cat", stdin=True, stdin_once=True)
            container_id = await driver.create_container(sandbox_id, config)
            stream = await driver.attach_before_start(container_id, stdin=True)
            await driver.start_container(container_id)
            await stream.write(b"input")
            await stream.close_stdin()
            assert await self.read_all(stream) == {"stdout": b"\xffinput", "stderr": b"error\n"}
            await stream.close()

    async def test_an_early_client_gets_the_output_of_a_container_without_input(self, driver):
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            container_id = await driver.create_container(sandbox_id, self.container("echo first; exit 3"))
            stream = await driver.attach_before_start(container_id, stdin=False)
            await driver.start_container(container_id)
            assert (await self.read_all(stream))["stdout"] == b"first\n"
            assert await stream.wait() == 3
            await stream.close()
