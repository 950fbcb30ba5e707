"""Read a container's log from Docker as whole lines.

Docker stores a line of more than 16 KiB as several entries. It prefixes each of them with the line's timestamp, and
its `tail` parameter counts entries, as the kubelet's does.

When Docker rotates a log that it is following, it can skip whole files, or send one again. A read that does not follow
is correct. So after a rotation, such a read catches up, and a new stream follows from there. It repeats
the last lines, unless rotation has deleted them, which ends the stream with an error.

A whole log that is not followed comes from its files if possible, through `json_log.py`.
"""

import asyncio
import os
import struct
from collections.abc import AsyncGenerator, Iterator, Mapping
from contextlib import aclosing, suppress
from datetime import datetime
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import LogLine
from windlass_runtime.docker import json_log
from windlass_runtime.docker.engine import DockerEngine
from windlass_runtime.log_lines import MAX_LINE_BYTES, ROTATED_OUT, LineJoiner

HEADER = 8
OVERLAP_SECONDS = 1.0
"""The entries of stdout and stderr are not strictly in order, so a repeated read begins earlier than the last one."""
READ_FAILED = b"Error grabbing logs: "
"""Docker reports a log that it cannot read as a last entry that has no timestamp, and ends the response normally."""
_STREAMS = {1: "stdout", 2: "stderr"}


class FrameParser:
    """Splits Docker's multiplexed stream into (stream, bytes) by its 8-byte frame headers."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    @property
    def is_within_frame(self) -> bool:
        """Whether the last frame is incomplete."""
        return bool(self._buffer)

    def feed(self, chunk: bytes) -> Iterator[tuple[str, bytes]]:
        """Take a chunk and yield the frames that it completes."""
        self._buffer += chunk
        while len(self._buffer) >= HEADER:
            kind, size = struct.unpack_from(">BxxxI", self._buffer)
            if len(self._buffer) < HEADER + size:
                return
            yield _STREAMS.get(kind, "stdout"), bytes(self._buffer[HEADER : HEADER + size])
            del self._buffer[: HEADER + size]


class TerminalParser:
    """Cuts a terminal's log, which has no frames, into entries.

    One ends at a newline or where its timestamp repeats.
    """

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, chunk: bytes) -> Iterator[tuple[str, bytes]]:
        """Take a chunk and yield the entries that it completes."""
        self._buffer += chunk
        while size := self._entry_size():
            yield "stdout", bytes(self._buffer[:size])
            del self._buffer[:size]

    def _entry_size(self) -> int:
        line_end = self._buffer.find(b"\n") + 1
        prefix = self._buffer[: self._buffer.find(b" ") + 1]
        repeat = self._buffer.find(prefix, len(prefix), line_end or None) if prefix else -1
        if repeat > 0:
            return repeat
        return line_end or (MAX_LINE_BYTES if len(self._buffer) >= MAX_LINE_BYTES else 0)

    def rest(self) -> bytes:
        """Return the last entry, if it has no newline."""
        return bytes(self._buffer)


def parse_line(stream: str, raw: bytes) -> LogLine:
    """Split `2026-01-01T00:00:00.000000000Z text`. As in containerd, CR LF ends a line like LF."""
    if raw.endswith(b"\r\n"):
        raw = raw[:-2] + b"\n"
    stamp, space, content = raw.partition(b" ")
    if not space or not stamp[:4].isdigit() or not stamp.endswith((b"Z", b"Z\n")):
        return LogLine("", stream, raw)
    return LogLine(stamp.decode(), stream, content)


def _still_awaited(timestamp: str, entries: list[LogLine]) -> str:
    """Return '' once a repeated read has begun. Raises RuntimeDriverError if it begins after the timestamp."""
    if not entries:
        return timestamp
    if timestamp and entries[0].timestamp > timestamp:
        raise RuntimeDriverError(ROTATED_OUT)
    return ""


class ContainerLog:
    """The log of one container. Reading raises RuntimeDriverError. `file` is where a local Docker writes it."""

    def __init__(self, engine: DockerEngine, container_id: str, *, tty: bool, file: str = "") -> None:
        self._file = file
        self._engine = engine
        self._path = f"/containers/{container_id}/logs"
        self._tty = tty

    async def lines(self, *, follow: bool, since: float, tail: int) -> AsyncGenerator[LogLine]:
        """Yield lines, with the arguments of `RuntimeDriver.container_logs`."""
        params = {"tail": str(tail) if tail >= 0 else "all"}
        if since > 0:
            params["since"] = f"{since:.9f}"
        latest: dict[str, str] = {}
        awaited = ""
        is_following = follow
        is_whole = not follow and tail < 0 and since <= 0
        while True:
            joiner = LineJoiner()
            known = dict(latest)
            inode = self._inode()
            source = self._all_entries() if is_whole else self._entries(params | {"follow": str(int(is_following))})
            async with aclosing(source) as batches:
                async for entries in batches:
                    if is_following and self._was_rotated(inode):
                        break
                    awaited = _still_awaited(awaited, entries)
                    for line in joiner.feed(entries):
                        if line.stream not in known or line.timestamp > known[line.stream]:
                            known.pop(line.stream, None)
                            latest[line.stream] = line.timestamp
                            yield line
            if not follow or (is_following and not self._was_rotated(inode)):
                break
            is_following = not is_following
            awaited = max(latest.values(), default="")
            if awaited:
                resumed = max(since, datetime.fromisoformat(awaited).timestamp() - OVERLAP_SECONDS)
                params = {"tail": "all", "since": f"{resumed:.9f}"}
        for line in joiner.flush():
            yield line

    def _was_rotated(self, inode: int) -> bool:
        """Return whether another file has become the log. Docker still sends all of a removed container's log."""
        return self._inode() != inode and Path(self._file).parent.exists()

    def _inode(self) -> int:
        with suppress(OSError):
            return os.stat(self._file).st_ino  # noqa: PTH116 - '' must not mean the working directory
        return 0

    async def _all_entries(self) -> AsyncGenerator[list[LogLine]]:
        files = await asyncio.to_thread(json_log.open_files, Path(self._file)) if self._file else []
        if not files:
            async with aclosing(self._entries({"tail": "all", "follow": "0"})) as received:
                async for entries in received:
                    yield entries
            return
        batches = json_log.read_entries(files)
        try:
            while (batch := await asyncio.to_thread(next, batches, None)) is not None:
                yield batch
        except OSError as error:
            raise RuntimeDriverError(f"cannot read {self._file}: {error}") from error
        finally:
            json_log.close_files(files)

    async def _entries(self, params: Mapping[str, str]) -> AsyncGenerator[list[LogLine]]:
        parser = TerminalParser() if self._tty else FrameParser()
        chunks = self._engine.stream(self._path, {"stdout": "1", "stderr": "1", "timestamps": "1", **params})
        async with aclosing(chunks):
            async for chunk in chunks:
                entries = [parse_line(*entry) for entry in parser.feed(chunk)]
                if entries and not entries[-1].timestamp and entries[-1].content.startswith(READ_FAILED):
                    yield entries[:-1]
                    raise RuntimeDriverError(entries[-1].content.decode(errors="replace").strip())
                yield entries
        if isinstance(parser, TerminalParser) and parser.rest():
            yield [parse_line("stdout", parser.rest())]
