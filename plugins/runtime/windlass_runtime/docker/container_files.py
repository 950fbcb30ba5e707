"""Reads a path of a container, which may have exited.

Docker mounts a container's volumes for that, and fails if one is missing, as those of a finished pod can be. The path
then comes from an export of the whole container.
"""

import asyncio
import copy
import posixpath
import tarfile
from collections.abc import AsyncIterator
from contextlib import aclosing
from pathlib import Path, PurePosixPath
from tempfile import TemporaryFile
from typing import IO

from windlass import RuntimeDriverError
from windlass.plugin.hostfs.files import staging_directory
from windlass_runtime.docker.sdk import SdkEngine

CHUNK_BYTES = 1 << 20


async def read_archive(engine: SdkEngine, container_id: str, path: str) -> AsyncIterator[bytes]:
    """Yield a tar archive of a path. Raises RuntimeDriverError and OSError."""
    mounts = (await engine.inspect_container(container_id)).get("Mounts") or ()
    sources = [Path(mount["Source"]) for mount in mounts]
    if await asyncio.to_thread(all, map(Path.exists, sources)):
        async with aclosing(engine.stream(f"/containers/{container_id}/archive", {"path": path})) as chunks:
            async for chunk in chunks:
                yield chunk
        return
    for target in (PurePosixPath(mount["Destination"]) for mount in mounts):
        if target.is_relative_to(path) or PurePosixPath(path).is_relative_to(target):
            raise RuntimeDriverError(f"{target} is no longer mounted; copy it separately from the paths beside it")
    with TemporaryFile(dir=staging_directory()) as export, TemporaryFile(dir=staging_directory()) as selected:
        async with aclosing(engine.stream(f"/containers/{container_id}/export", {})) as chunks:
            async for chunk in chunks:
                await asyncio.to_thread(export.write, chunk)
        await asyncio.to_thread(select_path, export, path, selected)
        size = selected.tell()
        selected.seek(0)
        while selected.tell() < size:
            yield await asyncio.to_thread(selected.read, CHUNK_BYTES)


def select_path(export: IO[bytes], path: str, selected: IO[bytes]) -> None:
    """Write the members at and below a path to another archive. Blocks. Raises RuntimeDriverError if there are none."""
    name = posixpath.basename(path.rstrip("/"))
    export.seek(0)
    with tarfile.open(fileobj=export, mode="r:") as whole, tarfile.open(fileobj=selected, mode="w") as part:
        members = [member for member in whole if PurePosixPath("/", member.name).is_relative_to(path)]
        if not members:
            raise RuntimeDriverError(f"the container has no {path}, or a link leads to it", reason="NotFound")
        for member in members:
            original = whole.getmember(member.linkname) if member.islnk() else member
            entry = copy.copy(original)
            entry.pax_headers = {}  # they would override the name
            entry.name = str(name / PurePosixPath("/", member.name).relative_to(path))
            part.addfile(entry, whole.extractfile(original) if original.isfile() else None)
