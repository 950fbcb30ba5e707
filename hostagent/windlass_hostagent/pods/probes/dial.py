"""Connections to pods: the tcpSocket probe, and the messages for failed connections."""

import asyncio
import errno
import ipaddress
import os
import socket
import ssl
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

from windlass.aio import writable
from windlass.apimachinery.cloud_metadata import is_metadata_address
from windlass.caches import bounded_cache
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_hostagent.pods.probes.results import Outcome, Result
from windlass_hostagent.pods.probes.spec import ProbeError
from windlass_hostagent.pods.probes.timeout import probe_timeout

DIAL_ERRORS = (OSError, TimeoutError, ssl.SSLError)
READ_BYTES = 16 * 1024
FORBIDDEN = "probes and hooks cannot connect to {}, an address of a cloud's metadata service"
_MESSAGES = {
    errno.ECONNREFUSED: "connect: connection refused",
    errno.EHOSTUNREACH: "connect: no route to host",
    errno.ENETUNREACH: "connect: network is unreachable",
}


def host_text(host: str) -> str:
    """Return a host as URLs write it: IPv6 in brackets."""
    return f"[{host}]" if ":" in host else host


def target_host(action: Mapping[str, Any], ip: str) -> str:
    """Return the host of an httpGet or tcpSocket action, by default the pod's `ip`. Raises ProbeError."""
    host = str(action.get("host") or ip)
    if host != ip and _is_forbidden(host):
        raise ProbeError(FORBIDDEN.format(host))
    return host


def _is_forbidden(address: str) -> bool:
    """Return whether the agent would reach the metadata for a pod, which the rules for pods' packets cannot prevent.

    Servers of the node itself, such as a DNS cache, also use link-local addresses.
    """
    return is_metadata_address(address) and not _is_own_address(address)


def _is_own_address(address: str) -> bool:
    """Return whether the node has an address. Where any address can be bound, that is unknown and counts as no."""
    family, version = (socket.AF_INET6, 6) if ":" in address else (socket.AF_INET, 4)
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as unused:
        unused.bind((address, 0))
        return Path(f"/proc/sys/net/ipv{version}/ip_nonlocal_bind").read_text().strip() == "0"
    return False


def dial_failure(error: BaseException, host: str, port: int) -> str:
    """Return the kubelet's message for a failed connection. Pure."""
    if isinstance(error, TimeoutError) and not getattr(error, "errno", None):
        return "context deadline exceeded"
    number = getattr(error, "errno", None)
    if isinstance(number, int) and number in _MESSAGES:
        return f"dial tcp {host_text(host)}:{port}: {_MESSAGES[number]}"
    if isinstance(error, ConnectionResetError):
        return "read: connection reset by peer"
    return str(error) or type(error).__name__


@asynccontextmanager
async def connect(
    host: str, port: int, tls: ssl.SSLContext | None = None
) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
    """Open a connection and abort it afterwards, so that a server cannot delay the close."""
    reader, writer = await _open(host, port, tls)
    try:
        yield reader, writer
    finally:
        writer.transport.abort()


async def _open(host: str, port: int, tls: ssl.SSLContext | None) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect to the first of a host's addresses that accepts. Raises the first address's error."""
    addresses = [host]
    if _family(host) is None:
        # A lookup cannot be cancelled. While DNS is down, repeated probes would fill the thread pool that all pods
        # need.
        found = await in_own_thread(socket.getaddrinfo, host, None, 0, socket.SOCK_STREAM)
        addresses = [str(address[0]) for *_, address in found]
        if forbidden := next(filter(_is_forbidden, addresses), ""):
            raise PermissionError(FORBIDDEN.format(forbidden))
    errors: list[OSError] = []
    for address in addresses:
        try:
            return await asyncio.open_connection(address, port, ssl=tls, server_hostname=host if tls else None)
        except OSError as error:
            errors.append(error)
    raise errors[0]


async def exchange(
    host: str, port: int, tls: ssl.SSLContext | None, request: bytes, feed: Callable[[bytes], bool]
) -> None:
    """Send a request, and pass the response to `feed` until that returns False or the server closes. Raises OSError."""
    family = _family(host)
    if tls is not None or family is None:
        async with connect(host, port, tls) as (reader, writer):
            writer.write(request)
            while data := await reader.read(READ_BYTES):
                if not feed(data):
                    break
        return
    # Nearly all probes take this path. A bare socket costs less than half of a transport with its streams.
    loop = asyncio.get_running_loop()
    with socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as connection:
        with suppress(BlockingIOError):  # sending waits for the handshake, and raises its error
            connection.connect((host, port))
        await loop.sock_sendall(connection, request)
        while data := await loop.sock_recv(connection, READ_BYTES):
            if not feed(data):
                break


@bounded_cache(1024)
def _family(host: str) -> socket.AddressFamily | None:
    """Return the family of an IP address, and None for a name."""
    try:
        return socket.AF_INET if ipaddress.ip_address(host).version == 4 else socket.AF_INET6
    except ValueError:
        return None


async def _handshake(host: str, port: int, timeout_seconds: float) -> None:
    """Connect and disconnect. Raises OSError."""
    family = _family(host)
    if family is None:
        async with probe_timeout(timeout_seconds), connect(host, port):
            return
    with socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as connection:
        with suppress(BlockingIOError):
            connection.connect((host, port))
        # For a pod on this node, the kernel has usually finished the handshake by now.
        with suppress(OSError):
            connection.getpeername()
            return
        async with probe_timeout(timeout_seconds):
            await writable(connection.fileno())
        code = connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code not in (0, errno.ECONNRESET):  # only an established connection can be reset
            raise OSError(code, os.strerror(code))


async def probe_tcp(host: str, port: int, timeout_seconds: float) -> Outcome:
    """Connect and disconnect. Errors of the server are returned, not raised."""
    try:
        await _handshake(host, port, timeout_seconds)
    except TimeoutError:
        return Outcome(Result.FAILURE, f"dial tcp {host_text(host)}:{port}: i/o timeout")
    except OSError as error:
        return Outcome(Result.FAILURE, dial_failure(error, host, port))
    return Outcome(Result.SUCCESS)
