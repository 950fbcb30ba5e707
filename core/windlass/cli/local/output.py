"""Progress and warnings from library modules, which do not import click.

The `windlass` command escapes control characters in both streams. Each line is one write, because threads print too.
"""

import sys
from typing import TextIO


def report(text: str) -> None:
    """Print a result or a decision on standard output."""
    _write(sys.stdout, text)


def progress(text: str) -> None:
    """Print on standard error what a command is waiting for."""
    _write(sys.stderr, text)


def warn(text: str) -> None:
    """Print a warning on standard error."""
    _write(sys.stderr, f"warning: {text}")


def _write(stream: TextIO | None, text: str) -> None:
    if stream is None:  # the process started with it closed
        return
    stream.write(f"{text}\n")
    stream.flush()
