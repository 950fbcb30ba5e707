"""Finds files of a repository that a run does not get. A program that lists a directory would silently miss them."""

import os
import subprocess
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

from windlass import WindlassError
from windlass_images.public import NEVER_SENT
from windlass_run.workdir.local_files import is_directory

GIT_SECONDS = 10
IGNORED = ("--ignored", "--exclude-per-directory=.gitignore")


class ListingError(WindlassError):
    """git cannot list the files of a repository."""


def tracked_but_unsent(directory: Path, sent: Collection[str], hidden: Sequence[Path]) -> list[Path]:
    """Return the visible files that git tracks in a directory, except those in `sent` or below `hidden`.

    Blocks. Raises ListingError.
    """
    options = IGNORED if (directory / ".dockerignore").exists() else ()  # that leaves files out on purpose
    names = _list_files(directory, "--cached", *options)
    return [path for path in _unsent(directory, names, sent, hidden) if path.is_file()]


def ignored_and_unsent(directory: Path, sent: Collection[str], hidden: Sequence[Path]) -> list[Path]:
    """Work like `tracked_but_unsent` for the files and directories that git ignores."""
    names = _list_files(directory, "--others", "--directory", "--ignored", "--exclude-standard")
    for name in names:  # the list grows meanwhile
        path = directory / name
        if name in sent and is_directory(path):  # it has earlier results, and may have other files too
            with suppress(OSError):
                names += sorted(f"{name}/{entry.name}" for entry in path.iterdir())
    return _unsent(directory, names, sent, hidden)


def _list_files(directory: Path, *options: str) -> list[str]:
    if not any((parent / ".git").exists() for parent in (directory, *directory.parents)):
        return []
    command = ["git", "-c", "core.fsmonitor=", "ls-files", "-z", *options]
    try:
        listed = subprocess.run(  # noqa: S603
            command, cwd=directory, capture_output=True, timeout=GIT_SECONDS, check=True
        )
    except subprocess.CalledProcessError as error:
        cause = error.stderr.decode(errors="replace").strip().partition("\n")[0]
        raise ListingError(f"`git ls-files` exited with {error.returncode}: {cause}".removesuffix(": ")) from error
    except subprocess.TimeoutExpired as error:
        raise ListingError(f"`git ls-files` took more than {GIT_SECONDS} seconds") from error
    except OSError as error:
        raise ListingError(f"cannot run git: {error.strerror}") from error
    return [name.removesuffix("/") for name in os.fsdecode(listed.stdout).split("\0")[:-1]]


def _unsent(directory: Path, names: Sequence[str], sent: Collection[str], hidden: Sequence[Path]) -> list[Path]:
    found = []
    for name in dict.fromkeys(names):
        if name in sent or any(part.startswith(".") or NEVER_SENT.fullmatch(part) for part in name.split("/")):
            continue
        path = directory / name
        if not any(map(path.is_relative_to, hidden)):
            found.append(path)
    return found
