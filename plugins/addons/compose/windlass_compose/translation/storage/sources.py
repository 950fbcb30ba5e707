"""The paths that a project mounts, and their keys in the record of its storage."""

import posixpath
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import PurePosixPath

from windlass import Obj
from windlass_compose.host_paths import is_system_path
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.inputs import Contents, Kind, LocalReader, Storage

PROJECT_CLAIM = "project--files"
DEFAULT_DIRECTORIES = {"secrets": "/run/secrets", "configs": "/"}


@dataclass(frozen=True, slots=True)
class Source:
    """A path on the user's machine that a service mounts: as a bind mount, or as the `file` of a secret or config.

    `use` is the entry in the service's `section`.
    """

    draft: Draft
    local: LocalReader
    section: str
    use: Obj
    path: PurePosixPath

    @property
    def target(self) -> str:
        """The path in the container."""
        return target_of(self.section, self.use)

    @property
    def is_writable(self) -> bool:
        """Whether the service could write to it under Compose."""
        return self.section == "volumes" and not self.use.get("read_only")

    @property
    def is_in_project(self) -> bool:
        """Whether it is in the project's directory."""
        return self.local.directory != "/" and self.path.is_relative_to(self.local.directory)

    @property
    def is_host_path(self) -> bool:
        """Whether it means a node's path even when the project is applied from another machine."""
        return self.section == "volumes" and not self.is_in_project

    @property
    def relative(self) -> str:
        """The path from the project's directory, as in `./data` or `../shared`."""
        relative = posixpath.relpath(self.path, self.local.directory)
        if self.is_in_project:
            return f"./{relative}".removesuffix("/.")
        return posixpath.join("..", relative.removeprefix("../"))

    @property
    def shown(self) -> str:
        """The path in a message."""
        return self.relative if self.is_in_project else str(self.path)

    @property
    def requested(self) -> str:
        """The value of the setting `storage`, or ''."""
        settings = self.use.get("x-windlass") or {}
        return settings.get("storage") or (Kind.NODE if settings.get("host_path") else "")

    @property
    def key(self) -> str:
        """Its key in the record.

        From another checkout, `../shared` is recognized by its relative path, and `/srv` by its absolute one.
        """
        prefix = "." if self.section == "volumes" else "file:."
        if not self.is_in_project:
            for key, storage in self.draft.project.facts.deployed.storage.items():
                if key.startswith(prefix) and storage.path == str(self.path):
                    return key
        return prefix + self.relative[1:]

    @property
    def contents(self) -> Contents:
        """What is at the path on this machine."""
        return self.local.contents(str(self.path))

    def is_at(self, storage: Storage) -> bool:
        """Return whether a real path is this very one, on this machine."""
        if not self.draft.project.facts.is_on(storage):
            return False
        return self.local.resolve(storage.path) == self.local.resolve(str(self.path))

    def warn(self, text: str) -> None:
        """Warn about the path, which is the subject of `text`."""
        self.draft.warn(self.section, f"{self.shown} {text}")

    def reject(self, text: str) -> None:
        """Reject the path, which is the subject of `text`."""
        self.draft.reject(self.section, f"{self.shown} {text}")


def target_of(section: str, use: Obj) -> str:
    """Return where an entry of a service's `volumes`, `secrets` or `configs` is mounted."""
    return posixpath.join(DEFAULT_DIRECTORIES.get(section, ""), use.get("target") or use["source"])


def source_of(draft: Draft, section: str, use: Obj) -> Source | None:
    """Return the source of such an entry. Return None if it has no path, or one that needs no record."""
    local = draft.project.local
    if local is None:
        return None
    if section == "volumes":
        path = use["source"] if use["type"] == "bind" else ""
    else:
        definition = draft.project.definition(section, use["source"])
        path = "" if definition.get("external") else definition.get("file") or ""
    if not path.startswith("/"):
        return None
    if section != "volumes" and local.is_encrypted(path):
        return None  # its plaintext is mounted from a Secret
    source = Source(draft, local, section, use, PurePosixPath(posixpath.normpath(path)))
    return None if source.is_host_path and is_system_path(path) else source


def sources_of(project: Project) -> Iterator[Source]:
    """Yield the sources of all services."""
    for draft in project.drafts.values():
        for section in ("volumes", *DEFAULT_DIRECTORIES):
            yield from filter(None, (source_of(draft, section, use) for use in draft.source.get(section) or ()))
