"""Finds the project of a command line, as `uv run` does, and gets its code to the cluster."""

import os
import posixpath
import tempfile
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Self

from windlass import ConfigError
from windlass.client import Client
from windlass_images.public import (
    PROJECT_FILES,
    Builder,
    PythonBuild,
    archive_path,
    image_name,
    imported_names,
    inline_metadata,
    push_image,
)
from windlass_run.options import Options, is_shared
from windlass_run.unsent import describe_unsent

APP = "/app"
CODE = "/windlass/code"
"""Where a pod of an existing image has the script."""
MAX_LOOSE_BYTES = 700 << 10
"""A ConfigMap holds 1 MiB, in Base64."""

Report = Callable[[str], None]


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


@dataclass(frozen=True, slots=True)
class Package:
    """A program as the cluster has it. `directory` is '' for an existing image, which has the `files` added in `CODE`."""

    image: str
    directory: str
    command: Sequence[str] = ()
    files: Mapping[str, bytes] = field(default_factory=dict)


def _find_project(start: Path) -> Path | None:
    """Return the nearest project. A stray file must not make a project of a home directory, which would all be sent."""
    for directory in (start, *start.parents):
        if directory in (Path.home().resolve(), directory.parent) or is_shared(directory):
            break
        if any((directory / name).is_file() for name in PROJECT_FILES):
            return directory
        if (directory / ".git").exists():
            break
    return None


def _has_metadata(path: Path) -> bool:
    return os.path.isfile(path) and path.stat().st_size <= MAX_LOOSE_BYTES and inline_metadata(path) is not None  # noqa: PTH113


def _script_position(cwd: Path, words: Sequence[str]) -> int | None:
    """Return the place of the script that a command such as `torchrun` starts."""
    if words and words[0] == "python" and len(words) > 1 and _has_metadata(cwd / words[1]):
        return 1
    is_file = os.path.isfile  # unlike `Path.is_file`, it accepts a word that is too long for a path
    return next((at for at, word in enumerate(words) if word.endswith(".py") and is_file(cwd / word)), None)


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
        if (base := next(filter(path.is_relative_to, bases), None)) is None:
            raise ConfigError(f"cannot include {name}: it is outside {bases[0]}; copy it there, or link to it there")
        yield path.relative_to(base).as_posix(), path.resolve()


def _command(program: Program, script_path: str = "") -> list[str]:
    """Return the command line with the script's path in the pod."""
    if program.script and not script_path:
        script_path = os.path.relpath(program.script, program.home / program.relative_cwd)
    return [script_path if at == program.position else word for at, word in enumerate(program.command)]


async def package(
    client: Client, namespace: str, program: Program, options: Options, report: Report, python: str = ""
) -> Package:
    """Build and push a program's image, unless the options name one. Raises WindlassError."""
    if options.image:
        return _with_existing_image(program, options)
    report(f"building {program.script if program.is_alone else program.root or 'an image without code'}")
    with _build_of(program, options, report) as build, Builder.opened(client, report) as builder:
        image = await builder.from_python(replace(build, namespace=namespace, python=python))
        pushed = await push_image(client, namespace, image_name(program.home.name), image)
    if pushed.sent_bytes > 1e6:
        report(f"sent {pushed.sent_bytes / 1e6:.0f} MB")
    return Package(pushed.reference, posixpath.normpath(f"{APP}/{program.relative_cwd}"), _command(program))


@contextmanager
def _build_of(program: Program, options: Options, report: Report) -> Iterator[PythonBuild]:
    def report_code(sent: Collection[str]) -> None:
        if text := describe_unsent(program.home, program.cwd, sent, program.command, program.script, options):
            report(text)

    settings = {"extras": list(options.extras), "groups": list(options.groups)}
    with tempfile.TemporaryDirectory() as empty:
        (placeholder := Path(empty, "pyproject.toml")).touch()
        yield PythonBuild(
            program.root or Path(empty).resolve(),
            archive_path(options.base, program.cwd) or options.base,
            excluded=[placeholder, *([program.cwd / options.output.partition(":")[0]] if options.output else [])],
            script=program.script.name if program.script and program.is_alone else "",
            settings={key: value for key, value in settings.items() if value} | {"collectstatic": False},
            for_any_command=True,
            included=dict(_included(program, options.include)) | _own_files(program),
            on_code=report_code,
        )


def _own_files(program: Program) -> dict[str, Path]:
    """Return a module outside a project, or a project's script, which is sent even if git ignores it."""
    if program.script is None or program.is_alone:
        return {}
    if program.root:
        return {program.script.relative_to(program.root).as_posix(): program.script}
    names = imported_names(program.script) if program.script.is_file() else [program.script.name]
    return {name: (program.cwd / name).resolve() for name in names}


def _with_existing_image(program: Program, options: Options) -> Package:
    if options.include:
        raise ConfigError("`include` needs a build; to add files to an image, name it as `base` instead of `image`")
    if program.script is None:
        return Package(options.image, "", program.command)
    beside = [program.script.with_name(name) for name in imported_names(program.script)]
    paths = [file for path in beside for file in (path.glob("**/*.py") if path.is_dir() else [path])]
    if sum(path.stat().st_size for path in paths) > MAX_LOOSE_BYTES:
        raise ConfigError(
            f"{program.script.name} and the modules that it imports exceed {MAX_LOOSE_BYTES >> 10} KiB; "
            "name the image as `base` instead of `image`"
        )
    files = {path.relative_to(program.script.parent).as_posix(): path.read_bytes() for path in sorted(paths)}
    return Package(options.image, "", _command(program, f"{CODE}/{program.script.name}"), files)
