"""Finds and loads the files of a request. Commands that only read a project need no more than this."""

from collections.abc import Collection
from pathlib import Path

from windlass.plugin.formats import FormatRequest
from windlass_compose.loading import Project, Source, find_files, load_project, local_source


def files_in(directory: Path) -> list[Path]:
    """Return the files that `docker compose` would use in a directory, as relative paths where possible."""
    source = local_source()
    paths = map(Path, find_files(str(directory), source))
    return [path.relative_to(source.directory) if path.is_relative_to(source.directory) else path for path in paths]


def load(request: FormatRequest, services: Collection[str] = ()) -> Project:
    """Load a request's files. The profiles of `services` are enabled. Raises ComposeError."""
    options = request.options
    return load_project(
        {name or "compose.yaml": content for name, content in request.files.items()},
        local_source() if request.is_local else Source(),
        name=options.get("project-name", [""])[-1],
        default_name="" if request.is_local else request.namespace,
        profiles=options.get("profile", ()),
        env_files=options.get("env-file", ()),
        directory=options.get("project-directory", [""])[-1],
        services=services,
    )
