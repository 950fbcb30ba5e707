"""Recognize Compose files, and find those of a directory."""

import posixpath
from collections.abc import Sequence

from windlass_compose.loading.dotenv import read_variables
from windlass_compose.loading.session import Session
from windlass_compose.loading.shapes import clean_path
from windlass_compose.loading.source import ComposeError, Source

_NAMES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
_OVERRIDES = (
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
)


def find_files(directory: str, source: Source) -> list[str]:
    """Return the absolute paths of the files that `docker compose` uses in a directory, or none. Raises ComposeError.

    They are those of COMPOSE_FILE, or else compose.yaml and its compose.override.yaml, under any of their names.
    """
    session = Session(source)
    directory = absolute_path(directory, source)
    variables = project_variables(directory, (), session)
    listed = variables.get("COMPOSE_FILE")
    if listed:
        separator = variables.get("COMPOSE_PATH_SEPARATOR") or ":"
        return [clean_path(posixpath.join(directory, path)) for path in listed.split(separator)]
    main = _first_existing(directory, _NAMES, session)
    if not main:
        return []
    return main + _first_existing(directory, _OVERRIDES, session)


def _first_existing(directory: str, names: Sequence[str], session: Session) -> list[str]:
    for name in names:
        path = posixpath.join(directory, name)
        try:
            if session.read(path, required=False) is not None:
                return [path]
        except ValueError as error:
            raise ComposeError(str(error)) from None
    return []


def absolute_path(path: str, source: Source) -> str:
    """Resolve a path that the caller gave."""
    return clean_path(posixpath.join(source.directory, path))


def project_variables(directory: str, env_files: Sequence[str], session: Session) -> dict[str, str]:
    """Return the variables of the env files, or of the directory's `.env`, overridden by the source's."""
    source = session.source
    named = env_files or [path for path in source.variables.get("COMPOSE_ENV_FILES", "").split(",") if path]
    is_disabled = source.variables.get("COMPOSE_DISABLE_ENV_FILE", "").lower() in ("1", "t", "true")
    default = [] if is_disabled or source.files is None else [posixpath.join(directory, ".env")]
    variables: dict[str, str] = {}
    try:
        for path in named or default:
            read_variables(absolute_path(path, source), variables, source.variables, session, required=bool(named))
    except ValueError as error:
        raise ComposeError(f"env file: {error}") from None
    return variables | dict(source.variables)
