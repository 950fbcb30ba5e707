"""Identify a project. As in Compose, its name does, except across Git repositories and for deleting data."""

import os
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

from windlass import Obj
from windlass.plugin.formats import FormatRequest
from windlass_compose.loading import Project
from windlass_compose.markers import PROJECT_LABEL, SERVICE_LABEL
from windlass_compose.names import digest_of, object_name

GIT_SECONDS = 5
MAX_SELECTED_SERVICES = 40
"""The selector is sent in a URL."""
_NAME_KEY = re.compile(rb"""^["']?name["']? *:""", re.MULTILINE)
_REMOTE = re.compile(r"(?:\w+://)?(?:[^/]*@)?(?P<host>[^:/]*)(?::\d+(?=/))?[:/]*(?P<path>.*?)(?:\.git)?/*")


def origin_of(project: Project, request: FormatRequest, manifests: Sequence[Obj] = ()) -> dict[str, str]:
    """Return the `origin` of a project's conversion. `manifests` are given only if they are all of its content."""
    name = project.model["name"]
    services = sorted([*project.model["services"], *project.disabled_services])
    origin = {
        "label": f"{PROJECT_LABEL}={object_name(name)}",
        "movable": "true",
        "content": digest_of(manifests) if manifests else "",
        "name": name if _has_chosen_name(project, request) else "",
    }
    if 0 < len(services) <= MAX_SELECTED_SERVICES:
        origin["selector"] = f"{SERVICE_LABEL} in ({','.join(map(object_name, services))})"
    if request.is_local:
        origin |= {"repository": _repository(project.directory), "directory": digest_of(project.directory)}
    return origin


def _has_chosen_name(project: Project, request: FormatRequest) -> bool:
    """Return whether the user has named a project, which otherwise has the name of its directory."""
    is_given = "project-name" in request.options or any(map(_NAME_KEY.search, request.files.values()))
    name = re.sub("[^a-z0-9]", "", project.model["name"].lower())
    directory = re.sub("[^a-z0-9]", "", Path(project.directory).name.lower())
    return is_given or name != directory


def _repository(directory: str) -> str:
    """Return a hash of a directory's Git remote and of its path in the repository, or '' if it has no remote."""
    remote = _REMOTE.fullmatch(_git(directory, "config", "--get", "remote.origin.url"))
    if remote is None or not remote["path"]:
        return ""
    # Clones differ in their protocols and credentials.
    return digest_of([remote["host"].lower(), remote["path"].lower(), _git(directory, "rev-parse", "--show-prefix")])


def _git(directory: str, *arguments: str) -> str:
    command = ["git", "-C", directory, *arguments]
    try:
        done = subprocess.run(command, capture_output=True, timeout=GIT_SECONDS, check=False)  # noqa: S603
    except OSError, subprocess.TimeoutExpired:
        return ""
    return os.fsdecode(done.stdout).strip()
