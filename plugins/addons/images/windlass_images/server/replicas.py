"""Copies blobs between control planes. The server that lacks a blob fetches it, and verifies it like any upload."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from weakref import WeakValueDictionary

import orjson

from windlass import ApiError, NotFoundError, UnavailableError
from windlass.apis.resources import NODES
from windlass.client import HttpRequest, Transport
from windlass.plugin.apiserver import ServerContext
from windlass_images.remote import REPLICATION_SECONDS, responding, send
from windlass_images.server.blobs import Blobs, on_disk
from windlass_images.server.uploads import receive

PATH = "/v2/_replicas"
"""No namespace has an underscore."""
CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane"
LOOKUP_SECONDS = 10.0
Peers = Mapping[str, Transport]


async def _until_enough(
    peers: Peers, call: Callable[[Transport], Awaitable[object]], wanted: int
) -> tuple[list[str], list[str]]:
    """Call all peers until `wanted` have succeeded, so that a dead one delays nothing. Return them, and the errors."""
    succeeded: list[str] = []
    errors: list[str] = []

    async def attempt(url: str) -> None:
        try:
            await call(peers[url])
        except ApiError as error:
            errors.append(f"{url}: {error}")
        else:
            succeeded.append(url)

    async with asyncio.TaskGroup() as group:
        pending = {group.create_task(attempt(url)) for url in peers}
        while pending and len(succeeded) < wanted:
            _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
        for task in pending:
            task.cancel()
    return succeeded, errors


class Replicas:
    """One server's access to the blobs of the others."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._fetching: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def fetch(self, blobs: Blobs, digests: Iterable[str]) -> list[str]:
        """Fetch the blobs that this server lacks, and return those that no running server has. Raises ApiError."""
        missing = await on_disk(blobs.missing, digests)
        if not missing:
            return []
        async with self._server.peers() as peers:
            return [digest for digest in missing if not await self._fetch_blob(peers, blobs, digest)]

    async def _fetch_blob(self, peers: Peers, blobs: Blobs, digest: str) -> bool:
        path = f"{PATH}/{blobs.owner}/{digest}"
        async with self._fetching.setdefault(path, asyncio.Lock()):
            if not await on_disk(blobs.missing, [digest]):
                return True
            look_up = partial(send, request=HttpRequest("HEAD", path), seconds=LOOKUP_SECONDS)
            holders, _ = await _until_enough(peers, look_up, 1)
            if not holders:
                return False
            async with responding(peers[holders[0]], HttpRequest("GET", path)) as response:
                upload = await on_disk(partial(blobs.start_upload, is_replica=True))
                await receive(upload, response.chunks, digest)
            return True

    async def replicate(self, blobs: Blobs, digests: Sequence[str]) -> None:
        """Return when enough servers have these blobs on their disks. Raises UnavailableError."""
        request = HttpRequest("POST", f"{PATH}/{blobs.owner}", body=orjson.dumps(digests))
        async with self._server.peers() as peers:
            # A server that is down is no endpoint, but its Node remains.
            total = max(1 + len(peers), await self._count_control_plane_nodes())
            required = self._server.config["copies"] or (total + 1) // 2
            wanted = max(required - 1, total // 2)  # of two servers, the other gets a copy if it can
            copy = partial(send, request=request, seconds=REPLICATION_SECONDS)
            holders, errors = await _until_enough(peers, copy, wanted)
        if 1 + len(holders) < required:
            cause = "; ".join(errors) or "no other API server is running"
            raise UnavailableError(
                f"only {1 + len(holders)} of {total} control planes stored the image, and {required} must: {cause}; "
                "push again when they are back"
            )

    async def _count_control_plane_nodes(self) -> int:
        try:
            nodes = await self._server.client.list(NODES, label_selector=CONTROL_PLANE_LABEL, metadata_only=True)
        except NotFoundError:  # the kind's plugin is blocked
            return 0
        return len(nodes["items"])
