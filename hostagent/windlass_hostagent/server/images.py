"""`/images` and `/images/import`: list the node's images, and import an archive without a registry."""

import asyncio
import errno
import os
import shutil
import tempfile
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import BinaryIO

import falcon
import falcon.asgi
import orjson

from windlass import RuntimeDriverError
from windlass.aio import shielded
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass_hostagent.pods.imported_images import ImportedImages

MAX_ARCHIVE_BYTES = 20 << 30
WRITE_BYTES = 1 << 20
HEARTBEAT_SECONDS = 5.0
RESERVE_BYTES = 64 << 20
"""The disk space that an upload must leave free."""
FULL = (errno.ENOSPC, errno.EDQUOT)
log = get_logger(__name__)


class Images:
    """`/images`: the runtime's images, and in `imported` the names that garbage collection spares."""

    def __init__(self, runtime: RuntimeDriver, imported: ImportedImages | None = None) -> None:
        self._runtime = runtime
        self._imported = imported

    async def on_get(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Respond with the list."""
        try:
            found = await self._runtime.list_images()
            imported = {"imported": sorted(await self._imported.names())} if self._imported else {}
        except RuntimeDriverError as error:
            raise falcon.HTTPServiceUnavailable(description=str(error)) from error
        items = [{"id": i.id, "names": list(i.repo_tags), "sizeBytes": i.size_bytes} for i in found]
        resp.content_type = "application/json"
        resp.data = orjson.dumps({"items": items, **imported})


class ImageImport:
    """`/images/import`: the request's body is an archive of `docker save`, or an OCI image layout in a tar.

    The body is streamed to disk, up to a size limit and while `RESERVE_BYTES` stay free. The response has one JSON
    object per line: `{}` as a heartbeat while the runtime unpacks, and finally `{"images": [names]}` or `{"error":
    message}`. A problem with the upload itself is an HTTP error.
    """

    def __init__(
        self,
        runtime: RuntimeDriver,
        directory: Path,
        imported: ImportedImages | None = None,
        *,
        limit: int = MAX_ARCHIVE_BYTES,
    ) -> None:
        self._runtime = runtime
        self._imported = imported
        self._directory = directory
        self._limit = limit
        self._one = asyncio.Lock()

    async def on_post(self, req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Receive the archive, and stream the response while it is imported."""
        self._check_size(req.content_length or 0)
        path = await asyncio.to_thread(self._new_file)
        try:
            with path.open("wb") as file:
                received = await self._receive(req, file)
        except BaseException:
            path.unlink(missing_ok=True)
            raise
        if req.content_length not in (None, received):
            path.unlink(missing_ok=True)
            message = f"the archive has {received} bytes, but Content-Length is {req.content_length}"
            raise falcon.HTTPBadRequest(description=message)
        resp.content_type = "application/x-ndjson"
        resp.stream = self._import(path)

    async def on_delete(self, req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Delete the imported image in the parameter `name`. `keptBecause` says why the runtime still has it."""
        name = req.get_param("name", required=True)
        try:
            deletion = await self._imported.delete(name) if self._imported else None
        except RuntimeDriverError as error:
            raise falcon.HTTPServiceUnavailable(description=str(error)) from error
        if deletion is None:
            raise falcon.HTTPNotFound(description=f"this node has no imported image {name}")
        resp.media = {"deleted": name, "keptBecause": deletion.kept_because, "otherNames": deletion.other_names}

    def _new_file(self) -> Path:
        self._directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        descriptor, name = tempfile.mkstemp(dir=self._directory, suffix=".tar")
        os.close(descriptor)
        return Path(name)

    def _check_size(self, size: int) -> None:
        """Reject an upload that is too large before it is received. Raises 413 or 507."""
        if size > self._limit:
            message = f"the archive has {size} bytes, which exceeds this node's limit of {self._limit}"
            raise falcon.HTTPContentTooLarge(description=message)
        place = next(p for p in (self._directory, *self._directory.parents) if p.exists())
        free = shutil.disk_usage(place).free - RESERVE_BYTES
        if size > free:
            message = f"no space left on the node's disk: {max(0, free)} bytes are free, {size} are needed"
            raise falcon.HTTPError(507, description=message)

    async def _receive(self, req: falcon.asgi.Request, file: BinaryIO) -> int:
        # Bytes that were written no longer need free space, so below the limit only the reserve is checked.
        received = 0
        pending = bytearray()
        async for chunk in req.stream:
            received += len(chunk)
            pending += chunk
            if len(pending) >= WRITE_BYTES:
                self._check_size(received if received > self._limit else 0)
                await self._write(file, pending)
        self._check_size(received if received > self._limit else 0)
        await self._write(file, pending)
        return received

    async def _write(self, file: BinaryIO, pending: bytearray) -> None:
        try:
            await asyncio.to_thread(file.write, bytes(pending))
        except OSError as error:
            if error.errno in FULL:
                raise falcon.HTTPError(507, description="no space left on the node's disk") from error
            raise
        pending.clear()

    async def _load(self, path: Path) -> Sequence[str]:
        names = await self._runtime.import_images(str(path))
        if self._imported:
            await shielded(self._imported.add(names))
        return names

    async def _import(self, path: Path) -> AsyncIterator[bytes]:
        """Yield the response's lines. The archive is removed afterwards, even if the client has disconnected."""
        try:
            async with self._one:
                work = asyncio.ensure_future(self._load(path))
                try:
                    while not (await asyncio.wait({work}, timeout=HEARTBEAT_SECONDS))[0]:
                        yield b"{}\n"
                    names = list(work.result())
                    log.info("images_imported", images=names)
                    yield orjson.dumps({"images": names}) + b"\n"
                except (RuntimeDriverError, OSError) as error:
                    log.warning("image_import_failed", error=str(error))
                    yield orjson.dumps({"error": str(error)}) + b"\n"
                finally:
                    work.cancel()
                    await asyncio.gather(work, return_exceptions=True)
        finally:
            path.unlink(missing_ok=True)  # noqa: ASYNC240 - must not suspend while cancelled
