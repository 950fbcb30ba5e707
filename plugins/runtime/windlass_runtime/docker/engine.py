"""The client for the Docker Engine API, which the runtime shares with node workers."""

from windlass_hostlib.docker_engine import (
    DEFAULT_ENDPOINT,
    UNAVAILABLE,
    DockerApiError,
    DockerEngine,
    NotFound,
    raise_for,
)

__all__ = ["DEFAULT_ENDPOINT", "UNAVAILABLE", "DockerApiError", "DockerEngine", "NotFound", "raise_for"]
