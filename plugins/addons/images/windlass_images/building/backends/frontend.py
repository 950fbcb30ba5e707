"""Has a backend build a package's wheel, inside the image. It needs only the standard library of Python 3.8.

The arguments are the request as JSON, the output directory, the package's directory, and the directories of all code.
The output has `source/`, with the files to add to the package's directory, `wheel/`, with the rest of the wheel, and
`result.json`. Its paths are relative to the package. It has either the backend's further `requires`, or these:

    inputs    the files that the result depends on, or null for all
    roots     the directories from which the wheel's modules come
    failure   why there is no wheel
"""

from __future__ import annotations

import contextlib
import importlib
import json
import os
import re
import shutil
import struct
import subprocess
import sys
import threading
import traceback
import zipfile
from collections import Counter
from pathlib import Path
from types import FrameType
from typing import Any

IN_OPEN = 0x20
IN_CLOSE = 0x18
"""Without these events between them, inotify would merge two openings of a file."""
IN_Q_OVERFLOW = 0x4000
EVENT = struct.Struct("iIII")
FILE_LIBRARIES = re.compile(r"(shutil|pathlib|zipfile)\b")
COPYING_MODULES = re.compile(
    r"(setuptools|distutils|wheel|hatchling|flit_core|poetry|pdm|mesonpy|scikit_build_core)\b.*(file_util|wheel|wheelfile|_pathutil)"
)
LEFTOVERS = re.compile(r"(build|dist|target|\.[^/]+)/|(.*/)?(node_modules|__pycache__|[^/]+\.egg-info)/")


class Readings:
    """Finds the files that any process has opened more often than the backend has copied them.

    A backend opens every module to pack it. That does not make the module an input, but any further use of the module
    or of an intermediate copy does. An unknown way of copying counts as a use, which only costs time.
    """

    def __init__(self, tops: list[str]) -> None:
        self.opened: Counter[str] = Counter()
        self.is_complete = False
        self._copied: Counter[str] = Counter()
        self._directories: dict[int, str] = {}
        self._lock = threading.Lock()
        with contextlib.suppress(ImportError, OSError):
            import ctypes  # noqa: PLC0415 - some images lack it

            self._libc = ctypes.CDLL(None)
            self._descriptor = self._libc.inotify_init1(os.O_CLOEXEC | os.O_NONBLOCK)
            self.is_complete = True
            for directory in [path for top in tops for path, _, _ in os.walk(top)]:
                self._watch(directory)
            os.listdir(tops[0])
            self._drain()
            if not self.opened:  # the file system reports nothing
                self.is_complete = False
            sys.addaudithook(self._audit)

    def used(self) -> set[str]:
        """Return the absolute paths so far."""
        self._drain()
        return set(self.opened - self._copied)

    def is_copied_once(self, source: str) -> bool:
        """Return whether a source file was opened for one copy only. A second one has another name."""
        path = os.path.abspath(source)
        return self.opened[path] == 1 and self._copied[path] == 1

    def _watch(self, directory: str) -> None:
        watch = self._libc.inotify_add_watch(self._descriptor, os.fsencode(directory), IN_OPEN | IN_CLOSE)
        self._directories[watch] = directory
        if watch < 0 and os.path.isdir(directory):
            self.is_complete = False

    def _audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event in ("open", "os.scandir", "os.listdir"):
            self._drain()  # the kernel's queue is short
        # Only `os.open` has no mode. It would count a file twice when it is the opener of `open`.
        if event != "open" or not arguments[1] or isinstance(arguments[0], int):
            return
        if is_copying(sys._getframe().f_back):  # noqa: SLF001 - it is documented
            path = os.path.realpath(os.fsdecode(arguments[0]))
            self._watch(os.path.dirname(path))
            self._copied[path] += 1

    def _drain(self) -> None:
        with self._lock, contextlib.suppress(BlockingIOError):
            while self.is_complete:
                events = os.read(self._descriptor, 1 << 16)
                offset = 0
                while offset < len(events):
                    watch, mask, _, size = EVENT.unpack_from(events, offset)
                    offset += EVENT.size + size
                    if mask & IN_Q_OVERFLOW:
                        self.is_complete = False
                    elif mask & IN_OPEN:
                        name = os.fsdecode(events[offset - size : offset].rstrip(b"\0"))
                        self.opened[os.path.join(self._directories[watch], name)] += 1


def is_copying(frame: FrameType | None) -> bool:
    """Return whether the code that opens a file is moving it towards the wheel."""
    while frame and FILE_LIBRARIES.match(frame.f_globals.get("__name__", "")):
        archive = frame.f_locals.get("self")
        if isinstance(archive, zipfile.ZipFile) and str(archive.filename).endswith(".whl"):
            return True
        frame = frame.f_back
    return bool(frame and COPYING_MODULES.fullmatch(frame.f_globals.get("__name__", "")))


def load_backend(request: dict[str, Any]) -> Any:
    """Import the object that has the hooks."""
    sys.path[:0] = [os.path.abspath(path) for path in request["path"]]
    module, _, attributes = request["backend"].partition(":")
    backend = importlib.import_module(module)
    for name in filter(None, attributes.split(".")):
        backend = getattr(backend, name)
    return backend


