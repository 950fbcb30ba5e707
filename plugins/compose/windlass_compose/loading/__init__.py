"""Load Compose files as `docker compose config` does."""

from windlass_compose.loading.project import Project, load_project
from windlass_compose.loading.source import ComposeError, Files, Source, local_source

__all__ = ["ComposeError", "Files", "Project", "Source", "load_project", "local_source"]
