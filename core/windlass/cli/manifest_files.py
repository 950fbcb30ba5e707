"""Read the files and directories that `-f` and `-k` name."""

import os
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from windlass.config.text import decrypted, may_have_ciphertext, read_start
from windlass.errors import BadRequestError, ConfigError

if TYPE_CHECKING:
    from windlass.apimachinery.parsing.manifests import Manifest

SUFFIXES = (".yaml", ".yml", ".json")
MAX_FILE_BYTES = 9 * 2**20
"""For all files of a command together. It is the limit of a request to the manifests endpoint."""
HEAD_BYTES = 64 * 1024
MAX_PARSED_VALUES = 2_000_000
MAX_PARSED_BYTES = 64 * 2**20
KUSTOMIZE_OUTPUT = "<kustomize>"
NO_FORMAT = (
    "if this is not a manifest, the plugin for its format is not loaded; see `windlass plugins list`\n"
    "a Compose file needs the plugin windlass-compose, which comes with the full Windlass"
)


class FilesTooLargeError(ConfigError):
    """The files of a command exceed `MAX_FILE_BYTES`. `name` is the file with which they do."""

    def __init__(self, name: str) -> None:
        limit = f"{MAX_FILE_BYTES >> 20} MiB"
        super().__init__(f"{name}: the input is larger than {limit}, the limit for all files of a command; split it")


class Kustomization(str):
    """The path of `-k`."""

    __slots__ = ()


def path_options(*, required: bool, what: str = "A manifest or Compose file") -> Callable[..., Callable[..., None]]:
    """Add `-f` and `-k`, which are both passed as `paths`, and `-R`."""

    def decorate(command: Callable[..., None]) -> Callable[..., None]:
        @click.option(
            "-f",
            "--filename",
            "paths",
            multiple=True,
            type=click.Path(readable=False),
            metavar="FILE|DIR|-",
            help=f"{what}, a directory, or - for standard input. Repeatable.",
        )
        @click.option("-R", "--recursive", is_flag=True, help="Also read subdirectories.")
        @click.option(
            "-k", "--kustomize", type=click.Path(), metavar="DIR", help="A directory to build with Kustomize."
        )
        @wraps(command)
        def run(*, paths: Sequence[str], kustomize: str | None, **arguments: Any) -> None:
            if kustomize and (paths or arguments["recursive"] or arguments.get("options")):
                raise click.UsageError("-k cannot be combined with -f, -R or -O")
            if required and not (paths or kustomize):
                raise click.UsageError("Missing option '-f' / '--filename', or '-k' / '--kustomize'.")
            command(paths=[Kustomization(kustomize)] if kustomize else paths, **arguments)

        return run

    return decorate


def read_files(paths: Sequence[str], *, recursive: bool = False) -> dict[str, bytes]:
    """Return the contents of files, directories and `-`, by name and in order. Raises WindlassError.

    What sops has encrypted is decrypted.
    """
    return decrypt_files(read_as_stored(paths, recursive=recursive))


def decrypt_files(files: Mapping[str, bytes], *, names_only: bool = False) -> dict[str, bytes]:
    """Return files without sops' ciphertext. Raises WindlassError.

    With `names_only`, a manifest is decrypted only if its objects cannot be identified otherwise.
    """
    return {
        name: _decrypt(name, content, names_only=names_only) if may_have_ciphertext(content) else content
        for name, content in files.items()
    }


def _decrypt(name: str, content: bytes, *, names_only: bool) -> bytes:
    from windlass.apimachinery.parsing.yamlparse import Budget  # noqa: PLC0415 - most files are not encrypted
    from windlass.cli.encrypted_manifests import decrypt_manifests, reject_ciphertext  # noqa: PLC0415
    from windlass.plugin.converting import is_manifest  # noqa: PLC0415

    if not is_manifest(content):
        return decrypted(name, content)
    budget = Budget(MAX_PARSED_VALUES, MAX_PARSED_BYTES)
    plain = decrypt_manifests(name, content, budget, names_only=names_only, is_built=name == KUSTOMIZE_OUTPUT)
    if not names_only:
        reject_ciphertext(name, plain, budget)
    return plain


