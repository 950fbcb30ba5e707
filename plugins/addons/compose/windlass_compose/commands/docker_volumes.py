"""What the commands that convert no files do about Docker's volumes and containers."""

from collections.abc import Sequence

from windlass import WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass_compose.commands.selection import claims_of
from windlass_compose.commands.target import Target
from windlass_compose.facts.docker import read_docker
from windlass_compose.facts.machine import local_nodes
from windlass_compose.facts.volumes import docker_name, persistent_volumes
from windlass_compose.status import Service
from windlass_compose.translation.takeover.containers import describe_conflict
from windlass_compose.translation.takeover.volumes import docker_volume_of
from windlass_kinds.objects.volumes import fits_node


def check_start(target: Target, services: Sequence[Service]) -> None:
    """Raise WindlassError if Docker Compose uses the data or ports of stopped services, or their data was deleted."""
    nodes = target.scope.run_light(local_nodes) if services else []
    if not nodes:
        return
    templates = [service.workload["spec"]["template"] for service in services]
    mounted = {name for template in templates for name in claims_of(template)}
    claims = [claim for claim in target.scope.items(PERSISTENTVOLUMECLAIMS) if claim["metadata"]["name"] in mounted]
    ports = {f"{port.published}/{port.protocol}" for service in services for port in service.ports}
    stored = target.scope.run_light(persistent_volumes)
    here = {name: volume for name, volume in stored.items() if any(fits_node(volume, node) for node in nodes)}
    names = {docker_name(claim, here) for claim in claims if claim["spec"].get("volumeName") in here} - {""}
    docker = read_docker(target.name, target.project.directory if target.has_files else "", names)
    missing = sorted(names - docker.volumes.keys())
    if missing and docker.has_responded:
        advice = "restore a backup, or run `windlass compose down` and `up` to start empty"
        raise WindlassError(f"Docker no longer has the volume {missing[0]}; {advice}")
    pods = [template["spec"] for template in templates]
    conflict = describe_conflict(docker.containers, {*names, *map(docker_volume_of, claims)}, pods, ports)
    if conflict:
        raise WindlassError(conflict)
