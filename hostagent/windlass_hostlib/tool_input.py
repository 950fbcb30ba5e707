"""Passes a script to a tool so that it arrives whole."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from windlass.plugin.hostfs.descriptors import memfd_create


@contextmanager
def whole_input(text: str) -> Iterator[int]:
    """Yield the `stdin` for a subprocess: a file in memory that contains `text`. Raises OSError.

    A pipe would end early if this process is killed, and nft commits whatever it has read if that is valid.
    """
    if not text:
        yield subprocess.DEVNULL
        return
    with os.fdopen(memfd_create("input"), "w+b") as file:
        file.write(text.encode(errors="replace"))
        file.flush()
        file.seek(0)
        yield file.fileno()
