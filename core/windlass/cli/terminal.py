"""Filters what commands print, because much of it is text that nodes and tenants wrote.

A terminal interprets control characters: they can hide or overwrite lines, set the title or fill the clipboard. The
filter replaces `sys.stdout` and `sys.stderr`, so no command has to remember it. It changes only what is written:
`isatty`, `fileno` and the other attributes are those of the real stream.
"""

import codecs
import io
import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, redirect_stderr, redirect_stdout
from functools import cached_property
from typing import Any, BinaryIO, TextIO

import click

CONTROLS = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
"""C0 and C1 controls except tab and newline, and the characters that reorder bidirectional text."""
LABEL_STYLES = {"windlass": "red", "error": "red", "warning": "yellow", "hint": "cyan", "fix": "cyan", "note": "cyan"}
_SURROGATES = r"[\ud800-\udfff]"
"""In the C locale, Python writes these as raw bytes, which can form a control character."""
_LABEL = rf"(?m)^( *(?:{'|'.join(LABEL_STYLES)}):)"
_remembered_terminals: list[TextIO] = []


def escaped(text: str) -> str:
    """Return a text with its control characters as Python escapes."""
    return CONTROLS.sub(_as_escape, text)


def _as_escape(found: re.Match[str]) -> str:
    return ascii(found.group())[1:-1]


def is_terminal(stream: TextIO | None) -> bool:
    """Return whether a standard stream is a terminal. It is None if the process started with it closed."""
    return stream is not None and (stream.isatty() or _unfiltered(stream) in _remembered_terminals)


@contextmanager
def remembered_terminals() -> Iterator[None]:
    """Let `is_terminal` stay true after a hang-up. A command would otherwise skip a question, as for a script."""
    count = len(_remembered_terminals)
    streams = [stream for stream in (sys.stdin, sys.stdout, sys.stderr) if is_terminal(stream)]
    _remembered_terminals.extend(map(_unfiltered, streams))
    try:
        yield
    finally:
        del _remembered_terminals[count:]


class _Filter:
    """A text stream that shows control characters as Python escapes."""

    def __init__(self, stream: TextIO) -> None:
        self.unfiltered = stream
        # click takes ASCII for a mistake, and would write UTF-8 to the buffer, past this filter.
        if isinstance(stream, io.TextIOWrapper) and codecs.lookup(stream.encoding).name == "ascii":
            stream.reconfigure(encoding="utf-8", errors=stream.errors)

    def write(self, text: str) -> int:
        shown = text
        if self.unfiltered.isatty():
            # Libraries send colours to a terminal. They cannot be told from a tenant's, and as escapes they are
            # clutter.
            shown = re.sub(_SURROGATES, _as_escape, click.unstyle(text))
        self.unfiltered.write(escaped(shown))
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        self.write("".join(lines))

    @cached_property
    def buffer(self) -> BinaryIO | _ByteFilter:
        """The binary stream. A pipe or a file gets bytes unchanged."""
        return _ByteFilter(self) if self.unfiltered.isatty() else self.unfiltered.buffer

    def __getattr__(self, name: str) -> Any:
        return getattr(self.unfiltered, name)


class _ByteFilter:
    """A binary stream that writes through the filter.

    A character that is split between two writes appears as escapes.
    """

    def __init__(self, text: _Filter) -> None:
        self._text = text

    def write(self, data: bytes) -> int:
        self._text.write(str(data, self._text.encoding, "backslashreplace"))
        return len(data)

    def writelines(self, lines: Iterable[bytes]) -> None:
        self.write(b"".join(lines))

    def flush(self) -> None:
        self._text.flush()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._text.unfiltered.buffer, name)


@contextmanager
def filtered_output() -> Iterator[None]:
    """Escape control characters in stdout and stderr."""
    streams = {name: getattr(sys, name) for name in ("stdout", "stderr")}
    filters = {name: _Filter(stream) for name, stream in streams.items() if stream is not None}
    for name, stream in filters.items():
        setattr(sys, name, stream)
    try:
        yield
    finally:
        for name, stream in filters.items():
            # After a closed pipe, click wraps the streams so that the flush at exit is silent. Its wrappers must stay.
            if getattr(sys, name) is stream:
                setattr(sys, name, stream.unfiltered)


def _unfiltered(stream: TextIO) -> TextIO:
    return getattr(stream, "unfiltered", stream)


@contextmanager
def _redirected(stdout: TextIO, stderr: TextIO) -> Iterator[None]:
    with redirect_stdout(stdout), redirect_stderr(stderr):
        yield


def unfiltered_output() -> AbstractContextManager[None]:
    """Suspend the filter, for a command that draws on the terminal or passes bytes through."""
    return _redirected(_unfiltered(sys.stdout), _unfiltered(sys.stderr))


def echo_styled(*parts: str | tuple[str, str], err: bool = False) -> None:
    """Print a line, in colour if it goes to a terminal and NO_COLOR is not set.

        echo_styled(("error:", "red"), " the image was not found")

    A pair is a text and its style: `bold`, `dim` or a colour of `click.style`. Control characters in the texts are
    escaped.
    """
    stream = _unfiltered(sys.stderr if err else sys.stdout)  # suspending the filter would affect other threads
    line = "".join(escaped(part) if isinstance(part, str) else _styled(*part) for part in parts)
    has_colour = False
    if is_terminal(stream):
        line = re.sub(_SURROGATES, _as_escape, line)
        has_colour = _wants_colour()
    click.echo(line, file=stream, err=err, color=has_colour)


def _wants_colour() -> bool:
    context = click.get_current_context(silent=True)
    if context is not None and context.color is False:
        return False
    return not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"


def report(message: str, *, err: bool = False) -> None:
    """Print a message, with labels such as `warning:` at the start of its lines in colour."""
    parts = re.split(_LABEL, message)  # every second part is a label
    echo_styled(*((part, LABEL_STYLES[part.strip(" :")]) if at % 2 else part for at, part in enumerate(parts)), err=err)


def _styled(text: str, style: str) -> str:
    colour = None if style in ("bold", "dim") else style
    return click.style(escaped(text), fg=colour, bold=style == "bold" or None, dim=style == "dim" or None)
