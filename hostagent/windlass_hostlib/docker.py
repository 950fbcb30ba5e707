"""A client for the node's Docker daemon."""

from windlass_hostlib.docker_engine import DockerApiError, DockerEngine, NotFound

__all__ = ["DockerApiError", "DockerEngine", "NotFound"]
