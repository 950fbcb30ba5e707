"""The files of a volume's last backup. The next mirror omits the content of those that have not changed.

An omitted file is one hole, with the file's size and metadata. restic takes its content from the last backup, if that
has the same size and mtime at the same path. See decision 0036.
"""

import hashlib
import json
import os
import stat
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from windlass_hostlib.copying import footprint
from windlass_hostlib.copying.passes import Inode, Listing, OutdatedError

UNSETTLED = -1
SURVEY = "survey.json"
OUTDATED_EXIT_CODE = 75


class Stored(NamedTuple):
    """A regular file in a backup. `ctime_ns` is UNSETTLED unless every later change shows in it."""

    key: str
    ctime_ns: int
    size: int
    mtime_ns: int
    sparse_bytes: int


@dataclass(frozen=True, slots=True)
class Survey:
    """A mirror beside its baseline. The counts are of the names of regular files.

    `lookalikes` are the paths of the files that were copied, but have the size and mtime that the baseline has there.
    """

    footprint: str
    files: int
    omitted: int
    lookalikes: list[str]


class Baseline:
    """The files by their place, which is a digest of their path."""

    def __init__(self, files: Mapping[str, Stored]) -> None:
        self._files = files

    @classmethod
    def load(cls, path: Path) -> Baseline:
        """Read a baseline. One that is missing or damaged is empty."""
        try:
            return cls({place: Stored._make(fields) for place, fields in json.loads(path.read_bytes()).items()})
        except OSError, ValueError:
            return cls({})

    def settled_ctimes(self) -> dict[str, int]:
        """Return the ctime, by key, with which a file is known to be unchanged."""
        return {stored.key: stored.ctime_ns for stored in self._files.values() if stored.ctime_ns != UNSETTLED}

    def find_moved(self, listing: Listing) -> set[str]:
        """Return the omitted files that the backup has at another path. A directory's rename leaves their ctime."""
        if not self._files:
            return set()
        omitted = ((place, key) for place, key in _places(listing) if listing.inodes[key].is_omitted)
        return {key for place, key in omitted if not self._has(place, key)}

    def _has(self, place: str, key: str) -> bool:
        return place in self._files and self._files[place].key == key

    def advance(self, listing: Listing, store: Path, path: Path) -> Survey:
        """Replace the file at `path` with the baseline of a final listing, and compare the two.

        Raises OSError, and OutdatedError if an omitted file has moved.
        """
        files = {}
        lookalikes = set()
        omitted = 0
        for place, key in _places(listing):
            inode = listing.inodes[key]
            if inode.is_omitted:
                if not self._has(place, key):
                    raise OutdatedError
                files[place] = self._files[place]
                omitted += 1
                continue
            new = files[place] = _describe(key, inode, store)
            old = self._files.get(place)
            if old and (old.size, old.mtime_ns) == (new.size, new.mtime_ns):
                lookalikes.add(key)
        path.unlink(missing_ok=True)  # the last backup's file may be a hard link to it
        if any(stored.ctime_ns != UNSETTLED for stored in files.values()):
            path.write_text(json.dumps(files, separators=(",", ":")))
        paths = _paths_of(listing, lookalikes) if omitted and lookalikes else []
        return Survey(_footprint_of(listing, files).to_tag(), len(files), omitted, paths)


def _places(listing: Listing) -> Iterator[tuple[str, str]]:
    """Yield the place and the key for each name of a regular file."""
    directories = {listing.root: ""}
    for parent, name, key in reversed(listing.entries):
        inode = listing.inodes.get(key)
        if inode is None or parent not in directories:  # it changed during a live pass
            continue
        place = hashlib.blake2b(os.fsencode(f"{directories[parent]}/{name}"), digest_size=16).hexdigest()
        if stat.S_ISDIR(inode.found.st_mode):
            directories[key] = place
        elif stat.S_ISREG(inode.found.st_mode):
            yield place, key


def _describe(key: str, inode: Inode, store: Path) -> Stored:
    path = f"{store}/{key}"
    copy = os.stat(path)  # noqa: PTH116 - once for each file
    ctime_ns = inode.found.st_ctime_ns if inode.is_settled else UNSETTLED
    return Stored(key, ctime_ns, copy.st_size, inode.found.st_mtime_ns, footprint.sparse_bytes_of(None, path, copy))


def _paths_of(listing: Listing, keys: set[str]) -> list[str]:
    """Return all names of some files, relative to the top."""
    parents = {key: (parent, name) for parent, name, key in listing.entries}

    def path_of(parent: str, name: str) -> str:
        names = [name]
        while parent != listing.root:
            parent, name = parents[parent]
            names.append(name)
        return "/".join(reversed(names))

    return [path_of(parent, name) for parent, name, key in listing.entries if key in keys]


def _footprint_of(listing: Listing, files: Mapping[str, Stored]) -> footprint.Footprint:
    """Return the footprint of the whole volume. Measuring the mirror would take the omitted content for holes."""
    regular = {stored.key: stored for stored in files.values()}
    others = [inode.found for key, inode in listing.inodes.items() if key not in regular and key != listing.root]
    directories = [found for found in others if stat.S_ISDIR(found.st_mode)]
    directory_bytes = sum(footprint.in_blocks(found.st_size) for found in directories)
    full_bytes = sum(footprint.in_blocks(stored.size) for stored in regular.values())
    sparse_bytes = sum(stored.sparse_bytes for stored in regular.values())
    inodes = len(regular) + len(others)
    return footprint.Footprint(directory_bytes + full_bytes, directory_bytes + sparse_bytes, inodes)
