"""Creates the Docker volumes of services that are not started, so that a script can fill them first."""

import secrets
from collections.abc import Collection, Sequence
from contextlib import suppress

from windlass import ForbiddenError, Obj
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PODS
from windlass.client import Client
from windlass.plugin.node_workers import holder_pod_spec
from windlass_compose.commands import deployment, waiting
from windlass_compose.commands.docker_holds import until_released
from windlass_compose.commands.lifecycle import delete_pods
from windlass_compose.commands.selection import claims_of, with_dependencies
from windlass_compose.commands.target import RUN_LABEL, Target
from windlass_compose.conversion import Converter
from windlass_compose.facts.docker import read_docker
from windlass_compose.facts.inspection import NOTHING
from windlass_compose.facts.machine import local_nodes
from windlass_compose.facts.volumes import docker_name, persistent_volumes
from windlass_compose.markers import PROJECT_LABEL
from windlass_compose.names import object_name
from windlass_compose.switches import is_created
from windlass_compose.translation.docker_facts import runs_docker
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.inputs import Deployed, Facts
from windlass_compose.translation.storage.identity import claim_name, recorded_name, volume_keys, volume_name
from windlass_kinds.objects.docker_volumes import CREATES_VOLUMES, DockerVolumeRequest
from windlass_kinds.objects.volumes import claim_ref

HOLDER_PREFIX = "create-volumes--"


def create_volumes(target: Target, names: Collection[str]) -> None:
    """Have the node mount the volumes of these services once, if they are only created. Raises WindlassError."""
    if not _has_one_docker_node(target):
        return
    workloads = [service.workload for service in target.services(names) if is_created(service.workload)]
    mounted = {claim for workload in workloads for claim in claims_of(workload["spec"]["template"])}
    requesting = filter(DockerVolumeRequest.of, target.scope.items(PERSISTENTVOLUMECLAIMS))
    claims = sorted(mounted.intersection(claim["metadata"]["name"] for claim in requesting))
    _mount_once(target, claims)


def create_unused_volumes(target: Target, names: Collection[str], deployed: Collection[str]) -> None:
    """Create the volumes of services and their dependencies, except those that come with the `deployed` services.

    Compose creates them also with --no-deps and --no-recreate. Raises WindlassError.
    """
    model = target.project.model
    keys = volume_keys(model["services"][name] for name in with_dependencies(model, names))
    keys -= volume_keys(model["services"][name] for name in deployed)
    missing = _missing_in_docker(target, keys)
    if not missing:
        return

    async def apply(client: Client) -> list[str]:
        conversion = await lock.convert(client, Converter(target.project, target.writing(client)).without_images)
        claims = [obj for obj in conversion.objects if DockerVolumeRequest.of(obj) and recorded_name(obj) in missing]
        claim_names = [claim["metadata"]["name"] for claim in claims]
        volumes = [obj for obj in conversion.objects if obj["kind"] == "PersistentVolume"]
        bound = [volume for volume in volumes if claim_ref(volume)["name"] in claim_names]
        # The server recognizes the parts of one project by their common Namespace.
        shared = [obj for obj in conversion.objects if obj["kind"] == "Namespace"]
        if claims:
            await deployment.apply(client, target, conversion, [*shared, *bound, *claims])
        return claim_names

    with target.locked(target.named) as lock:
        _mount_once(target, target.scope.run_light(apply))
        until_released(target, lambda held: held.startswith(HOLDER_PREFIX))


def _missing_in_docker(target: Target, keys: Collection[str]) -> set[str]:
    """Return the names of those top-level volumes that belong into this machine's Docker, and are not there."""
    if not (keys and _has_one_docker_node(target) and target.scope.run_light(local_nodes)):
        return set()
    claims = {claim["metadata"]["name"]: claim for claim in target.scope.items(PERSISTENTVOLUMECLAIMS)}
    stored = target.scope.run_light(persistent_volumes)
    project = Project(target.project.model, "", None, Facts(Deployed(claims=claims)))
    names = set()
    for key in keys:
        name = volume_name(project, key)
        claim = claims.get(claim_name(project, key))
        is_elsewhere = claim and claim["spec"].get("volumeName") and docker_name(claim, stored) != name
        if not (is_elsewhere or project.definition("volumes", key).get("driver_opts")):
            names.add(name)
    docker = read_docker(target.name, "", names)
    return names - docker.volumes.keys() if docker.has_responded else set()


def _mount_once(target: Target, claims: Sequence[str]) -> None:
    """Start a pod that mounts the claims, which makes the node create their volumes, and delete it again."""
    if not claims:
        return
    pod = target.scope.run_light(lambda client: client.create(PODS, _holder(target, claims)))
    try:
        target.scope.run_light(lambda client: waiting.until_running(client, pod))
    finally:
        delete_pods(target, [pod], 0)


def _has_one_docker_node(target: Target) -> bool:
    """Among several nodes, only the first start shows which one has the capacity for a service."""
    with suppress(ForbiddenError):
        nodes = target.scope.within("").items(NODES)
        return len(nodes) == 1 and runs_docker(nodes[0])
    return False


def _holder(target: Target, claims: Sequence[str]) -> Obj:
    spec = holder_pod_spec(claims[0])
    spec["volumes"] = [
        {"name": f"held-{number}", "persistentVolumeClaim": {"claimName": claim}} for number, claim in enumerate(claims)
    ]
    (container,) = spec["containers"]
    container["volumeMounts"] = [
        {"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in spec["volumes"]
    ]
    container["resources"] = {"requests": NOTHING, "limits": NOTHING}
    name = HOLDER_PREFIX + secrets.token_hex(4)
    metadata = {
        "name": name,
        "namespace": target.scope.namespace,
        "labels": {PROJECT_LABEL: object_name(target.name), RUN_LABEL: name},
        "annotations": {CREATES_VOLUMES: "true"},
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
