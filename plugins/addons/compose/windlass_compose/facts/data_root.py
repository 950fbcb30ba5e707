"""Looks for a project in the files of a Docker daemon that cannot be queried."""

import json
from collections.abc import Collection
from pathlib import Path


def lacks_project(settings: Path, default_root: Path, project: str, volume_names: Collection[str]) -> bool:
    """Return whether Docker's data root can be read, and has no volume or container of a project.

    A missing root proves nothing, since its disk may not be mounted.
    """
    try:
        configured = json.loads(settings.read_bytes().strip() or "{}") if settings.exists() else {}
        root = Path(configured.get("data-root") or default_root)
        if any(volume.name in volume_names for volume in (root / "volumes").iterdir()):
            return False
        return all(_project_of(container) != project for container in (root / "containers").iterdir())
    except AttributeError, KeyError, OSError, TypeError, ValueError:
        return False


def _project_of(container: Path) -> str:
    labels = json.loads((container / "config.v2.json").read_bytes())["Config"].get("Labels") or {}
    return str(labels.get("com.docker.compose.project", ""))
