"""The commands of `windlass.plugin.interfaces.exec_extras` that the agent serves without a process in the container."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator

import orjson

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass_hostagent.processes import describe_processes


class OutputStream:
    """A `ContainerStream` that only prints."""

    def __init__(self, chunks: AsyncIterator[bytes]) -> None:
        self._chunks = chunks

    async def output(self) -> AsyncIterator[tuple[str, bytes]]:
        """Yield the chunks as standard output."""
        async for chunk in self._chunks:
            yield "stdout", chunk

    async def write(self, data: bytes) -> None:
        """Discard input."""

    async def close_stdin(self) -> None:
        """Do nothing."""

    async def resize(self, width: int, height: int) -> None:
        """Do nothing."""

    async def wait(self) -> int:
        """Return 0, since `output` raises a failure."""
        return 0

    async def close(self) -> None:
        """Release the source of the chunks."""
        if isinstance(self._chunks, AsyncGenerator):
            await self._chunks.aclose()


async def list_processes(runtime: RuntimeDriver, container_id: str) -> AsyncIterator[bytes]:
    """Yield the processes of a container as JSON. Raises RuntimeDriverError."""
    status = await runtime.container_status(container_id)
    if status is None or not status.pid:
        raise RuntimeDriverError("the runtime reports no process for the container", reason="NotRunning")
    yield orjson.dumps(await asyncio.to_thread(describe_processes, container_id, status.pid))
