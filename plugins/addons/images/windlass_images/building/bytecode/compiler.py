"""Compiles the files 0.py, 1.py and so on in a directory. It needs only the standard library of Python 3.8.

The file `PATHS` there lists their paths in the image. Each gets a .pyc file beside it, which is empty if the source is
invalid.
"""

from __future__ import annotations

import json
import os
import py_compile
import subprocess
import sys
from pathlib import Path

PATHS = "paths.json"
OPTIONS = ("-I", "-S", "-B", "-Wignore")
"""With these, no variable or package affects the result."""
MAX_WORKERS = 4
"""A container sees all CPUs of its node, but may have only 1 GiB."""
MODULES_PER_WORKER = 100


def compile_module(source: Path, path: str) -> None:
    """Write bytecode that Python checks against the source's hash, since a build command may still change that."""
    target = source.with_suffix(".pyc")
    mode = py_compile.PycInvalidationMode.CHECKED_HASH
    try:
        py_compile.compile(str(source), str(target), path, doraise=True, invalidation_mode=mode)
    except py_compile.PyCompileError:  # packages include templates, and code for other versions
        target.touch()


def main(directory: str, share: str = "") -> int:
    """Compile a worker's share of the files, or else start the workers. Return the exit code."""
    paths = json.loads(Path(directory, PATHS).read_bytes())
    if share:
        first, step = map(int, share.split("/"))
        for number in range(first, len(paths), step):
            compile_module(Path(directory, f"{number}.py"), paths[number])
        return 0
    count = min(MAX_WORKERS, os.cpu_count() or 1, len(paths) // MODULES_PER_WORKER + 1)
    command = [sys.executable, *OPTIONS, __file__, directory]
    workers = [subprocess.Popen([*command, f"{first}/{count}"]) for first in range(1, count)]  # noqa: S603 - this file
    main(directory, f"0/{count}")
    codes = [worker.wait() for worker in workers]
    return 1 if any(codes) else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
