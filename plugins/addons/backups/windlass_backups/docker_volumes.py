"""Gives restored and moved data the Docker volume that its claim had. The node does the work. Pure."""

from windlass import ObjView
from windlass.objects import annotations_of
from windlass_kinds.objects.docker_volumes import DOCKER_VOLUME, MOVE_IN, REQUEST, DockerVolumeRequest


def request_of(claim: ObjView) -> str:
    """Return a claim's request for a Docker volume, or ''. A stored claim may have only the volume's name."""
    annotations = annotations_of(claim)
    if REQUEST not in annotations and DOCKER_VOLUME in annotations:
        return DockerVolumeRequest(annotations[DOCKER_VOLUME], adopts=True).to_annotation()
    return annotations.get(REQUEST, "")


def moving_in(request: str) -> dict[str, str]:
    """Return the annotations of a claim whose files are to replace those of the requested Docker volume."""
    return {REQUEST: request, MOVE_IN: "true"} if request else {}
