"""Finds what a program has changed, from two listings of its volume. A pod wrote them, so no name is trusted."""

import os
import re
import stat
from dataclasses import dataclass
from typing import NamedTuple

from windlass import WindlassError
from windlass_run.volume_link import VolumeLink

RECORD = re.compile(rb"([0-9a-f]+)\|(\d+)\|(-?\d+)\|[^|.]*(?:\.(\d{9}))?[^|]*\|([^|]*)\|files(|/[^\0]+)")
"""The output of `stat -c '%f|%s|%Y|%y|%i %z|%n'`."""


class Entry(NamedTuple):
    """A file, link or directory in a listing.

    `identity` has the inode and its change time, which show a change that kept the size and the modification time.
    """

    mode: int
    size: int
    modified_ns: int
    identity: str

    @property
    def is_directory(self) -> bool:
        """Whether it is a directory."""
        return stat.S_ISDIR(self.mode)


@dataclass(frozen=True, slots=True)
class Changes:
    """Two listings, by absolute path in the pod. Without `is_complete`, a path that `now` lacks may still exist."""

    before: dict[str, Entry]
    now: dict[str, Entry]
    is_complete: bool = True

    def written(self) -> dict[str, Entry]:
        """Return what is new or changed, parents first."""
        return {path: entry for path, entry in sorted(self.now.items()) if _differs(self.before.get(path), entry)}

    def touched_directories(self) -> dict[str, Entry]:
        """Return the directories that are new, or have another time or mode."""
        directories = {path: entry for path, entry in self.now.items() if entry.is_directory}
        return {path: entry for path, entry in directories.items() if self.before.get(path) != entry}

    def deleted(self) -> list[str]:
        """Return what no longer exists, or has turned from a directory into a file or back. Parents come last."""
        paths = [
            path
            for path, entry in self.before.items()
            if path not in self.now or self.now[path].is_directory != entry.is_directory
        ]
        return sorted(paths, reverse=True) if self.is_complete else []


def _differs(old: Entry | None, new: Entry) -> bool:
    return old is None or not (old == new or (old.is_directory and new.is_directory))


def parse_listing(listing: bytes) -> dict[str, Entry]:
    """Return the entries, except Python's bytecode. Raises WindlassError."""
    entries = {}
    for record in listing.split(b"//\n")[:-1]:
        found = RECORD.fullmatch(record)
        parts = set(found[6].split(b"/")[1:]) if found else set()
        if not found or parts & {b"", b".", b".."}:
            raise WindlassError(f"the list of its files is damaged at {record[:200]!r}")
        if parts and b"__pycache__" not in parts:
            modified_ns = int(found[3]) * 10**9 + int(found[4] or 0)
            entries[os.fsdecode(found[6])] = Entry(int(found[1], 16), int(found[2]), modified_ns, os.fsdecode(found[5]))
    return entries


async def read_changes(link: VolumeLink) -> Changes:
    """Return the changes in a volume. Raises WindlassError."""
    before, is_readable = await link.call("get before")
    if not is_readable:
        _, has_started = await link.call("exists before")
        return Changes({}, {}, is_complete=not has_started)
    now, is_complete = await link.call("list")
    return Changes(parse_listing(before), parse_listing(now), is_complete)
