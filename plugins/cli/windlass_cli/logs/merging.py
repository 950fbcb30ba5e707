"""Prints the logs that exist now, in the order of their timestamps."""

import asyncio
import heapq
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from itertools import repeat
from tempfile import SpooledTemporaryFile
from typing import IO

from windlass import ApiError
from windlass.cli.toolkit.command import report
from windlass.cli.toolkit.streams import read_stream, whole_lines
from windlass.client import Client
from windlass.commands import Scope
from windlass_cli.logs.printer import Printer
from windlass_cli.logs.sources import Source, timestamp_of

MAX_DOWNLOADS = 8
MEMORY_BYTES = 2**20
"""A longer log waits for the merge in a temporary file."""


async def print_one(client: Client, source: Source, params: Mapping[str, str], printer: Printer) -> None:
    """Print one log as it arrives. Raises ApiError."""
    query = {**params, "container": source.container, "timestamps": "true" if printer.timestamps else ""}
    async with read_stream(client, source.path, query) as chunks:
        async for lines in whole_lines(chunks):
            for line in lines:
                printer.print(source, line)
    printer.flush()


def print_merged(scope: Scope, sources: Sequence[Source], params: Mapping[str, str], printer: Printer) -> bool:
    """Print several logs, report those that cannot be read, and return whether all could."""
    with ExitStack() as stack:
        files = {source: stack.enter_context(SpooledTemporaryFile(MEMORY_BYTES)) for source in sources}
        is_complete = scope.run(lambda client: _download_all(client, files, params))
        logs = [zip(repeat(source), file) for source, file in files.items()]
        for source, line in heapq.merge(*logs, key=lambda pair: timestamp_of(pair[1])):
            printer.print_stamped(source, line)
    printer.flush()
    return is_complete


async def _download_all(client: Client, files: Mapping[Source, IO[bytes]], params: Mapping[str, str]) -> bool:
    downloads = asyncio.Semaphore(MAX_DOWNLOADS)

    async def download(source: Source, file: IO[bytes]) -> bool:
        query = {**params, "container": source.container, "timestamps": "true"}
        try:
            async with downloads, read_stream(client, source.path, query) as chunks:
                async for chunk in chunks:
                    file.write(chunk)
        except ApiError as error:
            report(f"{source.label}: {error}")
            return False
        finally:
            file.seek(0)
        return True

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(download(source, file)) for source, file in files.items()]
    return all(task.result() for task in tasks)
