"""Finds the file that an error is about. Pure."""

import posixpath
import re

from windlass_diagnosis.causes.settings import Settings
from windlass_diagnosis.causes.signs import ErrorLine

_WORD = re.compile(r"[^\s'\"`,;()\[\]<>{}\\=]+")
_FILE = re.compile(r"[\w@+~-]*[./][\w.@+~/-]*")
_EXTENSION = re.compile(r".*\.[a-z]{2,10}")
_FILE_NOUN = re.compile(r"\b(?:file|directory|folder|path|command|applet|executable|script)\b", re.IGNORECASE)
_MOUNT_TARGET = re.compile(r'rootfs at \\?"(/[^"\\]*)')
_PROGRAM = re.compile(
    r'exec: "([^"]+)"'
    r"|(?:execute|env:) ['‘]([^'’]+)['’]"  # noqa: RUF001 - GNU's quotes
    r"|: ([^\s:]+): (?:(?:command |applet )?not found|Permission)"
)


def path_in(error_line: ErrorLine, settings: Settings) -> str:
    """Return the path in an error, a program's name, or ''. It stays relative if the working directory is unknown."""
    found = _MOUNT_TARGET.search(error_line.line) or _PROGRAM.search(error_line.line)
    path = next(filter(None, found.groups())) if found else _nearest_path(error_line)
    if found and "/" not in path:
        return path
    return path and posixpath.normpath(posixpath.join(settings.container.spec.get("workingDir", ""), path))


def is_missing_within(path: str, error_line: ErrorLine) -> bool:
    """Return whether the error is about a part of the file, as in `PATH: line 3: field port not found`."""
    if f" in {path}" in error_line.line.replace('"', "").replace("'", ""):
        return True
    predicate = error_line.line[error_line.position :]
    if not predicate.lower().startswith(("not found", "does not exist")):  # the other phrases are only about files
        return False
    subject = error_line.line[: error_line.position].rpartition(": ")[2]
    if posixpath.basename(path) in subject + predicate:
        return False
    return any(char.isalpha() for char in subject) and not _FILE_NOUN.search(subject)


def _nearest_path(error_line: ErrorLine) -> str:
    """Return the path nearest to the error's phrase, preferring an absolute one.

    Most programs write `PATH: error`, and some `error: PATH`. A line may also begin with the script that wrote it.
    """
    words = [(found.start(), found[0].rstrip(":.")) for found in _WORD.finditer(error_line.line)]
    paths = [(start, word) for start, word in words if _is_path(word)]
    if len(paths) > 1 and paths[0][0] == 0:
        del paths[0]
    before = [word for start, word in paths if start < error_line.position]
    after = [word for start, word in paths if start > error_line.position]
    candidates = [*reversed(before), *after]
    return next((word for word in candidates if word.startswith("/")), "".join(candidates[:1]))


def _is_path(word: str) -> bool:
    if not _FILE.fullmatch(word) or not any(char.isalpha() for char in word):
        return False
    return word.startswith(("/", "./")) or bool(_EXTENSION.fullmatch(word) and word.count(".") < 3)
