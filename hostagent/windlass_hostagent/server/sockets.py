"""`/sockets/{namespace}/{pod}`: the TCP sockets that listen in a pod.

They come from the kernel's tables for its network namespace.

Unlike a connection attempt, this is invisible to the application, and it finds a port that is open only on localhost.
"""

import asyncio
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import IPv6Address, ip_address
from itertools import islice
from pathlib import Path

import falcon
import falcon.asgi
import orjson

from windlass import ApiError, Obj, RuntimeDriverError
from windlass_hostagent.server.lookup import Lookup
from windlass_hostlib.hostnet.namespaces import entered

TABLES = Path("/proc/thread-self/net")
LISTEN = "0A"
MAX_SOCKETS = 1000


class Sockets:
    """The route."""

    def __init__(self, lookup: Lookup) -> None:
        self._lookup = lookup

    async def on_get(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response, namespace: str, pod: str) -> None:
        """Respond with the sockets. The host's own are not a pod's to show, so a pod on its network gets 400."""
        try:
            sandbox = await self._lookup.ready_sandbox(namespace, pod)
            if not sandbox.netns_path:
                raise falcon.HTTPBadRequest(description=f'pod "{pod}" has no network namespace of its own')
            listening = await asyncio.to_thread(read_listening, sandbox.netns_path)
        except ApiError as error:
            raise falcon.HTTPError(error.code, description=error.message) from error
        except (RuntimeDriverError, OSError) as error:
            raise falcon.HTTPInternalServerError(description=str(error)) from error
        resp.data = orjson.dumps({"listening": listening})
        resp.content_type = "application/json"


def read_listening(netns_path: str) -> list[Obj]:
    """Return the address and port of each listening socket. Blocks. Raises OSError."""
    found: list[Obj] = []
    with entered(netns_path):
        for version in ("", "6"):
            with suppress(FileNotFoundError):  # a kernel without IPv6 has no second table
                found += _read_table(version)
    return found


def _read_table(version: str) -> list[Obj]:
    # Even for an empty table, the kernel spends milliseconds on the hash table that all namespaces share.
    if f"TCP{version}: inuse 0" in (TABLES / f"sockstat{version}").read_text(encoding="ascii"):
        return []
    with (TABLES / f"tcp{version}").open(encoding="ascii") as table:
        return list(islice(parse_listening(table), MAX_SOCKETS))


def parse_listening(table: Iterable[str]) -> Iterator[Obj]:
    """Parse the lines of /proc/net/tcp or tcp6. Listening sockets come first, so the connections are not read. Pure."""
    for line in islice(table, 1, None):
        _, local, _, state, *_ = line.split()
        if state != LISTEN:
            return
        words, _, port = local.partition(":")
        packed = b"".join(int(words[at : at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(words), 8))
        address = ip_address(packed)
        mapped = address.ipv4_mapped if isinstance(address, IPv6Address) else None
        yield {"address": str(mapped or address), "port": int(port, 16)}
