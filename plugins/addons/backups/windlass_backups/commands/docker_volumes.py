"""Waits until Docker has the data of a restored or moved claim, since the user may return to Docker Compose next."""

import asyncio
import time

import click

from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.client import Client
from windlass.errors import ForbiddenError, NotFoundError
from windlass.objects import annotations_of, is_ready
from windlass_backups.commands import session
from windlass_kinds.objects.docker_volumes import (
    DOCKER_VOLUME,
    MOVING,
    NOT_IN_DOCKER,
    REPLACED_FILES,
    DockerVolumeRequest,
)
from windlass_kinds.objects.volumes import MADE_BY_NODE, is_remote

RESPONSE_SECONDS = 30.0


async def wait_for_docker(client: Client, namespace: str, claim_name: str) -> None:
    """Report whether the Docker volume of a bound claim has its data. Do nothing for other claims and runtimes."""
    claim = await client.get(PERSISTENTVOLUMECLAIMS, claim_name, namespace)
    request = DockerVolumeRequest.of(claim)
    if request is None:
        return
    try:
        problem = await _wait(client, claim["spec"]["volumeName"])
        volume = await client.get(PERSISTENTVOLUMES, claim["spec"]["volumeName"])
    except ForbiddenError, NotFoundError:  # only an administrator can read volumes and nodes
        return
    if problem:
        click.echo(
            f"warning: the Docker volume {request.name} lacks the data of claim {claim_name}: {problem}", err=True
        )
    elif problem is not None:
        message = f"claim {claim_name} is the Docker volume {request.name}"
        aside = annotations_of(volume).get(REPLACED_FILES)
        if aside:
            message += f"; its earlier files are in {aside}, which `docker volume prune` can delete"
        click.echo(message, err=True)


async def _wait(client: Client, volume_name: str) -> str | None:
    """Return why Docker lacks the data, '' if it has it, or None if the volume has nothing to do with Docker."""
    deadline = time.monotonic() + RESPONSE_SECONDS
    while True:
        volume = await client.get(PERSISTENTVOLUMES, volume_name)
        annotations = annotations_of(volume)
        if DOCKER_VOLUME in annotations:
            return ""
        if MADE_BY_NODE not in annotations or not ("local" in volume["spec"] or is_remote(volume)):
            return None
        node = await client.get(NODES, annotations[MADE_BY_NODE])
        if not node["status"]["nodeInfo"]["containerRuntimeVersion"].startswith("docker:"):
            return None
        if is_remote(volume):
            return "the claim is in remote storage"
        problem = annotations.get(NOT_IN_DOCKER, "")
        if problem and problem != MOVING:
            return problem
        if not is_ready(node) or (not problem and time.monotonic() > deadline):
            return f"node {node['metadata']['name']} has not responded; it may be down"
        await asyncio.sleep(session.POLL_SECONDS)
