"""Collects the facts for a translation, except about the images, which are known only after a first translation."""

from windlass.plugin.formats import FormatRequest
from windlass_compose.facts.deployed import read_deployed
from windlass_compose.facts.docker import gather_docker_facts
from windlass_compose.facts.machine import find_node, is_privileged
from windlass_compose.facts.volumes import with_cluster_volumes
from windlass_compose.loading import ComposeError, Project
from windlass_compose.markers import services_of
from windlass_compose.names import object_name
from windlass_compose.translation.inputs import Facts
from windlass_compose.translation.selinux import has_label_options

BOOLEANS = {"": None, "true": True, "false": False}


async def gather_facts(project: Project, request: FormatRequest, namespace: str) -> Facts:
    """Return the preliminary facts. Raises WindlassError."""
    option = request.options.get("traefik", [""])[-1]
    if option not in BOOLEANS:
        raise ComposeError(f"the option traefik must be true or false, not {option!r}")
    retranslated = request.options.get("retranslate", ())
    for name in retranslated:
        if name != "*" and name not in project.model["services"]:
            raise ComposeError(f"retranslate: the project has no service {name}; name one of them, or *")
    retry = request.options.get("retry", [""])[-1]
    if retry not in BOOLEANS:
        raise ComposeError(f"the option retry must be true or false, not {retry!r}")
    rerun = request.options.get("rerun", ())
    for name in rerun:
        if name not in project.model["services"]:
            raise ComposeError(f"rerun: the project has no service {name}")
    if request.client is None:
        return Facts(is_preliminary=True, traefik=BOOLEANS[option])
    deployed = await read_deployed(request.client, namespace, project.model["name"])
    used = {storage.node for storage in deployed.storage.values()} | set(map(deployed.node_of, deployed.claims))
    node = await find_node(request.client, namespace, used)
    kept = set(map(object_name, (*project.model["services"], *project.disabled_services)))
    orphans = {service for workload in deployed.workloads for service in services_of(workload)} - kept
    docker = await gather_docker_facts(request.client, project, node)
    limits_labels = has_label_options(project.model) and not await is_privileged(request.client, namespace)
    return Facts(
        deployed,
        is_preliminary=True,
        pruned=orphans if request.apply_set and request.apply_set.prune else (),
        node=node,
        limits_labels=limits_labels,
        rerun=rerun,
        retries=retry != "false",
        retranslated=retranslated,
        is_take_over=bool(request.apply_set and request.apply_set.take_over),
        docker=await with_cluster_volumes(request.client, docker, project.model, namespace),
        traefik=BOOLEANS[option],
    )
