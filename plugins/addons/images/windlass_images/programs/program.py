"""Finds the project of a command line, as `uv run` does. The calls block."""

import os
import posixpath
import stat
import tempfile
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from windlass import ConfigError
from windlass_images.building.builder import PythonBuild
from windlass_images.building.declarations import PRECEDENCE
from windlass_images.building.errors import Report
from windlass_images.building.packages import PYPROJECT
from windlass_images.building.scripts import imported_names, inline_metadata
from windlass_images.building.stack import WORKING_DIRECTORY
from windlass_images.programs.unsent import describe_unsent

MAX_SCRIPT_BYTES = 1 << 20
"""A larger file that is run as a command is not searched for inline metadata."""


@dataclass(frozen=True, slots=True)
class Program:
    """A command line and its code: all of the directory `root`, or only a `script` in it and what that imports.

    Without a `root`, there is no code. `position` is the script's place in the command line.
    """

    cwd: Path
    root: Path | None
    command: Sequence[str] = ()
    script: Path | None = None
    position: int | None = None
    is_alone: bool = False

    @classmethod
    def of_project(cls, cwd: Path) -> Self:
        """Return the project around a directory."""
        return cls(cwd, _find_project(cwd))

    @classmethod
    def of_command(cls, cwd: Path, words: Sequence[str], *, has_image: bool = False) -> Self:
        """Return the program of a script or a command with its arguments. Raises ConfigError and OSError."""
        if words and (words[0].endswith(".py") or _has_metadata(cwd / words[0])):
            if not (cwd / words[0]).is_file() and not has_image:
                raise ConfigError(f"the script {words[0]} does not exist in {cwd}")
            words = ["python", *words]
        is_module = list(words[:2]) == ["python", "-m"] and len(words) > 2
        position = None if is_module else _script_position(cwd, words)
        script = None if position is None else (cwd / words[position]).resolve()
        root = _find_project(cwd)
        if script and not (root and script.is_relative_to(root)):
            root = _find_project(script.parent)
        if script and (root is None or has_image or inline_metadata(script) is not None):
            return cls(cwd, script.parent, words, script, position, is_alone=True)
        if is_module and root is None and not has_image:
            script = _module_file(cwd, words[2])
        return cls(cwd, None if has_image else root, words, script, position)

    @property
    def stem(self) -> str:
        """What a run is named after."""
        if self.script and self.position is not None:
            return self.script.stem
        words = self.command[2:] if list(self.command[:2]) == ["python", "-m"] else self.command
        return Path(words[0]).name if words else "run"

    @property
    def home(self) -> Path:
        """The local directory that stands for /app."""
        return self.root or self.cwd

    @property
    def relative_cwd(self) -> str:
        """The working directory below /app. Outside the project, it is /app itself."""
        return self.cwd.relative_to(self.home).as_posix() if self.cwd.is_relative_to(self.home) else "."

    @property
    def directory(self) -> str:
        """The working directory in the image."""
        return posixpath.normpath(f"{WORKING_DIRECTORY}/{self.relative_cwd}")

    def command_with(self, script_path: str = "") -> list[str]:
        """Return the command line with another path for the script, by default the one in the built image."""
        if self.script and not script_path:
            script_path = os.path.relpath(self.script, self.home / self.relative_cwd)
        return [script_path if index == self.position else word for index, word in enumerate(self.command)]

    def modules(self) -> dict[str, Path]:
        """Return the script and the modules beside it that it imports, by their paths in its directory."""
        if self.script is None:
            return {}
        beside = map(self.script.with_name, imported_names(self.script))
        paths = sorted(file for path in beside for file in (path.glob("**/*.py") if path.is_dir() else [path]))
        return {path.relative_to(self.script.parent).as_posix(): path for path in paths}

    @contextmanager
    def build(self, report: Report, include: Sequence[str], mounted: Sequence[str]) -> Iterator[PythonBuild]:
        """Yield the build, which is valid inside the block. Raises ConfigError.

        The paths in `include` are sent in spite of ignore files. Those in `mounted` are left out without a warning.
        """
        hidden = [self.cwd / path for path in mounted]

        def report_code(sent: Collection[str]) -> None:
            text = describe_unsent(self.home, self.cwd, sent, self.command, self.script, hidden)
            if text:
                report(text)

        with tempfile.TemporaryDirectory() as empty:
            placeholder = Path(empty, PYPROJECT)
            placeholder.touch()
            yield PythonBuild(
                self.root or Path(empty).resolve(),
                excluded=[placeholder, *hidden],
                script=self.script.name if self.script and self.is_alone else "",
                for_any_command=True,
                included=dict(_included(self, include)) | _own_files(self),
                on_code=report_code,
            )


def is_shared(directory: Path) -> bool:
    """Return whether any user can put files into a directory, as into /tmp.

    Its files must not configure a build or a run.
    """
    shared_mode = stat.S_ISVTX | stat.S_IWOTH
    return directory.stat().st_mode & shared_mode == shared_mode


def _find_project(start: Path) -> Path | None:
    """Return the nearest project. A stray file must not make a project of a home directory, which would all be sent."""
    for directory in (start, *start.parents):
        if directory in (Path.home().resolve(), directory.parent) or is_shared(directory):
            break
        if any((directory / name).is_file() for name in (PYPROJECT, *PRECEDENCE)):
            return directory
        if (directory / ".git").exists():
            break
    return None


def _has_metadata(path: Path) -> bool:
    if not os.path.isfile(path):  # noqa: PTH113 - `Path.is_file` fails on a word that is too long for a path
        return False
    return path.stat().st_size <= MAX_SCRIPT_BYTES and inline_metadata(path) is not None


def _script_position(cwd: Path, words: Sequence[str]) -> int | None:
    """Return the place of the script that a command such as `torchrun` starts."""
    if words and words[0] == "python" and len(words) > 1 and _has_metadata(cwd / words[1]):
        return 1
    is_file = os.path.isfile  # unlike `Path.is_file`, it accepts a word that is too long for a path
    return next((index for index, word in enumerate(words) if word.endswith(".py") and is_file(cwd / word)), None)


def _module_file(cwd: Path, module: str) -> Path | None:
    top = module.partition(".")[0]
    return next((path for path in (cwd / f"{top}.py", cwd / top) if top.isidentifier() and path.exists()), None)


def _included(program: Program, names: Sequence[str]) -> Iterator[tuple[str, Path]]:
    """Yield each path with its place below /app."""
    for name in names:
        path = Path(os.path.normpath(program.cwd / name))
        if not path.exists():
            raise ConfigError(f"cannot include {name}: it does not exist")
        # A script that runs by itself is in /app, wherever the command was typed.
        bases = [program.home] if program.cwd.is_relative_to(program.home) else [program.cwd, program.home]
        base = next(filter(path.is_relative_to, bases), None)
        if base is None:
            raise ConfigError(f"cannot include {name}: it is outside {bases[0]}; copy it there, or link to it there")
        yield path.relative_to(base).as_posix(), path.resolve()


def _own_files(program: Program) -> dict[str, Path]:
    """Return a module outside a project, or a project's script, which is sent even if git ignores it."""
    if program.script is None or program.is_alone:
        return {}
    if program.root:
        return {program.script.relative_to(program.root).as_posix(): program.script}
    names = imported_names(program.script) if program.script.is_file() else [program.script.name]
    return {name: (program.cwd / name).resolve() for name in names}
