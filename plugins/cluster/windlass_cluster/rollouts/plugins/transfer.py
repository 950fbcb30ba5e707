"""Move the wheels of a plan between the command's machine and the cluster."""

import base64
from collections.abc import Callable, Sequence
from dataclasses import replace

from windlass.client import Client
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.client import MAX_FILE_BYTES, MAX_STORED_BYTES
from windlass_cluster.rollouts.model import File, Plugin, RolloutError, files_of


async def read_stored(client: Client, file: File) -> list[bytes]:
    """Return the parts of a file in the cluster's store."""
    chunks = [await client.get(wire.CHUNKS, name) for name in wire.chunk_names(file)]
    return [base64.b64decode(chunk["data"]) for chunk in chunks]


def all_files(plugins: Sequence[Plugin]) -> list[File]:
    """Return each file of the plugins once."""
    files = [file for plugin in plugins for build in plugin.builds for file in files_of(build)]
    return list({file.sha256: file for file in files}.values())


def with_urls(plugins: Sequence[Plugin], installed: Sequence[Plugin], url_of: Callable[[str], str]) -> list[Plugin]:
    """Give URLs to the largest new files, until the rest fits into the store. Raises RolloutError if it does not."""
    urls = {file.sha256: file.url for file in all_files(installed)}
    files = sorted(all_files(plugins), key=lambda file: -file.size)
    stored_bytes = sum(file.size for file in files if not urls.get(file.sha256))
    for file in files:
        is_too_large = file.size > MAX_FILE_BYTES or stored_bytes > MAX_STORED_BYTES
        if not is_too_large or file.sha256 in urls:
            continue
        url = url_of(file.name)
        if url:
            urls[file.sha256] = url
            stored_bytes -= file.size
    largest = next((file for file in files if not urls.get(file.sha256)), None)
    if largest and (largest.size > MAX_FILE_BYTES or stored_bytes > MAX_STORED_BYTES):
        raise RolloutError(
            f"nothing was changed: {largest.name} has {largest.size >> 20} MiB, and the cluster stores at most "
            f"{MAX_FILE_BYTES >> 20} MiB per file and {MAX_STORED_BYTES >> 20} MiB in all; take a large library from "
            "PyPI, or install it into Windlass's environment on each machine"
        )
    return [_with_urls(plugin, urls) for plugin in plugins]


def _with_urls(plugin: Plugin, urls: dict[str, str]) -> Plugin:
    builds = []
    for build in plugin.builds:
        files = [{**file, "url": urls[file["sha256"]]} if urls.get(file["sha256"]) else file for file in build["files"]]
        builds.append({**build, "files": files})
    return replace(plugin, builds=tuple(builds))
