"""Filters what commands print, because much of it is text that nodes and tenants wrote.

A terminal interprets control characters: they can hide or overwrite lines, set the title or fill the clipboard. The
filter replaces `sys.stdout` and `sys.stderr`, so no command has to remember it.
"""

import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, redirect_stderr, redirect_stdout
from typing import Any, TextIO

CONTROLS = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
"""C0 and C1 controls except tab and newline, and the characters that reorder bidirectional text."""


class _Filter:
    """A text stream that shows control characters as Python escapes."""

    def __init__(self, stream: TextIO) -> None:
        self.unfiltered = stream

    def write(self, text: str) -> int:
        self.unfiltered.write(CONTROLS.sub(lambda found: ascii(found.group())[1:-1], text))
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        self.write("".join(lines))

    def isatty(self) -> bool:
        """Keep libraries from sending colours, which would be escaped too."""
        return False

    def __getattr__(self, name: str) -> Any:
        return getattr(self.unfiltered, name)


@contextmanager
def _redirected(stdout: Any, stderr: Any) -> Iterator[None]:
    with redirect_stdout(stdout), redirect_stderr(stderr):
        yield


def filtered_output() -> AbstractContextManager[None]:
    """Escape control characters in stdout and stderr. A stream is None if the process started with it closed."""
    return _redirected(*(stream and _Filter(stream) for stream in (sys.stdout, sys.stderr)))


def unfiltered_output() -> AbstractContextManager[None]:
    """Suspend the filter, for a third party's command, which may draw on the terminal."""
    return _redirected(*(getattr(stream, "unfiltered", stream) for stream in (sys.stdout, sys.stderr)))
