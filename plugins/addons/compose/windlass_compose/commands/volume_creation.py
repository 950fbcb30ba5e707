"""Creates the Docker volumes of services that are not started, so that a script can fill them first."""

import secrets
from collections.abc import Collection, Sequence
from contextlib import suppress

from windlass import ForbiddenError, Obj
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PODS
from windlass.plugin.node_workers import holder_pod_spec
from windlass_compose.commands import waiting
from windlass_compose.commands.deployment import claims_of
from windlass_compose.commands.lifecycle import delete_pods
from windlass_compose.commands.target import RUN_LABEL, Target
from windlass_compose.markers import PROJECT_LABEL
from windlass_compose.survey.inspection import NOTHING
from windlass_compose.switches import is_created
from windlass_compose.translation.docker_facts import runs_docker
from windlass_compose.translation.names import object_name
from windlass_kinds.objects.docker_volumes import CREATES_VOLUMES, DockerVolumeRequest


def create_volumes(target: Target, names: Collection[str]) -> None:
    """Have the node mount the volumes of these services once, if they are only created. Raises WindlassError."""
    if not _has_one_docker_node(target):
        return
    workloads = [service.workload for service in target.services(names) if is_created(service.workload)]
    mounted = {claim for workload in workloads for claim in claims_of(workload["spec"]["template"])}
    requesting = filter(DockerVolumeRequest.of, target.scope.items(PERSISTENTVOLUMECLAIMS))
    claims = sorted(mounted.intersection(claim["metadata"]["name"] for claim in requesting))
    if not claims:
        return
    pod = target.scope.run(lambda client: client.create(PODS, _holder(target, claims)))
    try:
        target.scope.run(lambda client: waiting.until_running(client, pod))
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
    container["volumeMounts"] = [{"name": one["name"], "mountPath": f"/{one['name']}"} for one in spec["volumes"]]
    container["resources"] = {"requests": NOTHING, "limits": NOTHING}
    name = f"create-volumes--{secrets.token_hex(4)}"
    metadata = {
        "name": name,
        "namespace": target.scope.namespace,
        "labels": {PROJECT_LABEL: object_name(target.name), RUN_LABEL: name},
        "annotations": {CREATES_VOLUMES: "true"},
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
