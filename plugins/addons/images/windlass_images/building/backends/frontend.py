"""Has a backend build a package's wheel, inside the image. It needs only the standard library of Python 3.8.

The arguments are the request as JSON, the output directory, the package's directory, and the directories of all code.
The output has `source/`, with the files to add to the package's directory, `wheel/`, with the rest of the wheel, and
`result.json`. Its paths are relative to the package. It has either the backend's further `requires`, or these:

    inputs    the files that the result depends on, or null for all
    roots     the directories from which the wheel's modules come
    failure   why there is no wheel

The wheel is split because the package is installed in place: a file that the wheel only copies must keep coming from
the source, so that an edit of it needs no new build. `readings` finds out which files the backend has used.
"""

from __future__ import annotations

import importlib
import importlib.util
import json
import os
import re
import shutil
import subprocess
import sys
import traceback
import zipfile
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from windlass_images.building.backends.readings import Readings

LEFTOVERS = re.compile(r"(build|dist|target|\.[^/]+)/|(.*/)?(node_modules|__pycache__|[^/]+\.egg-info)/")


def start_readings(tops: list[str]) -> Readings:
    """Start to record which files below these directories are opened.

    The image has no Windlass, so `readings.py` is loaded by its path. It stays out of `sys.path` and `sys.modules`,
    where it could hide a module of the project with the same name.
    """
    spec = importlib.util.spec_from_file_location("readings", Path(__file__).with_name("readings.py"))
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    readings: Readings = module.Readings(tops)
    return readings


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
    readings = start_readings(tops)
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
    # Take these now: the steps below open the sources too, which must not count as a use.
    used = readings.used()
    opened = {os.path.relpath(path) for path in readings.opened}
    copied_once = set(filter(readings.is_copied_once, opened))
    is_complete = readings.is_complete
    if "failure" in answer:
        return {**answer, "inputs": sorted(opened) if is_complete else None}
    after = source_files()
    unchanged = {path for path in after if before.get(path) == after[path]}
    for path in after.keys() - unchanged:  # what the backend has generated among the sources
        if not LEFTOVERS.match(path):
            (output / "source" / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, output / "source" / path)
    with zipfile.ZipFile(built) as wheel:
        roots = find_roots(wheel, list(before.keys() & after.keys()))
        copies = split_wheel(wheel, roots, unchanged, output)
    built.unlink()
    # The backend may have used an intermediate copy, such as build/lib/NAME. Its path ends with the name in the wheel.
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
