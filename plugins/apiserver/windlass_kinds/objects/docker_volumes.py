"""Public rules of claims whose data is kept in a Docker volume."""

from windlass_kinds.rules.docker_volumes import (
    CREATED_IN,
    CREATES_VOLUMES,
    DOCKER_PATH,
    DOCKER_VOLUME,
    MOVE_IN,
    MOVING,
    NAMESPACE_LABEL,
    NOT_IN_DOCKER,
    REPLACED_FILES,
    REQUEST,
    DockerVolumeRequest,
)

__all__ = [
    "CREATED_IN",
    "CREATES_VOLUMES",
    "DOCKER_PATH",
    "DOCKER_VOLUME",
    "MOVE_IN",
    "MOVING",
    "NAMESPACE_LABEL",
    "NOT_IN_DOCKER",
    "REPLACED_FILES",
    "REQUEST",
    "DockerVolumeRequest",
]
