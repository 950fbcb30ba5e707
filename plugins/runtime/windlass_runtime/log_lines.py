"""Join the pieces in which runtimes store long log lines."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from windlass.plugin.interfaces.runtime import LogLine

ROTATED_OUT = "the log was read too slowly, and rotation has deleted the next lines"
MAX_LINE_BYTES = 1 << 20
"""A longer line is passed on in pieces, so that memory stays bounded."""


class LineJoiner:
    """Joins pieces per stream. A line has the timestamp of its first piece."""

    def __init__(self) -> None:
        self._unfinished: dict[str, LogLine] = {}

    def feed(self, pieces: Iterable[LogLine]) -> Iterator[LogLine]:
        """Yield the lines that these pieces complete."""
        for piece in pieces:
            head = self._unfinished.pop(piece.stream, None)
            line = replace(head, content=head.content + piece.content) if head else piece
            if line.content.endswith(b"\n") or len(line.content) >= MAX_LINE_BYTES:
                yield line
            else:
                self._unfinished[line.stream] = line

    def flush(self) -> Iterator[LogLine]:
        """Yield the lines that have no newline yet."""
        unfinished = self._unfinished
        self._unfinished = {}
        yield from unfinished.values()
