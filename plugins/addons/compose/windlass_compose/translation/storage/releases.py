"""Follows a project to another directory of its node, as from `releases/1/shop` to `releases/2/shop`.

Compose mounts the new directory's paths, and so hides what the services wrote to the old ones. Here a path follows only
if no service could ever write to it, or if both paths lead to the same place. `writable_releases` decides the others.
"""

import posixpath
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import PurePosixPath

from windlass_compose.names import digest_of
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.inputs import Contents, Kind, LocalReader, Storage
from windlass_compose.translation.storage.sources import Source
from windlass_compose.translation.storage.unrecorded import mounts_of
from windlass_compose.translation.storage.writable_releases import choose_release

NO_FILES = (Contents.MISSING, Contents.EMPTY)


def follow_release(project: Project, by_key: Mapping[str, Sequence[Source]]) -> None:
    """Update the recorded real paths that can follow the project. `choice` reports the others."""
    local = project.local
    if local is None:
        return
    recorded = {key: entry for key, entry in project.storage.items() if entry.path and project.facts.is_on(entry)}
    written = set(_written_paths(project, by_key))
    for key, storage in recorded.items():
        if key in by_key:
            path = str(by_key[key][0].path)
        elif key.startswith("./"):  # a new mount may be inside it, or contain it
            path = posixpath.normpath(f"{local.directory}/{key}")
        else:
            continue
        is_data = any(_overlap(own, other) for own in (path, storage.path) for other in written)
        followed = _followed(local, storage, path, is_data=is_data)
        if is_data and key in by_key and _has_two_versions(by_key[key][0], followed):
            is_nested = any(_overlap(storage.path, other.path) for name, other in recorded.items() if name != key)
            followed = choose_release(by_key[key][0], followed, is_nested=is_nested)
        project.storage[key] = followed


def _has_two_versions(source: Source, kept: Storage) -> bool:
    """Return whether the old and the new directory both have files, and a recorded digest to compare them with."""
    if not kept.deployed_files or source.is_at(kept):
        return False
    return source.contents not in NO_FILES and source.local.contents(kept.path) not in NO_FILES


def behind_link(local: LocalReader, path: str) -> str:
    """Return a project's path with the links to the project, such as `current`, resolved, or '' if there are none."""
    directory = local.resolve(local.directory)
    if directory == local.directory or not PurePosixPath(path).is_relative_to(local.directory):
        return ""
    return directory + path.removeprefix(local.directory)


def _followed(local: LocalReader, storage: Storage, path: str, *, is_data: bool) -> Storage:
    """Return an entry with the new `path`, or with its old one if moving would hide files."""
    old = storage.behind_link or storage.path
    if old == (behind_link(local, path) or path) and local.resolve(storage.path) == local.resolve(path):
        return storage
    if local.resolve(old) == local.resolve(path):
        # The old path is deleted with its release.
        return replace(storage, path=path, behind_link="")
    # The host may have put files there that no checkout has, such as certificates.
    loses_files = local.contents(path) in NO_FILES and local.contents(old) not in NO_FILES
    if is_data or loses_files:
        return replace(storage, path=old, behind_link="", was_writable=is_data)
    return replace(storage, path=path, behind_link="", release=digest_of(local.resolve(path)))


def _written_paths(project: Project, by_key: Mapping[str, Sequence[Source]]) -> Iterator[str]:
    """Yield the real paths to which a service can write, or once could."""
    for sources in by_key.values():
        yield from (str(source.path) for source in sources if source.is_writable)
    yield from (
        storage.path for storage in project.storage.values() if storage.kind is Kind.NODE and storage.was_writable
    )
    for mount, volume in mounts_of(project.facts.deployed.workloads):  # a stored record may lack it
        if "hostPath" in volume and not mount.get("readOnly"):
            yield volume["hostPath"]["path"]


def _overlap(first: str, second: str) -> bool:
    return PurePosixPath(first).is_relative_to(second) or PurePosixPath(second).is_relative_to(first)
