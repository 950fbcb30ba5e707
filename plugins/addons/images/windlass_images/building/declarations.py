"""Finds the file that declares a project's dependencies, and all else that their installation depends on. Blocks."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path

from windlass_images.building.errors import BuildError, Report
from windlass_images.building.indexes import RESOLVER_VARIABLES, index_variables
from windlass_images.building.packages import PYPROJECT, Document, Package, normalized
from windlass_images.building.requirements import INCLUDE, read_requirements, split_directories
from windlass_images.building.scripts import find_script, inline_metadata, script_project
from windlass_images.building.settings import Settings
from windlass_images.building.setup_files import has_setup
from windlass_images.building.sources import read_text
from windlass_images.image import digest_of

UV_LOCK = "uv.lock"
PYLOCK = "pylock.toml"
REQUIREMENTS = "requirements.txt"
POETRY_LOCK = "poetry.lock"
PDM_LOCK = "pdm.lock"
PIPENV_LOCK = "Pipfile.lock"
EXPORTED = (POETRY_LOCK, PDM_LOCK, PIPENV_LOCK)
"""The lock files that their own tools convert to requirements."""
PRECEDENCE = (UV_LOCK, PYLOCK, REQUIREMENTS, *EXPORTED, "requirements.lock")
LOCKS = (UV_LOCK, "pylock*.toml", *EXPORTED, "requirements.lock", "pixi.lock", "conda-lock.yml")
CHOOSE = "choose a file with --dependencies, or with `dependencies` in [tool.windlass.build]"
LOCAL_PATH = re.compile(
    r"""^\s*(?:(?:-[ef]|--editable|--find-links)[=\s]*|\S+\s*@\s*)?(?:file:(?://)?)?([^\s#;\[]+)"""
    r"""|\b(?:path|registry|editable|directory|url|file)["']?\s*[=:]\s*["']([^"':]+)["']""",
    re.MULTILINE,
)
"""What may be a path: the start of a line of requirements, or a value in TOML or JSON."""
PASSWORD = re.compile(r"https?://[^\s/:@]*:[^\s/@$]+@")
ARCHIVES = (".whl", ".tar.gz", ".zip")
FIND_LINKS = re.compile(r"find-links\s*=\s*\[([^\]]*)\]")


class Format(Enum):
    """How a declaration is read."""

    UV_LOCK = auto()
    PYLOCK = auto()
    EXPORTED = auto()
    REQUIREMENTS = auto()
    UNLOCKED = auto()


@dataclass(frozen=True, slots=True)
class Declaration:
    """The file that a project's dependencies are installed from, and the optional ones that are chosen.

    `local` has the local packages that are needed, with their extras, once their backends have described them.
    """

    project: Package
    path: Path
    extras: Sequence[str] = ()
    groups: Sequence[str] = ()
    local: Mapping[Package, frozenset[str]] = field(default_factory=dict)

    def requirements(self) -> str:
        """Return the text of a requirements file, or '' for another format."""
        return read_requirements(self.path, self.project.directory) if self.format is Format.REQUIREMENTS else ""

    def requested_packages(self) -> dict[Path, frozenset[str]]:
        """Return the directories that pip would be asked to install, with their extras. A lock file gives none."""
        if self.format is Format.UNLOCKED:
            return {self.project.directory: frozenset(map(normalized, self.extras))}
        _, directories = split_directories(self.requirements(), self.project.directory)
        return {path.resolve(): extras for path, extras in directories.items()}

    def lists_project(self) -> bool:
        """Return whether the project itself is among the packages to install."""
        if self.format in (Format.UNLOCKED, Format.REQUIREMENTS):
            return self.project.directory in self.requested_packages()
        return any(path in (".", "./") for _, path in LOCAL_PATH.findall(read_text(self.path)))

    def selection(self, extra_option: str = "--extra", group_option: str = "--group") -> list[str]:
        """Return a tool's options for the extras and the groups."""
        return [f"{extra_option}={name}" for name in self.extras] + [f"{group_option}={name}" for name in self.groups]

    @property
    def format(self) -> Format:
        """The format, by the file's name."""
        name = self.path.name
        if self.path == self.project.pyproject.path:
            return Format.UNLOCKED
        if name in (UV_LOCK, f"{self.project.pyproject.path.name}.lock"):
            return Format.UV_LOCK
        if name in EXPORTED:
            return Format.EXPORTED
        return Format.PYLOCK if self.path.match("pylock*.toml") else Format.REQUIREMENTS


def find_project(directory: Path, script: str) -> Package:
    """Return the project in a directory. Raises BuildError.

    A script that has inline metadata, or is outside any project, is a project by itself.
    """
    if script and inline_metadata(directory / script) is not None:
        return script_project(directory / script)
    project = Package(directory, script=script)
    if project.pyproject.find("project") is not None or any((directory / name).is_file() for name in PRECEDENCE):
        return project
    path = directory / script if script else find_script(directory)
    return script_project(path) if path else project


def find_declaration(project: Package, settings: Settings, report: Report) -> Declaration:
    """Return the chosen file, or else the first that the project has. Raises BuildError."""
    directory = project.directory
    own = project.pyproject.path
    chosen = settings.dependencies
    if chosen and not (directory / chosen).is_file():
        raise BuildError(f"the file of dependencies {directory / chosen} does not exist")
    candidates, locks = _dependency_files(project)
    path = directory / chosen if chosen else next((path for path in (*candidates, own) if path.is_file()), None)
    if path in (None, own) and locks and not chosen:
        raise BuildError(f"{locks[0]} is not read by default; {CHOOSE}")
    has_backend = own.name == PYPROJECT and settings.backend is not False and _has_backend(project)
    if path is None and has_backend:
        path = own
    if path is None:
        raise BuildError(
            f"{directory} has neither {PYPROJECT} nor {REQUIREMENTS}, nor a setup.py or a script with inline metadata; "
            f"{CHOOSE}, or write a Dockerfile"
        )
    for lock in locks:
        if not chosen and lock != path:
            report(f"warning: {lock} is not read; the dependencies come from {path.name}. To change that, {CHOOSE}")
    _report_passwords((path, own, directory / "Pipfile"), report)
    if path == own and not has_backend:
        _check_static(project.pyproject)
    declaration = Declaration(project, path, settings.extras, settings.groups)
    if declaration.selection() and path.name not in (UV_LOCK, POETRY_LOCK, PDM_LOCK, PYPROJECT):
        raise BuildError(f"`extras` and `groups` do not apply to {path}; add the packages to it, or {CHOOSE}")
    return declaration


def _dependency_files(project: Package) -> tuple[list[Path], list[Path]]:
    """Return the files that are read by default, in order of precedence, and all lock files that exist."""
    own = project.pyproject.path
    if own.name != PYPROJECT:  # the project is a script
        script_lock = own.with_name(f"{own.name}.lock")
        locks = [script_lock] if script_lock.is_file() else []
        return locks, locks
    directory = project.directory
    candidates = [directory / UV_LOCK, project.workspace / UV_LOCK, *(directory / name for name in PRECEDENCE)]
    locks = [lock for pattern in LOCKS for lock in sorted(directory.glob(pattern))]
    return candidates, locks


def _report_passwords(files: Sequence[Path], report: Report) -> None:
    for file in dict.fromkeys(files):
        if PASSWORD.search(read_text(file)):
            report(f"warning: {file} has a password in a URL, and becomes part of the image; use a variable instead")


def _has_backend(project: Package) -> bool:
    is_declared = project.name and any(map(project.pyproject.find, ("project", "build-system")))
    return not project.is_virtual and bool(is_declared or has_setup(project.directory))


def _check_static(pyproject: Document) -> None:
    """Reject a project whose dependencies only its build backend knows. Its image would lack them."""
    is_dynamic = "dependencies" in pyproject.get("project.dynamic", list[str]())
    has_other_source = pyproject.find("tool.poetry.dependencies") or any(
        (pyproject.path.parent / name).is_file() for name in ("setup.py", "setup.cfg", "Pipfile")
    )
    if is_dynamic or (has_other_source and pyproject.find("project") is None):
        raise BuildError(
            f"{pyproject.path} does not list the dependencies; "
            f"add project.dependencies, a lock file or a {REQUIREMENTS}"
        )


def fingerprint(declaration: Declaration) -> dict[str, str]:
    """Return a value that changes whenever the same installation could give other packages, except by a new release."""
    project = declaration.project
    found = {name: value for name, value in index_variables().items() if RESOLVER_VARIABLES.fullmatch(name)}
    pending = [declaration.path, project.pyproject.path, project.workspace / PYPROJECT]
    pending += [project.directory / "uv.toml", project.directory / "Pipfile"]
    pending += [Path(name) for key in ("UV_CONSTRAINT", "UV_OVERRIDE") for name in found.get(key, "").split()]
    found["declaration"] = " ".join([os.path.relpath(declaration.path, project.directory), *declaration.selection()])
    while pending:
        path = Path(os.path.normpath(pending.pop()))
        name = f"./{os.path.relpath(path, project.directory)}"
        if name in found:
            continue
        if path.name.endswith(ARCHIVES):
            found[name] = f"{path.stat().st_size} {path.stat().st_ctime_ns}"
            continue
        is_script = path.name == project.script
        text = os.path.expandvars((inline_metadata(path) or "") if is_script else read_text(path))
        found[name] = digest_of(os.fsencode(text))
        pending += [path.parent / included for included in INCLUDE.findall(text)]
        pending += _local_inputs(text, {path.parent, project.directory})
    return found


def _local_inputs(text: str, bases: set[Path]) -> Iterator[Path]:
    """Yield the archives and pyproject.toml files that a declaration refers to, directly or by their directory."""
    mentioned = {first or second for first, second in LOCAL_PATH.findall(text)}
    for array in FIND_LINKS.findall(text):
        mentioned.update(re.findall(r"""["']([^"']+)["']""", array))
    for path in (base / name for base in bases for name in mentioned):
        with suppress(OSError, ValueError):  # most are no paths, and some are too long for one
            if path.name.endswith(ARCHIVES) and path.is_file():
                yield path
            elif path.is_dir():
                yield from (entry for entry in path.iterdir() if entry.name.endswith(ARCHIVES))
                yield path / PYPROJECT
