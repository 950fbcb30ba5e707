"""Serves one request: chooses the objects to examine."""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from windlass import Clock, NotFoundError, Obj, Resource
from windlass.aio import contained, each
from windlass.apis.resources import (
    CONFIGMAPS,
    INGRESSES,
    NAMESPACES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    SERVICES,
)
from windlass.client import Client, discover
from windlass.errors import BadRequestError, ErrorDetails
from windlass.logs import get_logger
from windlass.objects import get_controller_of
from windlass_diagnosis.checks import BUILT_IN, deleted
from windlass_diagnosis.examination import Examination
from windlass_diagnosis.formats import wording_of
from windlass_diagnosis.hooks import Check
from windlass_diagnosis.owners import WORKLOADS
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_diagnosis.related import related
from windlass_kinds.objects.firewalls import NodeFirewalls

FINALIZERS_ONLY: Mapping[str, Resource] = {"ConfigMap": CONFIGMAPS, "PersistentVolume": PERSISTENTVOLUMES}
"""Kinds without a check of their own, whose metadata is read to find stuck deletions."""
COMMON_KINDS: Mapping[str, Resource] = {
    **WORKLOADS,
    **FINALIZERS_ONLY,
    "Pod": PODS,
    "Service": SERVICES,
    "Ingress": INGRESSES,
    "PersistentVolumeClaim": PERSISTENTVOLUMECLAIMS,
    "Node": NODES,
    "Namespace": NAMESPACES,
}
"""These are resolved without API discovery, which takes a request for each group."""
RECORDED = {PODS: "Pod"} | {resource: kind for kind, resource in WORKLOADS.items()}
"""The kinds that the history knows after their deletion."""
NAMED = [resource for kind, resource in COMMON_KINDS.items() if kind not in FINALIZERS_ONLY and kind != "Namespace"]
"""The kinds among which a name alone is looked up."""
GENERATED = [WORKLOADS[kind] for kind in ("Deployment", "StatefulSet", "DaemonSet", "CronJob", "Job")]
"""These may have another name in the file of a manifest format."""
EXAMINATION_MICROSECONDS = 50
log = get_logger(__name__)

ChecksHook = Callable[[], Sequence[Sequence[Check]]]


async def diagnose(  # noqa: PLR0913 - the parameters of the route
    client: Client,
    clock: Clock,
    hooks: Any,
    *,
    namespace: str = "",
    kind: str = "",
    name: str = "",
    is_unlimited: bool = False,
    firewalls: NodeFirewalls | None = None,
) -> Obj:
    """Return the response for the cluster, a namespace, one object, or whatever has a name. Raises 400 and 404."""
    if kind and not name:
        raise BadRequestError("the parameters kind and name must be given together, as in kind=Deployment&name=web")
    resource = await _resource_of(kind, client) if kind else None
    subject = _subject(resource, name, namespace)
    cluster = ClusterReader(client, clock, is_narrow=bool(namespace or name), subject=subject)
    cluster.wording_hook = hooks.diagnosis_wording
    cluster.firewalls = firewalls
    examination = Examination(_checks(hooks.register_diagnosis_checks, cluster), cluster, clock)
    if resource is None and name:
        found = await _examine_named(examination, cluster, name, namespace)
        return examination.report(is_unlimited=is_unlimited) | {"found": found}
    if resource is None:
        await _examine_all(examination, cluster, namespace)
    elif resource == NAMESPACES:
        await _examine_all(examination, cluster, name)
    elif resource.namespaced and not namespace:
        raise BadRequestError(f"{resource.plural} are namespaced: add the parameter namespace")
    else:
        with suppress(UnreadableError):
            await _examine_one(examination, cluster, resource, name, namespace)
    return examination.report(is_unlimited=is_unlimited)


def _subject(resource: Resource | None, name: str, namespace: str) -> dict[str, str]:
    """Return the parameters that select the history's records for a request."""
    subject = {"namespace": name if resource == NAMESPACES else namespace, "name": name if resource == PODS else ""}
    subject["workload"] = f"{RECORDED[resource]}/{name}" if resource in WORKLOADS.values() and resource else ""
    return {key: value for key, value in subject.items() if value}


async def _examine_one(
    examination: Examination, cluster: ClusterReader, resource: Resource, name: str, namespace: str
) -> None:
    if resource in RECORDED and await cluster.get(resource, name, namespace) is None:
        if await deleted.final_crash(RECORDED[resource], cluster):
            obj = {"apiVersion": resource.api_version, "kind": RECORDED[resource]}
            await examination.examine_deleted(resource, obj | {"metadata": {"namespace": namespace, "name": name}})
            return
        raise _not_found(resource, name, namespace, await deleted.describe_end(cluster))
    named = await _require(cluster, resource, name, namespace)
    await examination.examine_handlers(resource, named)
    objects = await related(resource, named, cluster)
    async for found in each(objects, EXAMINATION_MICROSECONDS):
        await examination.examine(*found)


