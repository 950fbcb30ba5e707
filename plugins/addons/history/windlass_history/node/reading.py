"""Reads a container's log from the archive. It blocks, and has one chunk and one line in memory at a time."""

import sqlite3
import zlib
from collections.abc import Collection, Iterator, Sequence
from itertools import groupby, islice

from windlass.errors import NotFoundError
from windlass_history.node.archive import Archive
from windlass_history.node.entries import Entry, parse, stamp_of
from windlass_hostlib.workers import LogOptions

MAX_LINE_BYTES = 4 << 20
"""A longer line is passed on in parts, each of which counts as a line for `tail`."""
BLOCK_BYTES = 64 << 10
MAX_SENTENCES = 10


class Reader:
    """One request. Raises NotFoundError if nothing is left, and OSError."""

    def __init__(self, archive: Archive, uid: str, container: str, options: LogOptions) -> None:
        self._archive = archive
        self._options = options
        # The upper limit keeps the time within the years that `datetime` can represent.
        self._since = stamp_of(min(max(options.since, 0), 2**37))
        runs = archive.rows("SELECT * FROM runs WHERE uid = ? AND container = ? ORDER BY attempt, id", uid, container)
        self._runs = runs[-2:-1] if options.previous else runs
        query = "SELECT id, run, newest, gap FROM chunks WHERE uid = ? AND run = ? ORDER BY id"
        chunks = [chunk for run in self._runs for chunk in archive.rows(query, uid, run["id"])]
        if not (archive.max_bytes and archive.rows("SELECT 1 FROM pods WHERE uid = ?", uid)):
            raise NotFoundError(f"this node has no logs of the pod with uid {uid}")
        removed = [run["removed_why"] for run in self._runs if run["removed_why"]]
        if not chunks and removed:
            raise NotFoundError(f"the logs of container {container} were removed {removed[-1]}")
        self._chunks = [chunk for chunk in chunks if chunk["newest"].encode() >= self._since]
        self._has_whole_tail = options.tail >= 0 and self._keep_tail()

    def _keep_tail(self) -> bool:
        """Drop the chunks before the last lines. Return whether there are more lines than were requested."""
        lines = 0
        for index in reversed(range(len(self._chunks))):
            entries = self._entries(self._chunks[index])
            lines += sum(1 for stamp, _, content in entries if stamp >= self._since and content.endswith(b"\n"))
            if lines > self._options.tail:  # one more, since the first may have begun in an earlier chunk
                self._chunks = self._chunks[index:]
                return True
        return False

    def missing(self, current: Collection[str], problem: str) -> list[str]:
        """Describe what the response lacks. `current` has the existing containers, and `problem` a copy's error."""
        chunks = self._chunks[1:] if self._has_whole_tail else self._chunks
        since = self._since.decode()
        found = []
        if not self._has_whole_tail:
            removed = [run for run in self._runs if (run["removed_until"] or "") >= since]
            found += [f"lines up to {run['removed_until']} were removed {run['removed_why']}" for run in removed[-1:]]
        found += [
            f"{_lines_after(chunk['gap'])} may be missing: the runtime rotated its files before they were copied"
            for chunk in chunks
            if chunk["gap"] is not None
        ]
        first_run = self._chunks[0]["run"] if self._chunks and (self._has_whole_tail or self._options.since) else 0
        for run in self._runs:
            exists = run["container_id"] in current
            if not run["is_complete"] and (problem or not exists) and run["id"] >= first_run:
                why = problem if exists else "the container was removed before they could be copied"
                found.append(f"{_lines_after(run['newest'])} of attempt {run['attempt']} may be missing: {why}")
        if len(found) > MAX_SENTENCES:
            found[MAX_SENTENCES:] = [f"{len(found) - MAX_SENTENCES} more parts may be missing"]
        return found

    def _entries(self, chunk: sqlite3.Row) -> Iterator[Entry]:
        rows = self._archive.rows("SELECT format, data FROM chunks WHERE id = ?", chunk["id"])
        if not rows:
            raise OSError(f"lines up to {chunk['newest']} were removed during this request")
        try:
            return parse(rows[0]["format"], zlib.decompress(rows[0]["data"]))
        except zlib.error as error:
            raise OSError(f"the lines up to {chunk['newest']} are damaged: {error}") from error

    def _joined(self, chunks: Sequence[sqlite3.Row]) -> Iterator[Entry]:
        """Yield one run's lines. A line has the time of its first entry."""
        unfinished: dict[bytes, tuple[bytes, bytearray]] = {}
        for chunk in chunks:
            for entry in self._entries(chunk):
                stamp, stream, content = entry
                if content.endswith(b"\n") and stream not in unfinished:
                    yield entry
                    continue
                stamp, line = unfinished.setdefault(stream, (stamp, bytearray()))
                line += content
                if content.endswith(b"\n") or len(line) >= MAX_LINE_BYTES:
                    del unfinished[stream]
                    yield stamp, stream, bytes(line)
        yield from ((stamp, stream, bytes(line)) for stream, (stamp, line) in unfinished.items() if line)

    def _lines(self) -> Iterator[tuple[int, Entry]]:
        for run, chunks in groupby(self._chunks, lambda chunk: int(chunk["run"])):
            yield from ((run, line) for line in self._joined(list(chunks)) if line[0] >= self._since)

    def blocks(self) -> Iterator[bytes]:
        """Yield the response's body. Raises OSError after an error line, so that the response stays incomplete."""
        options = self._options
        block = bytearray()
        skipped = max(0, sum(1 for _ in self._lines()) - options.tail) if options.tail >= 0 else 0
        left = options.limit_bytes if options.limit_bytes >= 0 else 2**62
        open_line = None  # the run and the stream of a line that has no newline yet
        try:
            for run, (stamp, stream, content) in islice(self._lines(), skipped, None):
                if open_line != (run, stream):
                    if open_line:
                        block += b"\n"
                    if options.timestamps:
                        block += stamp + b" "
                block += content
                open_line = None if content.endswith(b"\n") else (run, stream)
                if len(block) >= min(left, BLOCK_BYTES):
                    yield bytes(block[:left])
                    left -= len(block)
                    block.clear()
                    if left <= 0:
                        return
        except OSError as error:  # too late for an HTTP error
            block += f"failed to read the log: {error}\n".encode()
            yield bytes(block[:left])
            raise
        yield bytes(block[:left])


def _lines_after(stamp: str) -> str:
    return f"lines after {stamp}" if stamp else "the first lines"
