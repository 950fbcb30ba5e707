"""Tests for the built-in runtimes, with a reader that pauses while the process exits."""

import asyncio

from tests.support.waiting import eventually

SIZE = 6_000_000
UNREAD = 1_000_000


class SlowReaders:
    unread_input_bytes = 1_000_000

    async def test_a_reader_that_pauses_at_the_exit_gets_all_output(self, driver):
        async with asyncio.timeout(120), self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            container_id = await self.run(driver, sandbox_id, self.container())
            script = f"busybox head -c {SIZE} /dev/zero; : > /tmp/written"
            stream = await driver.exec(container_id, ["sh", "-c", script], stdin=True, tty=False)
            writing = asyncio.ensure_future(stream.write(bytes(self.unread_input_bytes)))
            output = aiter(stream.output())
            received = 0

            async def read_some():
                nonlocal received
                wanted = min(received + 60_000, SIZE)
                while received < wanted:
                    received += len((await anext(output))[1])

            async def has_written():
                found = await driver.exec_sync(container_id, ["sh", "-c", "test -e /tmp/written"], timeout_seconds=60)
                return found.exit_code == 0

            while received < SIZE - 2 * UNREAD:
                await read_some()
            await eventually(has_written, step=read_some)  # so the buffers are as full as they can be at the exit
            await asyncio.sleep(3)  # the pause is the input: Docker's own timer runs in real time
            received += sum([len(data) async for _, data in output])
            assert (received, await stream.wait()) == (SIZE, 0)
            await stream.close()
            await writing
