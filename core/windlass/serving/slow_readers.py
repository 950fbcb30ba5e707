"""Keeps a connection open until a slow or paused client has read the end of a stream.

When a server has written its last byte, megabytes may still be in buffers. Closing then can discard them: TLS gives up
after 30 s, and the kernel resets a closed socket that receives anything, such as a ping. So the client closes first.
"""

import asyncio
import fcntl
import socket
import struct
import termios
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from windlass.serving.links import link_of

PAUSE_SECONDS = 4 * 3600.0
"""How long a client may pause. It can keep an idle exec session open for as long."""
PROBE_SECONDS = 60
SENT_POLL_SECONDS = 0.05


def allow_pauses(scope: Mapping[str, Any]) -> None:
    """Let the client of this HTTP request pause for `PAUSE_SECONDS`, because it could not resume the response."""
    link = link_of(scope)
    if link is not None and link.transport is not None:
        link.allows_pauses = True
        probe_peer(link.transport)


def probe_peer(transport: asyncio.BaseTransport) -> None:
    """Turn on TCP keep-alive, which distinguishes a client that has vanished from one that only pauses."""
    connection = transport.get_extra_info("socket")
    if connection is None:
        return
    with suppress(OSError):  # the peer has reset it already
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        if hasattr(socket, "TCP_KEEPIDLE"):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, PROBE_SECONDS)


def close_when_sent(transport: asyncio.Transport) -> None:
    """Close a connection once the client's machine has all data, for a client that expects the server to close."""
    if transport.is_closing():
        return
    if transport.get_write_buffer_size() or _unacknowledged_bytes(transport):
        asyncio.get_running_loop().call_later(SENT_POLL_SECONDS, close_when_sent, transport)
    else:
        transport.close()


def _unacknowledged_bytes(transport: asyncio.Transport) -> int:
    try:
        result = fcntl.ioctl(transport.get_extra_info("socket").fileno(), termios.TIOCOUTQ, bytes(4))
    except OSError, ValueError:  # only Linux reports it, and only for an open socket
        return 0
    return int(struct.unpack("i", result)[0])
