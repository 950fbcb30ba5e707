"""Reads what earlier applies of a project have left in the cluster."""

from windlass import Obj
from windlass.apis.resources import CONFIGMAPS, DAEMONSETS, DEPLOYMENTS, JOBS, PERSISTENTVOLUMECLAIMS, PODS
from windlass.client import Client
from windlass.errors import NotFoundError
from windlass_compose.markers import PROJECT_LABEL
from windlass_compose.names import object_name
from windlass_compose.translation.inputs import Deployed
from windlass_compose.translation.storage.record import parse_record, record_name


async def read_deployed(client: Client, namespace: str, project: str) -> Deployed:
    """Return a project's workloads, pods and record, and all claims of its namespace. Raises WindlassError."""
    selector = f"{PROJECT_LABEL}={object_name(project)}"
    workloads: list[Obj] = []
    for resource in (DEPLOYMENTS, JOBS, DAEMONSETS):
        workloads += (await client.list(resource, namespace, label_selector=selector))["items"]
    pods = (await client.list(PODS, namespace, label_selector=selector))["items"]
    claims = (await client.list(PERSISTENTVOLUMECLAIMS, namespace))["items"]
    try:
        storage = parse_record(await client.get(CONFIGMAPS, record_name(project), namespace))
    except NotFoundError:
        storage = {}
    return Deployed(workloads, {claim["metadata"]["name"]: claim for claim in claims}, storage, pods=pods)