def read_as_stored(paths: Sequence[str], *, recursive: bool = False) -> dict[str, bytes]:
    """Like `read_files`, but decrypt nothing. Raises ConfigError."""
    files: dict[str, bytes] = {}
    for path in dict.fromkeys(paths):
        found = read_path(path, recursive=recursive)
        if not found:
            hint = "" if recursive else "; -R reads subdirectories"
            raise ConfigError(f"{path}: the directory contains no .yaml, .yml or .json files{hint}")
        add_files(files, found)
    return files


def add_files(files: dict[str, bytes], more: Mapping[str, bytes]) -> None:
    """Add the files of another path. Raises FilesTooLargeError."""
    files |= more
    if sum(map(len, files.values())) > MAX_FILE_BYTES:
        raise FilesTooLargeError(next(reversed(files)))


def read_path(path: str, *, recursive: bool) -> dict[str, bytes]:
    """Return the files of one path. A directory may have none. Raises ConfigError."""
    if isinstance(path, Kustomization):
        from windlass.cli.kubectl.kustomize import build  # noqa: PLC0415 - only -k needs it

        return {KUSTOMIZE_OUTPUT: _within_limit(KUSTOMIZE_OUTPUT, build(path, MAX_FILE_BYTES + 1), MAX_FILE_BYTES)}
    if path == "-":
        return {"<stdin>": _within_limit("<stdin>", sys.stdin.buffer.read(MAX_FILE_BYTES + 1), MAX_FILE_BYTES)}
    if path.startswith(("http://", "https://")):
        raise ConfigError(f"{path}: URLs are not fetched; download the file, or pipe it to `-f -`")
    files = {}
    free_bytes = MAX_FILE_BYTES
    with _naming_errors(path):
        for file in _manifests_in(Path(path), recursive=recursive) if Path(path).is_dir() else [Path(path)]:
            content = _within_limit(str(file), read_start(file, free_bytes + 1), free_bytes)
            files[str(file)] = content
            free_bytes -= len(content)
    return files


def read_heads(directory: str, *, recursive: bool) -> dict[str, bytes]:
    """Return the start of each file that `read_path` would read, to recognize its format. Raises ConfigError."""
    with _naming_errors(directory):
        return {str(file): read_start(file, HEAD_BYTES) for file in _manifests_in(Path(directory), recursive=recursive)}


def _within_limit(name: str, content: bytes, max_bytes: int) -> bytes:
    if len(content) > max_bytes:
        raise FilesTooLargeError(name)
    return content


@contextmanager
def _naming_errors(path: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise ConfigError(f"{os.fsdecode(error.filename or path)}: {error.strerror}") from error


def subdirectories(directory: Path) -> Iterator[Path]:
    """Yield the directories below one that `-R` reads."""
    for entry in sorted(directory.iterdir()):
        if entry.is_dir() and not entry.is_symlink() and not entry.name.startswith("."):
            yield entry
            yield from subdirectories(entry)


def parse_files(files: Mapping[str, bytes]) -> list[Manifest]:
    """Return the objects of manifest files. Raises BadRequestError."""
    from windlass.apimachinery.parsing.manifests import parse_manifests  # noqa: PLC0415 - usually the server parses them
    from windlass.apimachinery.parsing.yamlparse import Budget  # noqa: PLC0415
    from windlass.plugin.converting import is_manifest  # noqa: PLC0415

    budget = Budget(MAX_PARSED_VALUES, MAX_PARSED_BYTES)
    manifests = []
    for name, content in files.items():
        try:
            manifests += parse_manifests(content, budget, name)
        except BadRequestError as error:
            error.hint = "" if is_manifest(content) else NO_FORMAT
            raise
    return manifests


def _manifests_in(directory: Path, *, recursive: bool) -> list[Path]:
    """List a directory's manifests by name. Hidden files are skipped: editors and macOS leave them behind."""
    found = []
    for entry in sorted(directory.iterdir()):
        if entry.name.startswith("."):
            continue
        if entry.is_dir():
            found += _manifests_in(entry, recursive=True) if recursive and not entry.is_symlink() else []
        elif entry.suffix.lower() in SUFFIXES or entry.name == "Kustomization":  # the server rejects it with a hint
            found.append(entry)
    return found
