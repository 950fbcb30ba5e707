"""Read the files and directories that `-f` names."""

import os
import sys
from collections.abc import Sequence
from pathlib import Path

from windlass.errors import ConfigError

SUFFIXES = (".yaml", ".yml", ".json")


def read_files(paths: Sequence[str], *, recursive: bool = False) -> dict[str, bytes]:
    """Return the contents of files, directories and `-`, by name and in order. Raises ConfigError."""
    files = {}
    for name in dict.fromkeys(paths):
        if name == "-":
            files["<stdin>"] = sys.stdin.buffer.read()
            continue
        if name.startswith(("http://", "https://")):
            raise ConfigError(f"{name}: URLs are not fetched; download the file, or pipe it to `-f -`")
        try:
            found = _manifests_in(Path(name), recursive=recursive) if Path(name).is_dir() else [Path(name)]
            files |= {str(path): path.read_bytes() for path in found}
        except OSError as error:
            raise ConfigError(f"{os.fsdecode(error.filename or name)}: {error.strerror}") from error
        if not found:
            hint = "" if recursive else "; -R reads subdirectories"
            raise ConfigError(f"{name}: the directory contains no .yaml, .yml or .json files{hint}")
    return files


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
