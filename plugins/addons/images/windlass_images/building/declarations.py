"""Finds the file that declares a project's dependencies, and all else that their installation depends on. Blocks."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from windlass_images.building.errors import BuildError, Report
from windlass_images.building.packages import Document, Package
from windlass_images.building.sources import read_text
from windlass_images.image import digest_of

UV_LOCK = "uv.lock"
PYLOCK = "pylock.toml"
REQUIREMENTS = "requirements.txt"
PYPROJECT = "pyproject.toml"
OTHER_LOCKS = {
    "poetry.lock": "poetry export --output requirements.txt",
    "pdm.lock": "pdm export --prod --output requirements.txt",
    "Pipfile.lock": "pipenv requirements --hash > requirements.txt",
    "requirements.lock": "cp requirements.lock requirements.txt",
    "pylock.*.toml": "cp pylock.NAME.toml pylock.toml",
}
"""The lock files that are not read, and the command that converts each."""
INCLUDE = re.compile(r"^\s*(?:-[rc]|--requirement|--constraint)[=\s]*(\S+)", re.MULTILINE)
LOCAL_PATH = re.compile(
    r"""^\s*(?:(?:-[ef]|--editable|--find-links)[=\s]*|\S+\s*@\s*)?(?:file:(?://)?)?([^\s#;\[]+)"""
    r"""|\b(?:path|registry|editable|directory|url)\s*=\s*["']([^"':]+)["']""",
    re.MULTILINE,
)
"""What may be a path: the start of a line of requirements, or a value in TOML."""
FIND_LINKS = re.compile(r"find-links\s*=\s*\[([^\]]*)\]")
RESOLVER_VARIABLES = re.compile(
    r"UV_(\w*INDEX(_URL|_STRATEGY)?|FIND_LINKS|EXCLUDE_NEWER|CONSTRAINT|OVERRIDE|TORCH_BACKEND)"
)


def find_declaration(project: Package, report: Report) -> Path:
    """Return the file that the dependencies are installed from. Raises BuildError."""
    directory = project.directory
    candidates = [_uv_lock(directory), directory / PYLOCK, directory / REQUIREMENTS, directory / PYPROJECT]
    chosen = next((path for path in candidates if path.is_file()), None)
    if chosen is None:
        raise BuildError(f"{directory} has neither {PYPROJECT} nor {REQUIREMENTS}")
    if chosen.name == UV_LOCK and (directory / PYLOCK).is_file():
        report(f"warning: {directory / PYLOCK} is not read; the dependencies come from {UV_LOCK}")
    for pattern, command in OTHER_LOCKS.items():
        for lock in directory.glob(pattern):
            if chosen.name == PYPROJECT:
                raise BuildError(f"{lock} is not supported; convert it with `{command}`")
            report(f"warning: {lock} is not read; the dependencies come from {chosen.name}")
    if chosen.name == PYPROJECT:
        _check_static(project.pyproject)
    return chosen


def _uv_lock(directory: Path) -> Path:
    """Return where the project's uv.lock would be: in the workspace that it is a member of, or else in its directory."""
    for parent in directory.parents:
        member = re.escape(directory.relative_to(parent).as_posix())
        if re.search(rf'^source = {{ (editable|virtual) = "{member}" }}', read_text(parent / UV_LOCK), re.MULTILINE):
            return directory / UV_LOCK if (directory / UV_LOCK).is_file() else parent / UV_LOCK
    return directory / UV_LOCK


def _check_static(pyproject: Document) -> None:
    is_dynamic = "dependencies" in pyproject.get("project.dynamic", list[str]())
    has_other_source = pyproject.find("tool.poetry.dependencies") or any(
        (pyproject.path.parent / name).is_file() for name in ("setup.py", "setup.cfg", "Pipfile")
    )
    if is_dynamic or (has_other_source and pyproject.find("project") is None):
        raise BuildError(
            f"{pyproject.path} does not list the dependencies; add project.dependencies or a {REQUIREMENTS}"
        )


def fingerprint(project: Package, declaration: Path) -> dict[str, str]:
    """Return a value that changes whenever the same installation could give other packages, except by a new release."""
    found = {name: value for name, value in os.environ.items() if RESOLVER_VARIABLES.fullmatch(name)}
    pending = [declaration, project.pyproject.path, project.directory / "uv.toml"]
    while pending:
        path = Path(os.path.normpath(pending.pop()))
        name = os.path.relpath(path, project.directory)
        if name in found:
            continue
        if path.suffix == ".whl":
            found[name] = f"{path.stat().st_size} {path.stat().st_ctime_ns}"
            continue
        text = os.path.expandvars(read_text(path))
        found[name] = digest_of(os.fsencode(text))
        pending += [path.parent / included for included in INCLUDE.findall(text)]
        pending += _local_inputs(text, {path.parent, project.directory})
    return found


def _local_inputs(text: str, bases: set[Path]) -> Iterator[Path]:
    """Yield the wheels and pyproject.toml files that a declaration refers to, directly or by their directory."""
    mentioned = {first or second for first, second in LOCAL_PATH.findall(text)}
    for array in FIND_LINKS.findall(text):
        mentioned.update(re.findall(r"""["']([^"']+)["']""", array))
    for path in (base / name for base in bases for name in mentioned):
        with suppress(OSError, ValueError):  # most are no paths, and some are too long for one
            if path.suffix == ".whl" and path.is_file():
                yield path
            elif path.is_dir():
                yield from path.glob("*.whl")
                yield path / PYPROJECT
