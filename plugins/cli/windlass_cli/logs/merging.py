"""Prints the logs that exist now, in the order of their timestamps."""

import heapq
import time
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from operator import itemgetter
from typing import IO

from windlass import ApiError, NotFoundError
from windlass.cli.toolkit.command import report
from windlass.cli.toolkit.streams import whole_lines
from windlass.client import Client
from windlass.commands import Scope
from windlass_cli.logs.history import open_log, stamped_lines, warn
from windlass_cli.logs.printer import Printer
from windlass_cli.logs.sources import Source, timestamp_of

SEQUENTIAL_SECONDS = 0.25
"""How long logs are read one by one, on one connection. An event loop pays off only for slow or many logs."""
MAX_DOWNLOADS = 8
MEMORY_BYTES = 2**23
"""Longer logs wait for the merge in a temporary file. They share one, because there may be thousands."""

Extents = Mapping[Source, list[tuple[int, int]]]
"""Where the parts of each log begin and end in that file."""


async def print_one(client: Client, source: Source, params: Mapping[str, str], printer: Printer) -> None:
    """Print one log as it arrives. Raises ApiError."""
    async with open_log(client, source, {**params, "timestamps": "true" if printer.timestamps else ""}) as chunks:
        async for lines in whole_lines(chunks):
            for line in lines:
                printer.print(source, line)
    printer.flush()


def print_merged(scope: Scope, sources: Sequence[Source], params: Mapping[str, str], printer: Printer) -> bool:
    """Print several logs, report those that cannot be read, and return whether all could."""
    from tempfile import SpooledTemporaryFile  # noqa: PLC0415 - `print_one` needs neither

    from windlass.plugin.hostfs.files import staging_directory  # noqa: PLC0415

    extents: Extents = {source: [] for source in sources}
    with SpooledTemporaryFile(MEMORY_BYTES, dir=staging_directory()) as file:
        is_complete = _download_all(scope, file, extents, params)
        for timestamp, source, line in heapq.merge(*(_lines(file, *log) for log in extents.items()), key=itemgetter(0)):
            printer.print_stamped(source, line)
            printer.merged_until[source] = max(timestamp, printer.merged_until.get(source, b""))
    printer.flush()
    return is_complete


def _lines(file: IO[bytes], source: Source, extents: list[tuple[int, int]]) -> Iterator[tuple[bytes, Source, bytes]]:
    for start, end in extents:
        position = start
        while position < end:
            file.seek(position)
            line = file.readline(end - position)
            position += len(line)
            yield timestamp_of(line), source, line


def _download_all(scope: Scope, file: IO[bytes], extents: Extents, params: Mapping[str, str]) -> bool:
    expired = []

    async def download(client: Client, source: Source) -> bool:
        try:
            async with open_log(client, source, {**params, "timestamps": "true"}) as chunks:
                async for lines in stamped_lines(chunks):
                    start = file.tell()
                    extents[source].append((start, start + file.write(b"".join(lines))))
        except ApiError as error:
            if not (source.record and source.record["deleted"] and isinstance(error, NotFoundError)):
                report(f"{source.label}: {error}")
                return False
            warn(f"{source.label}: {error}")  # records are kept longer than logs
            expired.append(source)
        return True

    results = []
    unread = deque(extents)
    deadline = time.monotonic() + SEQUENTIAL_SECONDS
    while unread and time.monotonic() < deadline:
        results.append(scope.connection.run_without_loop(lambda client: download(client, unread.popleft())))
    if unread:
        results += scope.run_light(lambda client: _concurrently(partial(download, client), unread))
    return all(results) and not 0 < len(expired) == len(results)


async def _concurrently(download: Callable[[Source], Awaitable[bool]], sources: Iterable[Source]) -> list[bool]:
    import asyncio  # noqa: PLC0415 - quick logs need no event loop

    downloads = asyncio.Semaphore(MAX_DOWNLOADS)

    async def in_turn(source: Source) -> bool:
        async with downloads:
            return await download(source)

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(in_turn(source)) for source in sources]
    return [task.result() for task in tasks]
