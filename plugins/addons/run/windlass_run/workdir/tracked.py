"""Finds files of a repository that a run does not get. A program that lists a directory would miss them without an error."""

import os
import subprocess
from collections.abc import Collection, Sequence
from pathlib import Path

from windlass_images.public import NEVER_SENT

GIT_SECONDS = 10


def tracked_but_unsent(directory: Path, sent: Collection[str], hidden: Sequence[Path]) -> list[Path]:
    """Return the visible files that git tracks in a directory, except those in `sent` or below `hidden`. Blocks."""
    is_in_repository = any((one / ".git").exists() for one in (directory, *directory.parents))
    if not is_in_repository or (directory / ".dockerignore").exists():  # that leaves files out on purpose
        return []
    command = ["git", "-c", "core.fsmonitor=", "ls-files", "-z"]
    try:
        listed = subprocess.run(command, cwd=directory, capture_output=True, timeout=GIT_SECONDS, check=True)  # noqa: S603
    except (OSError, subprocess.SubprocessError):
        return []
    found = []
    for name in os.fsdecode(listed.stdout).split("\0")[:-1]:
        if name in sent or any(part.startswith(".") or NEVER_SENT.fullmatch(part) for part in name.split("/")):
            continue
        path = directory / name
        if path.is_file() and not any(map(path.is_relative_to, hidden)):
            found.append(path)
    return found
