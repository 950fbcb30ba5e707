"""Describes projects for the page, with the requests that its buttons send."""

from collections import defaultdict
from collections.abc import Sequence
from datetime import datetime

from windlass import Obj
from windlass.client import Client
from windlass.objects import labels_of
from windlass_compose.markers import PROJECT_LABEL
from windlass_compose.status import EVERY_ADDRESS, RESOURCES, WORKLOADS, Service, describe
from windlass_compose.switches import FIELD_MANAGER, restarting, starting, stopping


async def read_projects(client: Client, namespace: str, now: datetime) -> list[Obj]:
    """Return the projects of a namespace, or of all. Raises ApiError."""
    objects = defaultdict(list)
    for resource in RESOURCES:
        listed = await client.list(resource, namespace, label_selector=PROJECT_LABEL)
        for obj in listed["items"]:
            key = labels_of(obj)[PROJECT_LABEL], obj["metadata"]["namespace"]
            objects[key].append({"kind": listed["kind"].removesuffix("List"), **obj})
    projects = []
    for project_key, project_namespace in sorted(objects):
        services = describe(objects[project_key, project_namespace])
        if not services:
            continue
        project = {
            "name": services[0].project,
            "key": project_key,
            "namespace": project_namespace,
            "actions": _actions(services, services, now),
            "services": [_service(service) | {"actions": _actions([service], services, now)} for service in services],
        }
        projects.append(project)
    return projects


def _service(service: Service) -> Obj:
    resource = WORKLOADS[service.workload["kind"]]
    containers = service.containers
    running = [container for container in containers if container.state == "running"]
    node_address = running[0].pod["status"].get("hostIP", "") if running else ""
    ports = []
    for port in service.ports:
        host = node_address if port.address == EVERY_ADDRESS else port.address
        ports.append({"text": str(port), "host": host if node_address else "", **port._asdict()})
    return {
        "name": service.name,
        "key": service.key,
        "resource": f"{resource.plural}.{resource.group}",
        "workload": service.workload["metadata"]["name"],
        "state": "stopped" if service.is_stopped and not running else service.state,
        "health": max((container.health for container in running), default=""),  # the worst is last in the alphabet
        "exitCode": max((container.exit_code for container in containers), default=0),
        "running": len(running),
        "replicas": len(containers),
        "urls": service.urls,
        "ports": ports,
        "volumes": [volume._asdict() for volume in service.volumes],
    }


def _actions(chosen: Sequence[Service], services: Sequence[Service], now: datetime) -> dict[str, list[Obj]]:
    """Return the patches of each button. A service that has exited is not stopped, so that it does not run again."""
    running = [service.workload for service in services if service in chosen or not service.is_stopped]
    actions = defaultdict(list)
    by_workload = {service.workload["metadata"]["uid"]: service for service in chosen}
    for service in by_workload.values():
        workload = service.workload
        if service.is_stopped:
            actions["Start"].append(_request(workload, starting(workload, running)))
            continue
        would_wait = service.why_blocked or workload["spec"].get("paused")
        if workload["kind"] != "Job" and not would_wait:
            actions["Restart"].append(_request(workload, restarting(now)))
        if service.state != "exited":
            actions["Stop"].append(_request(workload, stopping(workload)))
    return actions


def _request(workload: Obj, patch: Obj) -> Obj:
    path = "/apis/{apiVersion}/namespaces/{metadata[namespace]}/{plural}/{metadata[name]}"
    resource = WORKLOADS[workload["kind"]]
    path = path.format(apiVersion=resource.api_version, metadata=workload["metadata"], plural=resource.plural)
    return {"path": path, "query": {"fieldManager": FIELD_MANAGER}, "body": patch}
