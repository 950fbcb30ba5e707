"""What a reload does to the connections of the old workers.

An old worker finishes its requests, however long they take, so WebSockets and event streams survive. It also closes
its idle keep-alive connections without notice, and a request that crosses that close is lost. Clients do not repeat a
POST. The workers therefore drain first: they respond with `Connection: close` until the open connections have ended.
"""

import asyncio
import os
import signal
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path

from windlass import Clock
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import read_or_empty
from windlass_network.ingress.process import Member

POLL_SECONDS = 0.1
NOTICE_SECONDS = 0.05
"""Until a worker notices that it must drain (`arrival.lua`), it keeps new connections open."""
ESTABLISHED = "01"
OLD_WORKER_TITLE = b"nginx: worker process is shutting down"
MAX_OLD_WORKERS = 64
"""Each keeps a few megabytes for as long as it has a connection."""
log = get_logger(__name__)


async def wait_for_open_connections(ports: Collection[int], clock: Clock, seconds: float) -> None:
    """Wait until the connections that are now open to these ports have ended, but at most `seconds`."""
    deadline = clock.monotonic() + seconds
    await clock.sleep(NOTICE_SECONDS)
    remaining = await asyncio.to_thread(_connections, ports)
    while remaining and clock.monotonic() < deadline:
        await clock.sleep(POLL_SECONDS)
        remaining &= await asyncio.to_thread(_connections, ports)


def _connections(ports: Collection[int]) -> set[tuple[str, str]]:
    suffixes = tuple(f":{port:04X}" for port in ports)
    rows = (row.split() for table in ("tcp", "tcp6") for row in read_or_empty(f"/proc/net/{table}").splitlines())
    return {
        (local, remote) for _, local, remote, state, *_ in rows if state == ESTABLISHED and local.endswith(suffixes)
    }


def limit_old_workers(members: Iterable[Member], limit: int = MAX_OLD_WORKERS) -> None:
    """Terminate the oldest of the old workers beyond the limit, and with them their connections."""
    old = sorted(
        (process.pid for process in members if process.title.startswith(OLD_WORKER_TITLE)),
        key=_start_time,
        reverse=True,
    )
    for pid in old[limit:]:
        log.warning("nginx_old_worker_terminated", pid=pid, limit=limit)
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)


def _start_time(pid: int) -> int:
    fields = read_or_empty(Path(f"/proc/{pid}/stat")).rpartition(")")[2].split()
    return int(fields[19]) if fields else 0
