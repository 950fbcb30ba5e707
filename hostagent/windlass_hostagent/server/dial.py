"""Connects to a port on a pod's loopback address, from inside its network namespace."""

import asyncio
import socket

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import SandboxStatus
from windlass_hostlib.hostnet.namespaces import entered

CONNECT_SECONDS = 10.0
BUFFER_BYTES = 64 * 1024
ADDRESSES = ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1"))
Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


async def connect(sandbox: SandboxStatus, port: int) -> Connection:
    """Connect to a pod's port. Raises RuntimeDriverError if the pod has no network on this machine, and OSError."""
    if not sandbox.netns_path and sandbox.ips:
        raise RuntimeDriverError("cannot forward ports: the pod has no network on this node")
    first_error: OSError | None = None
    for family, address in ADDRESSES:
        try:
            return await _connect(sandbox.netns_path, family, address, port)
        except OSError as error:
            first_error = first_error or error
    raise first_error or OSError("the pod has no IP address")


async def _connect(netns_path: str, family: int, address: str, port: int) -> Connection:
    with entered(netns_path):  # a socket stays in the namespace in which it was created
        sock = socket.socket(family, socket.SOCK_STREAM)
    try:
        sock.setblocking(False)
        async with asyncio.timeout(CONNECT_SECONDS):
            await asyncio.get_running_loop().sock_connect(sock, (address, port))
        return await asyncio.open_connection(sock=sock, limit=BUFFER_BYTES)
    except BaseException:
        sock.close()
        raise