def source_files() -> dict[str, int]:
    """Return the time of the last change of each file below the working directory."""
    paths = (os.path.join(parent, name)[2:] for parent, _, names in os.walk(".") for name in names)
    return {path: os.stat(path).st_ctime_ns for path in paths if os.path.isfile(path)}


def find_roots(wheel: zipfile.ZipFile, sources: list[str]) -> dict[str, str]:
    """Return the source directory of each top-level name of the wheel: the one with most of its files."""
    names = set(wheel.namelist())
    votes: Counter[tuple[str, str]] = Counter()
    for source in sorted(sources, key=lambda path: (path.count("/"), path)):
        parts = source.split("/")
        for depth in range(len(parts)):
            name = "/".join(parts[depth:])
            # An earlier build may have left copies. A .pth file works only in site-packages.
            is_candidate = (
                name in names
                and not LEFTOVERS.match(source)
                and not parts[depth].endswith((".pth", ".dist-info", ".data"))
            )
            if is_candidate and (depth == 0 or Path(source).read_bytes() == wheel.read(name)):
                votes[parts[depth], "/".join(parts[:depth])] += 1
    return {top: root for (top, root), _ in reversed(votes.most_common())}


def split_wheel(wheel: zipfile.ZipFile, roots: dict[str, str], unchanged: set[str], output: Path) -> dict[str, str]:
    """Write the files that the source lacks. Return the others: the name in the wheel of each source file."""
    copies = {}
    for info in wheel.infolist():
        root = roots.get(info.filename.split("/")[0])
        source = os.path.relpath(os.path.realpath(os.path.join(root or "", info.filename)))
        if info.is_dir():
            continue
        if root is not None and source in unchanged and Path(source).read_bytes() == wheel.read(info):
            copies[source] = info.filename
            continue
        path = wheel.extract(info, output / "wheel" if root is None else output / "source" / root)
        os.chmod(path, 0o755 if info.external_attr >> 16 & 0o100 else 0o644)
    return copies


def build(request: dict[str, Any], output: Path, tops: list[str]) -> dict[str, Any]:
    """Build the package in the working directory, and return the result."""
    before = source_files()
    directory = os.getcwd()
    readings = Readings(tops)
    try:
        # Each hook expects a process of its own.
        subprocess.run([sys.executable, "-I", "-B", __file__, json.dumps(request), str(output)], check=True)  # noqa: S603
        answer: dict[str, Any] = json.loads((output / "result.json").read_text())
        if set(answer.get("requires", ())) - set(request["requires"]):
            return answer
        if "failure" not in answer:
            built = output / load_backend(request).build_wheel(str(output))
    except (Exception, SystemExit) as error:  # noqa: BLE001 - a backend may raise anything
        answer = failure(error)
    os.chdir(directory)
    used = readings.used()
    opened = {os.path.relpath(path) for path in readings.opened}
    copied_once = set(filter(readings.is_copied_once, opened))
    is_complete = readings.is_complete
    if "failure" in answer:
        return {**answer, "inputs": sorted(opened) if is_complete else None}
    after = source_files()
    unchanged = {path for path in after if before.get(path) == after[path]}
    for path in after.keys() - unchanged:
        if not LEFTOVERS.match(path):
            (output / "source" / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, output / "source" / path)
    with zipfile.ZipFile(built) as wheel:
        roots = find_roots(wheel, list(before.keys() & after.keys()))
        copies = split_wheel(wheel, roots, unchanged, output)
    built.unlink()
    endings = {path.split("/", depth)[-1] for path in used for depth in range(path.count("/") + 1)}
    only_copied = {source for source, name in copies.items() if name not in endings and source in copied_once}
    # A file that the result hides is an input even if nothing has read it, or an edit of it would have no effect.
    hidden = {path for path in before if (output / "source" / path).exists()}
    inputs = (opened - only_copied) | hidden
    return {"roots": sorted(set(roots.values())), "inputs": sorted(inputs) if is_complete else None}


def failure(error: BaseException) -> dict[str, Any]:
    """Log the exception that is being handled, and return it as a result."""
    if not isinstance(error, SystemExit):
        traceback.print_exc(limit=-3)
    return {"failure": f"{type(error).__name__}: {error}".splitlines()[0]}


def requirements(request: dict[str, Any]) -> dict[str, Any]:
    """Return what the backend needs for this package, as a result."""
    try:
        return {"requires": list(getattr(load_backend(request), "get_requires_for_build_wheel", list)())}
    except (Exception, SystemExit) as error:  # noqa: BLE001 - as above
        return failure(error)


def main() -> None:
    """Write the result. Without directories, that has only the requirements."""
    request = json.loads(sys.argv[1])
    output = Path(sys.argv[2])
    directories = sys.argv[3:]
    del sys.argv[1:]
    if directories:
        os.chdir(directories[0])
    result = build(request, output, directories[1:]) if directories else requirements(request)
    (output / "result.json").write_text(json.dumps(result))


if __name__ == "__main__":
    main()
