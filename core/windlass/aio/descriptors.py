"""Wait for a file descriptor in the event loop."""

import asyncio
import os


async def readable(descriptor: int) -> None:
    """Wait until a descriptor can be read. That of a process can once the process has exited."""
    loop = asyncio.get_running_loop()
    is_readable = asyncio.Event()
    loop.add_reader(descriptor, is_readable.set)
    try:
        await is_readable.wait()
    finally:
        loop.remove_reader(descriptor)


async def writable(descriptor: int) -> None:
    """Wait until a descriptor can be written to. It may be read or closed meanwhile, because a copy is watched."""
    loop = asyncio.get_running_loop()
    ready = asyncio.Event()
    copy = os.dup(descriptor)
    loop.add_writer(copy, ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_writer(copy)
        os.close(copy)
