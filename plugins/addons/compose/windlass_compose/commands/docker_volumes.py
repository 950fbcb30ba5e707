"""What the commands that convert no files do about Docker's volumes and containers."""

from collections.abc import Sequence

from windlass import WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass_compose.commands.deployment import claims_of
from windlass_compose.commands.target import Target
from windlass_compose.status import Service
from windlass_compose.survey.docker import read_docker
from windlass_compose.survey.machine import local_nodes
from windlass_compose.translation.takeover.containers import describe_conflict
from windlass_compose.translation.takeover.volumes import docker_volume_of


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
