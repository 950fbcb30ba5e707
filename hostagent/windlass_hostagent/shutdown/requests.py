"""The agent's end of `windlass_hostlib.halting`."""

import asyncio
import json
import socket
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from windlass.aio import first
from windlass.files import short_path
from windlass.logs import get_logger
from windlass_hostagent.shutdown.halt import NodeHalt
from windlass_hostlib.halting import SOCKET

log = get_logger(__name__)


async def serve_requests(halt: NodeHalt, data_dir: Path) -> None:
    """Halt the pods whenever a command requests it, until cancelled."""
    path = data_dir / SOCKET
    loop = asyncio.get_running_loop()
    try:
        with _listen(path) as listener:
            async with asyncio.TaskGroup() as group:
                while True:
                    connection, _ = await loop.sock_accept(listener)
                    group.create_task(_serve(halt, connection))
    except* OSError as errors:  # as on a full disk; the cleanup then stops the pods
        log.warning("halt_requests_not_served", error=str(errors.exceptions[0]))
    finally:
        with suppress(OSError):
            path.unlink()
    await asyncio.Event().wait()


def _listen(path: Path) -> socket.socket:
    listener = socket.socket(socket.AF_UNIX)
    try:
        path.unlink(missing_ok=True)
        with short_path(path) as address:
            listener.bind(address)
        path.chmod(0o600)  # nobody can connect before `listen`
        listener.listen()
    except OSError:
        listener.close()
        raise
    listener.setblocking(False)
    return listener


async def _serve(halt: NodeHalt, connection: socket.socket) -> None:
    reader, writer = await asyncio.open_unix_connection(sock=connection)

    def send(**response: Any) -> None:
        if not writer.is_closing():
            writer.write(json.dumps(response).encode() + b"\n")

    def report(message: str) -> None:
        log.info("halting_pods", detail=message)
        send(message=message)

    async def stop_pods(request: dict[str, Any]) -> None:
        await halt.stop_pods(float(request["longest_seconds"]), report, cleans_up=request["cleans_up"])
        send(is_done=True)
        await asyncio.Event().wait()

    try:
        with closing(writer):
            request = json.loads(await reader.readline())
            send()
            with halt.holding():
                await first(stop_pods(request), reader.read())
    except Exception as error:  # noqa: BLE001 - the command then leaves the pods to the cleanup
        log.warning("halt_request_failed", error=repr(error))
