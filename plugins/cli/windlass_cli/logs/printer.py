"""Prints log lines: unchanged into a pipe or a file, and as filtered text on a terminal."""

import re
import sys
from itertools import cycle
from typing import Protocol

from windlass.commands import echo_styled
from windlass_cli.logs.sources import Source

COLOURS = ("cyan", "green", "yellow", "magenta", "blue")
DECORATION = re.compile(r"\x1b\[[0-9;]*m|\r?\n\Z")
"""A program's own colours, which the filter would show as escapes, and the end of the line."""
REDRAWING = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|\A.*\r(?=[^\r\n])|\r?\n\Z")
"""The same, and also cursor movements and the text that a progress bar has overwritten."""


class Labelled(Protocol):
    """The origin of a line: a container, or a process of a node."""

    @property
    def label(self) -> str:
        """The prefix of its lines."""


class Printer:
    """Prints lines.

    `timestamps` is whether the user wants to see them. With `redraws`, a terminal gets a line's last state.
    """

    def __init__(self, *, prefixes: bool, timestamps: bool, colours: bool = True, redraws: bool = False) -> None:
        self._hidden = REDRAWING if redraws else DECORATION
        self.timestamps = timestamps
        self.merged_until: dict[Source, bytes] = {}
        """The timestamp of each container's latest merged line, after which following continues."""
        self._prefixes = prefixes
        self._has_colours = colours
        self._colours: dict[Labelled, str] = {}
        self._next_colour = cycle(COLOURS)
        self._is_terminal = sys.stdout.isatty()

    def print_stamped(self, source: Labelled, line: bytes) -> None:
        """Print a line that begins with a timestamp."""
        self.print(source, line if self.timestamps else line.partition(b" ")[2])

    def print(self, source: Labelled, line: bytes) -> None:
        """Print a line. It may stay in a buffer until `flush`."""
        prefix = f"[{source.label}] " if self._prefixes else ""
        if isinstance(source, Source) and source.prefix is not None:
            prefix = source.prefix
        if self._is_terminal:
            styled = (prefix, self._colour(source)) if self._has_colours else prefix
            echo_styled(styled, self._hidden.sub("", line.decode(errors="backslashreplace")))
        elif prefix:
            sys.stdout.buffer.write(prefix.encode() + line.removesuffix(b"\n") + b"\n")
        else:
            sys.stdout.buffer.write(line)

    def flush(self) -> None:
        """Write buffered lines."""
        sys.stdout.buffer.flush()

    def _colour(self, source: Labelled) -> str:
        if source not in self._colours:
            self._colours[source] = next(self._next_colour)
        return self._colours[source]