async def _examine_named(examination: Examination, cluster: ClusterReader, name: str, namespace: str) -> list[Obj]:
    """Examine the objects that have a name, or else the namespace of that name, and return what was found."""
    named = []
    for resource in NAMED:
        with suppress(UnreadableError) if resource.namespaced else cluster.optional():
            named += [(resource, obj) for obj in await _named(resource, name, namespace, cluster)]
    objects = {}
    for resource, named_obj in named:
        await examination.examine_handlers(resource, named_obj)
        for related_resource, obj in await related(resource, named_obj, cluster):
            objects[obj["metadata"]["uid"]] = related_resource, obj
    async for found in each(list(objects.values()), EXAMINATION_MICROSECONDS):
        await examination.examine(*found)
    if named or cluster.skipped:
        return [
            {"kind": obj["kind"], "namespace": obj["metadata"].get("namespace", ""), "name": obj["metadata"]["name"]}
            for _, obj in named
        ]
    project = None
    with cluster.optional():
        project = await cluster.get(NAMESPACES, name)
    if project is None:
        where = f"namespace {namespace}" if namespace else "any namespace"
        message = f'no workload, pod, Service, Ingress or claim in {where} is named "{name}", and no node or namespace'
        raise NotFoundError(
            f"{message}; for another kind or a deleted pod, write KIND/NAME", details=ErrorDetails(name=name)
        )
    await _examine_all(examination, cluster, name)
    return [{"kind": "Namespace", "namespace": "", "name": name}]


async def _named(resource: Resource, name: str, namespace: str, cluster: ClusterReader) -> list[Obj]:
    if resource in GENERATED:
        objects = [obj async for obj in cluster.scan(resource, namespace)]
        wordings = [None if get_controller_of(obj) else await wording_of(obj, cluster) for obj in objects]
        return [
            obj
            for obj, wording in zip(objects, wordings, strict=True)
            if name in (obj["metadata"]["name"], wording and wording.name)
        ]
    if namespace or not resource.namespaced:
        return list(filter(None, [await cluster.get(resource, name, namespace if resource.namespaced else "")]))
    is_possible = re.fullmatch(r"[\w.-]+", name)  # any other would change the selector
    return [obj async for obj in cluster.scan(resource, field_selector=f"metadata.name={name}")] if is_possible else []


async def _examine_all(examination: Examination, cluster: ClusterReader, namespace: str) -> None:
    await examination.examine_plugins(namespace)
    await examination.examine_add_ons(is_narrow=bool(namespace))
    if namespace:
        with suppress(UnreadableError):
            await examination.examine(NAMESPACES, await _require(cluster, NAMESPACES, namespace))
    metadata_kinds = {
        resource: kind for kind, resource in FINALIZERS_ONLY.items() if resource not in examination.checks
    }
    for resource in dict.fromkeys([*examination.checks, *metadata_kinds, NAMESPACES]):
        if namespace and not resource.namespaced:
            continue
        kind = metadata_kinds.get(resource)
        with suppress(UnreadableError):
            async for obj in cluster.scan(resource, namespace, metadata_only=bool(kind)):
                await examination.examine(resource, obj | {"apiVersion": "v1", "kind": kind} if kind else obj)


async def _require(cluster: ClusterReader, resource: Resource, name: str, namespace: str = "") -> Obj:
    obj = await cluster.get(resource, name, namespace)
    if obj is None:
        raise _not_found(resource, name, namespace)
    return obj


def _not_found(resource: Resource, name: str, namespace: str, more: str = "") -> NotFoundError:
    where = f" in namespace {namespace}" if resource.namespaced else ""
    details = ErrorDetails(name=name, group=resource.group, kind=resource.plural)
    return NotFoundError(f'{resource.plural} "{name}" not found{where}{more}', details=details)


async def _resource_of(kind: str, client: Client) -> Resource:
    """Resolve `Kind` or `Kind.group`, in any case."""
    wanted, _, group = kind.lower().partition(".")

    def matching(kinds: Sequence[tuple[str, Resource]]) -> Resource | None:
        for name, resource in kinds:
            if name.lower() == wanted and group in ("", resource.group):
                return resource
        return None

    found = matching(list(COMMON_KINDS.items()))
    found = found or matching([(served.kind, served.resource) for served in (await discover(client)).resources])
    if found is None:
        raise BadRequestError(f"the server has no kind {kind!r}; give a kind such as Deployment")
    return found


def _checks(checks_hook: ChecksHook, cluster: ClusterReader) -> Sequence[Check]:
    """Return the checks of all plugins. If the hook fails, the built-in ones still run."""
    try:
        with contained():
            checks = [check for result in checks_hook() for check in result]
    except Exception:
        log.exception("diagnosis_hook_failed")
        cluster.skip("checks of plugins", "register_diagnosis_checks failed; see the API server's log")
        return BUILT_IN
    valid = [check for check in checks if isinstance(check, Check) and isinstance(check.resource, Resource)]
    if len(valid) < len(checks):
        cluster.skip(
            "checks of plugins", "register_diagnosis_checks must return a list of Check(name, resource, examine)"
        )
    return valid
