"""Decides between two releases' versions of a writable path, which may have code, data or both.

The record has a digest of the files as they were deployed. As in a three-way merge, the side that has changed them
wins.
"""

import hashlib
from dataclasses import replace

from windlass_compose.names import digest_of
from windlass_compose.translation.inputs import LocalReader, Storage
from windlass_compose.translation.storage.sources import Source

MAX_COMPARED_BYTES = 32 << 20
UNKNOWN = "unknown"


def digest_of_files(local: LocalReader, path: str) -> str:
    """Return a digest of the names and contents at a path, or UNKNOWN if they are too large or unreadable."""
    try:
        tree = local.read(path, MAX_COMPARED_BYTES)
    except OSError:
        return UNKNOWN
    if tree is None:
        return digest_of([])
    if tree.is_too_large:
        return UNKNOWN
    # Python writes these beside any code that it imports.
    files = (file for file in tree.files if "__pycache__" not in file.name.split("/"))
    return digest_of([(file.name, hashlib.sha256(file.content).hexdigest()) for file in files])


def choose_release(source: Source, kept: Storage, *, is_nested: bool) -> Storage:
    """Return the source's own path or the `kept` one, which both have files. Reject a change on both sides.

    A path that `is_nested` with another mount does not follow, since the two would no longer share their files.
    """
    path = str(source.path)
    old = digest_of_files(source.local, kept.path)
    new = digest_of_files(source.local, path)
    if new != UNKNOWN and new in (old, kept.deployed_files):
        return kept
    if source.draft.project.facts.is_take_over:
        return replace(kept, deployed_files=new)
    if old != UNKNOWN and old == kept.deployed_files and not is_nested:
        source.warn(f"is now {path}, because no service has changed {kept.path}")
        return replace(kept, path=path, deployed_files=new, release=digest_of(source.local.resolve(path)))
    source.reject(
        f"has other files than {kept.path}, where a service may have written data; add --take-over to keep that path, "
        "and also set `x-windlass: {storage: node}` on the mount to use the new one"
    )
    return kept
