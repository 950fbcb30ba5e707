"""`compose up --prepare`: goes through `up` as far as that changes no service, and reports what the rest would do."""

import posixpath
from collections.abc import Collection, Iterator, Mapping, Sequence

from windlass import Obj
from windlass.client import Client
from windlass.objects import annotations_of
from windlass_compose.commands import deployment
from windlass_compose.commands.second_writers import second_writers
from windlass_compose.commands.target import Target, report
from windlass_compose.conversion import Rehearsal
from windlass_compose.loading import ComposeError, Project
from windlass_compose.markers import DOCKER_VOLUME, SHARED_WITH
from windlass_compose.status import WORKLOADS
from windlass_compose.translation.inputs import Facts
from windlass_compose.translation.takeover.containers import stop_command


async def rehearse(
    client: Client, target: Target, project: Project, names: Collection[str], *, build: bool | None
) -> None:
    """Check some services, and build and pull their images. Raises WindlassError for what `up` would reject."""
    rehearsal = await deployment.prepare(client, target, project, names, build=build)
    conversion = rehearsal.conversion
    objects = deployment.select_objects(conversion.objects, names)
    for line in (*describe_mounts(objects, rehearsal.facts), *rehearsal.neighbours.connections()):
        report(line)
    for warning in conversion.warnings:
        report(f"warning: {warning}")
    deployment.show_problems(await deployment.preview(client, target, conversion, objects), dry_run=True)
    conflicts = list(second_writers(objects, rehearsal.facts))
    if conflicts:
        raise ComposeError("\n".join(conflicts))
    commands = _commands(rehearsal)
    if commands:
        report("To take it over, run these commands, and then `up -d` without --prepare:")
    for command in commands:
        report(f"  {command}")


def _commands(rehearsal: Rehearsal) -> list[str]:
    """Return the Docker commands that the user must run before `up` can take the project over."""
    docker = rehearsal.facts.docker
    containers = docker.containers if docker else ()
    running = [found for found in containers if found.is_running]
    commands = list(dict.fromkeys(map(stop_command, running)))
    restarting = [found.name for found in containers if found.starts_at_boot]
    if restarting:
        commands.append(f"docker update --restart=no {' '.join(restarting)}")
    return commands + rehearsal.neighbours.renames()


def describe_mounts(objects: Sequence[Obj], facts: Facts) -> Iterator[str]:
    """Yield where the data of each mount will be. Pure."""
    claims = {obj["metadata"]["name"]: obj for obj in objects if obj["kind"] == "PersistentVolumeClaim"}
    for pod in (obj["spec"]["template"]["spec"] for obj in objects if obj["kind"] in WORKLOADS):
        volumes = {volume["name"]: volume for volume in pod.get("volumes", ())}
        for container in pod["containers"]:
            for mount in container.get("volumeMounts", ()):
                source = _describe_source(volumes[mount["name"]], mount.get("subPath", ""), claims, facts)
                yield f"Mount {container['name']}:{mount['mountPath']}: {source}"


def _describe_source(volume: Obj, sub_path: str, claims: Mapping[str, Obj], facts: Facts) -> str:
    if "persistentVolumeClaim" in volume:
        name = volume["persistentVolumeClaim"]["claimName"]
        return _describe_claim(name, claims.get(name, {}), facts)
    if "hostPath" in volume:
        return f"uses {posixpath.normpath(posixpath.join(volume['hostPath']['path'], sub_path))} in place"
    if "nfs" in volume:
        return f"uses {volume['nfs']['server']}:{volume['nfs']['path']} in place"
    if "emptyDir" in volume:
        return "is temporary"
    return "gets a copy that is stored in the cluster"


def _describe_claim(name: str, manifest: Obj, facts: Facts) -> str:
    if name in facts.deployed.claims:
        return f"keeps the claim {name}"
    if DOCKER_VOLUME in annotations_of(manifest):
        return f"uses the Docker volume {annotations_of(manifest)[DOCKER_VOLUME]} in place"
    if SHARED_WITH in annotations_of(manifest):
        return f"uses the volume of namespace {annotations_of(manifest)[SHARED_WITH]} in place"
    if facts.docker and facts.docker.read_problem:
        return f"gets the new claim {name}; Docker's volumes were not searched"
    return f"starts without earlier data, on the new claim {name}"
