"""What the commands that convert no files do about Docker's volumes and containers."""

from collections.abc import Sequence
from contextlib import suppress

from windlass import NotFoundError, Obj, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.client import Client
from windlass.errors import ForbiddenError
from windlass_compose.commands.deployment import claims_of
from windlass_compose.commands.target import Target
from windlass_compose.status import Service
from windlass_compose.survey.docker import read_docker
from windlass_compose.survey.machine import local_nodes
from windlass_compose.translation.takeover.containers import describe_conflict
from windlass_compose.translation.takeover.volumes import docker_volume_of, retention_note


def check_start(target: Target, services: Sequence[Service]) -> None:
    """Raise WindlassError if Docker Compose has taken the data or the ports of stopped services."""
    if not services or not target.scope.run(local_nodes):
        return
    templates = [service.workload["spec"]["template"] for service in services]
    mounted = {name for template in templates for name in claims_of(template)}
    claims = [claim for claim in target.scope.items(PERSISTENTVOLUMECLAIMS) if claim["metadata"]["name"] in mounted]
    ports = {f"{port.published}/{port.protocol}" for service in services for port in service.ports}
    containers = read_docker(target.name, target.project.directory if target.has_files else "").containers
    pods = [template["spec"] for template in templates]
    if conflict := describe_conflict(containers, set(map(docker_volume_of, claims)), pods, ports):
        raise WindlassError(conflict)


async def release(client: Client, claim: Obj) -> str:
    """Delete the PersistentVolume of a deleted claim if it stands for a Docker volume, and return what is left, or ''."""
    if not (volume := docker_volume_of(claim)):
        return ""
    with suppress(NotFoundError, ForbiddenError):  # a released one is never bound again
        await client.delete(PERSISTENTVOLUMES, claim["spec"]["volumeName"])
    return retention_note(volume)
