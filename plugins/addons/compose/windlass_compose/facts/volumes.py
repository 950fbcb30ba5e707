"""Finds what stands for a project's volumes outside its namespace: PersistentVolumes, and other projects' claims."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace

from windlass import Obj
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.client import Client
from windlass.errors import ForbiddenError, NotFoundError
from windlass.objects import annotations_of, is_being_deleted
from windlass_compose.markers import DOCKER_VOLUME, VOLUME_LABEL
from windlass_compose.translation.docker_facts import Docker, Namesake, runs_docker
from windlass_compose.translation.takeover.volumes import docker_volume_of
from windlass_kinds.objects.docker_volumes import DockerVolumeRequest


async def with_cluster_volumes(client: Client, docker: Docker, model: Obj, namespace: str) -> Docker:
    """Add other namespaces' claims for the same volume names, and the nodes that run Docker. Raises ApiError.

    Only an administrator can list them.
    """
    names = {volume.get("name") or key for key, volume in (model.get("volumes") or {}).items()}
    if not names:
        return docker
    try:
        nodes = (await client.list(NODES))["items"]
        claims = (await client.list(PERSISTENTVOLUMECLAIMS, label_selector=VOLUME_LABEL))["items"]
    except ForbiddenError:
        return docker
    namesakes = []
    for claim in sorted(claims, key=lambda claim: claim["metadata"]["creationTimestamp"]):
        # Pod Security guards the request, so a restricted tenant cannot offer its claim for another project's data.
        request = DockerVolumeRequest.of(claim)
        is_other = claim["metadata"]["namespace"] != namespace and not is_being_deleted(claim)
        if is_other and request is not None and request.name in names:
            namesakes.append(Namesake(request.name, claim, await _volume_of(client, claim)))
    docker_nodes = [node["metadata"]["name"] for node in nodes if runs_docker(node)]
    return replace(docker, namesakes=namesakes, docker_nodes=docker_nodes)


async def persistent_volumes(client: Client) -> dict[str, Obj]:
    """Return all PersistentVolumes by name, or none if the user may not list them. Raises ApiError."""
    try:
        return {volume["metadata"]["name"]: volume for volume in (await client.list(PERSISTENTVOLUMES))["items"]}
    except ForbiddenError:
        return {}


def docker_name(claim: Obj, volumes: Mapping[str, Obj]) -> str:
    """Return the Docker volume that has a claim's data, or ''."""
    volume = volumes.get(claim["spec"].get("volumeName", ""), {})
    return docker_volume_of(claim) or annotations_of(volume).get(DOCKER_VOLUME, "")


async def _volume_of(client: Client, claim: Obj) -> Obj | None:
    if claim["status"].get("phase") == "Bound":
        with suppress(ForbiddenError, NotFoundError):
            return await client.get(PERSISTENTVOLUMES, claim["spec"]["volumeName"])
    return None
