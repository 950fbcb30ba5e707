"""Prepares a text in the format of requirements.txt for uv, which reads it in the project's directory."""

import os
import re
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from windlass_images.building.packages import Package, extras_in, normalized, requirement_name
from windlass_images.building.sources import read_text

DIRECTORY_LINE = re.compile(
    r"\s*(?:(?:-e|--editable)[=\s]*)?(?:[\w.-]+(?P<own_extras>\[.*\])?\s*@\s*)?(?:file:(?://)?)?"
    r"(?P<path>[./][^\s\[#;]*|[\w-]+/[^\s\[#;]*)(?P<extras>\[.*?\])?\s*([#;].*)?"
)
INCLUDE = re.compile(r"^\s*(?:-[rc]|--requirement|--constraint)[=\s]*(\S+)", re.MULTILINE)
REQUIREMENTS_LINE = re.compile(r"^[ \t]*(?:-r|--requirement)[= \t]*(\S+).*", re.MULTILINE)
BARE_EDITABLE = re.compile(r"^\s*(?:-e|--editable)[=\s]+(?=[\w-]+(?:\[.*\])?\s*(?:#.*)?$)")
INDEX_LINE = re.compile(r"^\s*(?:-[if]|--(?:extra-)?index-url|--find-links|--no-index)\b.*", re.MULTILINE)
HASH = re.compile(r"^[^#\n]*--hash\b", re.MULTILINE)


def split_directories(text: str, directory: Path) -> tuple[str, dict[Path, frozenset[str]]]:
    """Return the text without the lines that name a directory, and those directories with their extras."""
    lines = []
    directories: dict[Path, frozenset[str]] = {}
    for line in text.splitlines():
        found = DIRECTORY_LINE.fullmatch(BARE_EDITABLE.sub("-e ./", line))
        path = directory / unquote(found["path"]) if found else None
        if found and path and path.is_dir():
            extras = extras_in(found["extras"] or found["own_extras"] or "")
            directories[path] = directories.get(path, frozenset()) | extras
            lines.append("")  # uv's errors have line numbers
        else:
            lines.append(line)
    return "\n".join(lines), directories


def read_requirements(path: Path, directory: Path, outer: Collection[Path] = ()) -> str:
    """Return a file's text for uv in `directory`. An included file that names a local package becomes part of it."""

    def included(line: re.Match[str]) -> str:
        other = (directory / line[1]).resolve()
        # `outer` has the files that are being included, so that a cycle ends.
        text = "" if other in outer else read_requirements(other, directory, [*outer, other])
        return text if split_directories(text, directory)[1] else line[0]

    return REQUIREMENTS_LINE.sub(included, with_includes_from(read_text(path), path.parent, directory))


def with_includes_from(text: str, own_directory: Path, directory: Path) -> str:
    """Return the text of a file in `own_directory`, with the paths after `-r` and `-c` relative to `directory`."""

    def moved(found: re.Match[str]) -> str:
        is_url = "://" in found[1]
        return found[0] if is_url else found[0].replace(found[1], os.path.relpath(own_directory / found[1], directory))

    return INCLUDE.sub(moved, text)


def with_hash(text: str, name: str, digest: str) -> str:
    """Return the text with one more allowed hash for a pinned package, if it has hashes."""
    spellings = re.escape(name).replace(r"\-", "[-_.]+")
    pinned = re.compile(rf"^\s*{spellings}(?:\[.*\])?\s*==(?:\\\n|[^#\n])*?(?=--hash)", re.IGNORECASE | re.MULTILINE)
    return pinned.sub(lambda found: f"{found[0]}--hash={digest} ", text)


def declared_requirements(extras_by_package: Mapping[Package, Collection[str]]) -> list[str]:
    """Return what local packages, with their extras, need from an index."""
    requirements: list[str] = []
    # These are not taken from an index, which may have an unrelated package of the same name.
    from_elsewhere: set[str] = set()
    for package, extras in extras_by_package.items():
        from_elsewhere.update(
            map(normalized, [package.name, *package.pyproject.get("tool.uv.sources", dict[str, Any]())])
        )
        requirements += package.requirements(extras)
    return [text for text in requirements if requirement_name(text) not in from_elsewhere]
