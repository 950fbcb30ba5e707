"""Find the files that must stay out of an image: Compose files, and the secrets and variables that they name.

The model is no guide, because it lacks inactive services, unused secrets and the values that an override has replaced.
So the documents are searched as they were written. They need not be valid, since some of them are never loaded.
"""

import posixpath
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from windlass_compose.loading.documents import parse_file
from windlass_compose.loading.dotenv import read_variables
from windlass_compose.loading.interpolation import interpolate
from windlass_compose.loading.session import Reading, Session
from windlass_compose.loading.shapes import Context
from windlass_compose.loading.source import ComposeError, Source

_MAX_READINGS = 10_000


def find_private_files(readings: Iterable[Reading], source: Source) -> set[str]:
    """Return the absolute paths of Compose files, of those that they include or extend, and of their private files."""
    found: set[str] = set()
    seen = set()
    pending = list(readings)
    while pending:
        reading = pending.pop()
        identity = (reading.path, reading.directory, frozenset(reading.variables.items()))
        if identity in seen:
            continue
        seen.add(identity)
        if len(seen) > _MAX_READINGS:
            raise ComposeError(f"{reading.path}: too many files include or extend each other; remove a cycle")
        search = _Search(reading, Session(source))
        for document in search.documents():
            found.update(search.private_files(document))
            pending += search.other_readings(document)
        found |= search.session.paths
    return found


class _Search:
    """One Compose file. Its session records the files that are read."""

    def __init__(self, reading: Reading, session: Session) -> None:
        self.session = session
        self._reading = reading

    def documents(self) -> list[Any]:
        path = self._reading.path
        try:
            file = parse_file(path, path, self.session.read(path) or b"", self.session)
        except ComposeError, ValueError:
            return []
        return [document.value for document in file.documents]

    def private_files(self, document: Any) -> Iterator[str]:
        for secret in _members(document.get("secrets")):
            yield from self._paths(_field(secret, "file"))
        for service in _members(document.get("services")):
            for key in ("env_file", "label_file"):
                yield from self._paths([_field(entry, "path") or entry for entry in _listed(_field(service, key))])
            keys = _field(_field(service, "build"), "ssh")
            yield from self._paths(_members(keys) or [str(key).partition("=")[2] for key in _listed(keys)])

    def other_readings(self, document: Any) -> Iterator[Reading]:
        for service in _members(document.get("services")):
            for path in self._paths(_field(_field(service, "extends"), "file")):
                yield Reading(path, posixpath.dirname(path), self._reading.variables)
        for include in _listed(document.get("include")):
            paths = self._paths(_field(include, "path") or include)
            if paths:
                directories = self._paths(_field(include, "project_directory"))
                directory = directories[0] if directories else posixpath.dirname(paths[0])
                variables = self._variables_of(self._paths(_field(include, "env_file")) or [f"{directory}/.env"])
                yield from (Reading(path, directory, variables) for path in paths)

    def _variables_of(self, env_files: list[str]) -> Mapping[str, str]:
        own: dict[str, str] = {}
        for path in env_files:
            with suppress(ComposeError, ValueError):
                read_variables(path, own, self._reading.variables, self.session, required=False)
        return own | dict(self._reading.variables)

    def _paths(self, written: Any) -> list[str]:
        """Return the absolute paths in a string or a list, without those whose variables cannot be substituted."""
        context = Context(self.session, self._reading.directory)
        paths = []
        for text in _listed(written):
            if not isinstance(text, str):
                continue
            with suppress(ValueError):
                path = interpolate(text, self._reading.variables, self.session)
                if path:
                    paths.append(context.absolute(path))
        return paths


def _field(value: Any, key: str) -> Any:
    return value.get(key) if isinstance(value, dict) else None


def _members(value: Any) -> list[Any]:
    return list(value.values()) if isinstance(value, dict) else []


def _listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]
