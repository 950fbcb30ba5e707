"""Load a project from its files."""

import posixpath
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from windlass_compose.loading import consistency, normalization
from windlass_compose.loading.assembly import Assembler
from windlass_compose.loading.discovery import absolute_path, project_variables
from windlass_compose.loading.documents import Evaluation, File, parse_file
from windlass_compose.loading.private_files import find_private_files
from windlass_compose.loading.session import Reading, Session, shown
from windlass_compose.loading.shapes import MAX_NAME_LENGTH
from windlass_compose.loading.source import ComposeError, Source
from windlass_compose.loading.specification import PROJECT

_NAME_VARIABLE = "COMPOSE_PROJECT_NAME"


@dataclass(frozen=True, slots=True)
class Project:
    """A loaded project."""

    model: dict[str, Any]
    """What `docker compose config --format json` prints, except that `$` is not doubled and all `x-` keys are kept."""
    directory: str
    """The absolute path that relative paths were resolved against."""
    variables: Mapping[str, str] = field(repr=False)
    """The source's variables and those of `.env`. A secret or config with `environment` takes its value from here."""
    warnings: Sequence[str]
    disabled_services: Sequence[str]
    """The services that are not in the model, because none of their profiles is active."""
    _session: Session = field(repr=False)
    _files: Sequence[str] = field(repr=False)

    @property
    def paths(self) -> Collection[str]:
        """The absolute paths of the Compose files, and of the files of variables and labels."""
        return self._session.paths

    @property
    def unset_variables(self) -> Mapping[str, Collection[str]]:
        """The variables that were replaced with an empty string, by service."""
        return self._session.unset_by_service

    def private_paths(self, other_files: Iterable[str] = ()) -> set[str]:
        """Return `paths`, and all secret and variable files that the project or `other_files` name, even if unused."""
        readings = [Reading(path, self.directory, self.variables) for path in self._files]
        readings += [Reading(path, posixpath.dirname(path), self.variables) for path in other_files]
        return {*self.paths, *find_private_files(readings, self._session.source)}

    def locate(self, *keys: str | int) -> str:
        """Return where a key of the model was written, such as `compose.yaml: line 7`, or its closest parent."""
        return self._session.locate(keys)


def load_project(  # noqa: PLR0913 - Compose's options, each by keyword
    files: Mapping[str, bytes],
    source: Source,
    *,
    name: str = "",
    default_name: str = "",
    profiles: Sequence[str] = (),
    env_files: Sequence[str] = (),
    directory: str = "",
    services: Collection[str] = (),
) -> Project:
    """Load Compose files, given by path and content. Later files override earlier ones. Raises ComposeError.

    `name`, `profiles`, `env_files` and `directory` are Compose's `-p`, `--profile`, `--env-file` and
    `--project-directory`. `default_name` takes the place of the directory's name, for a project that has no other.
    `services` are those that a command names, which enables their profiles.
    """
    session = Session(source)
    parsed = [parse_file(absolute_path(path, source), path, content, session) for path, content in files.items()]
    if not any(document.value for file in parsed for document in file.documents):
        raise ComposeError(f"{', '.join(files)}: the file is empty; add `services`")
    session.paths.update(file.path for file in parsed)
    directory = absolute_path(directory, source) if directory else posixpath.dirname(parsed[0].path)
    variables = project_variables(directory, env_files, session)
    name = _checked_name(name or variables.get(_NAME_VARIABLE, ""))
    if not name:
        written = _written_name(parsed, variables, session)
        name = _normalized((default_name or posixpath.basename(directory)) if written is None else written)
    if not name:
        raise ComposeError(f"{parsed[0].name}: the project has no name; add `name: NAME` at the top of the file")
    if len(name) > MAX_NAME_LENGTH:
        raise ComposeError(
            f"{parsed[0].name}: the project's name is longer than {MAX_NAME_LENGTH} characters; shorten it"
        )
    variables[_NAME_VARIABLE] = name
    merged = Assembler(session, directory, variables).assemble(parsed)
    profiles = profiles or [profile.strip() for profile in variables.get("COMPOSE_PROFILES", "").split(",")]
    named: list[str] = []
    for service_name in services:
        named += merged.get("services", {}).get(service_name, {}).get("profiles", ())
    with session.locating():
        model = _completed(merged | {"name": name}, variables, [*profiles, *named], session)
    disabled = [service for service in merged["services"] if service not in model["services"]]
    variables = session.included_variables | variables
    return Project(model, directory, variables, session.warnings, disabled, session, [file.path for file in parsed])


def _completed(
    merged: dict[str, Any], variables: dict[str, str], profiles: Sequence[str], session: Session
) -> dict[str, Any]:
    consistency.check_declarations(merged)
    model: dict[str, Any] = PROJECT.render(normalization.with_default_network(merged))
    model.pop("version", None)
    normalization.add_implied_keys(model, variables)
    normalization.name_resources(model)
    disabled = normalization.select_profiles(model, profiles)
    consistency.check_services(model, disabled)
    for name, service in model["services"].items():
        normalization.resolve_environment(service, ("services", name), variables, session)
        normalization.resolve_labels(service, ("services", name), session)
    normalization.drop_unused_resources(model)
    if session.source.files is None:
        normalization.reject_local_files(model)
    return model


def _written_name(files: Sequence[File], variables: Mapping[str, str], session: Session) -> str | None:
    """Return the last `name` of the files. It is needed first, because the other keys may refer to it."""
    for file in reversed(files):
        for document in reversed(file.documents):
            written = document.value.get("name")
            if written and isinstance(written, str):
                position = (document.position.members or {})["name"]
                with session.locating((file.name, document.position)):
                    return str(Evaluation(variables, session).value(written, position, ("name",)) or "")
    return None


def _normalized(name: str) -> str:
    return re.sub("[^a-z0-9_-]", "", name.lower()).lstrip("_-")


def _checked_name(name: str) -> str:
    if name != _normalized(name):
        raise ComposeError(
            f"invalid project name {shown(name)}: "
            "use lowercase letters, digits, `-` and `_`, and start with a letter or digit"
        )
    return name
