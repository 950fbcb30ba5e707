"""Finds the objects that can keep one object from working."""

from collections.abc import AsyncIterator
from contextlib import suppress

from windlass import Obj, ObjView, Resource
from windlass.apis.resources import INGRESSES, JOBS, NODES, PERSISTENTVOLUMECLAIMS, PODS, SERVICES
from windlass.objects import from_labels
from windlass_diagnosis.owners import is_workload, jobs_of, owners_of, pods_of, template_of
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_kinds.objects.access import backends_of
from windlass_kinds.objects.volumes import claims_of, unsent_writes

Found = tuple[Resource, Obj]


async def related(resource: Resource, obj: Obj, cluster: ClusterReader) -> list[Found]:
    """Return an object, what it depends on, and for a workload the Services that lead to it."""
    found: dict[str, Found] = {}
    await _visit(resource, obj, cluster, found)
    if resource == PODS and obj["status"].get("phase") == "Failed":  # the check of its Job explains it
        jobs = [owner for owner in await owners_of(obj, cluster) if owner["kind"] == "Job"]
        found |= {job["metadata"]["uid"]: (JOBS, job) for job in jobs}
    if resource == NODES:
        with suppress(UnreadableError):
            async for claim in cluster.scan(PERSISTENTVOLUMECLAIMS):
                if obj["metadata"]["name"] in unsent_writes(claim):
                    found[claim["metadata"]["uid"]] = (PERSISTENTVOLUMECLAIMS, claim)
    if is_workload(obj):
        with suppress(UnreadableError):
            services = await cluster.find(SERVICES, obj["metadata"]["namespace"])
            selecting = [service for service in services if selects_template(service, obj)]
            found |= {service["metadata"]["uid"]: (SERVICES, service) for service in selecting}
    return list(found.values())


def selects_template(service: ObjView, workload: ObjView) -> bool:
    """Return whether a Service selects the pods that a workload creates."""
    selector = service["spec"].get("selector")
    return bool(selector) and from_labels(selector).matches(template_of(workload).get("metadata", {}).get("labels"))


async def _visit(resource: Resource, obj: Obj, cluster: ClusterReader, found: dict[str, Found]) -> None:
    uid = obj["metadata"].get("uid", "")
    if uid not in found:
        found[uid] = resource, obj
        with suppress(UnreadableError):
            async for dependency in _dependencies(resource, obj, cluster):
                await _visit(*dependency, cluster, found)


async def _dependencies(resource: Resource, obj: Obj, cluster: ClusterReader) -> AsyncIterator[Found]:
    if resource in (PODS, INGRESSES):
        if resource == PODS:
            wanted = PERSISTENTVOLUMECLAIMS
            names = [name for name, _ in claims_of(obj)]
        else:
            wanted = SERVICES
            names = [backend["name"] for backend in backends_of(obj)]
        for name in names:
            found = await cluster.get(wanted, name, obj["metadata"]["namespace"])
            if found:
                yield wanted, found
    elif is_workload(obj) and obj["kind"] == "CronJob":
        for job in await jobs_of(obj, cluster):
            yield JOBS, job
    elif is_workload(obj) or resource == SERVICES:
        for pod in await pods_of(obj, cluster):
            yield PODS, pod
