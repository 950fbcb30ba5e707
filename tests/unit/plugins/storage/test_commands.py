"""The programs that volume drivers run."""

import asyncio

from windlass_storage import commands


async def test_a_cancelled_program_is_killed_with_its_children():
    connected = asyncio.get_running_loop().create_future()
    async with await asyncio.start_server(lambda *streams: connected.set_result(streams), "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        running = asyncio.ensure_future(commands.run("bash", "-c", f"sleep 600 3<>/dev/tcp/127.0.0.1/{port} & wait"))
        reader, writer = await connected
        running.cancel()
        assert await asyncio.wait_for(reader.read(), 60) == b""
        writer.close()
        await asyncio.wait([running])
    assert running.cancelled()
