"""Add-ons that are broken or half removed, and whose cluster-wide objects hold up everything else."""

from collections.abc import AsyncIterable, AsyncIterator
from dataclasses import replace
from typing import cast

from windlass import NotFoundError, Obj, ObjView, Resource
from windlass.apis.resources import (
    APISERVICES,
    CUSTOMRESOURCEDEFINITIONS,
    ENDPOINTSLICES,
    MUTATINGWEBHOOKCONFIGURATIONS,
    SERVICES,
    VALIDATINGWEBHOOKCONFIGURATIONS,
)
from windlass.objects import annotations_of, get_condition, labels_of
from windlass_diagnosis.checks.services import SERVICE_NAME
from windlass_diagnosis.hooks import Check
from windlass_diagnosis.problem import Finding, Pending, Problem
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_diagnosis.wording import duration, listed

START_SECONDS = 60.0
"""A chart registers its webhooks and APIs before their pods are ready."""
NAME_LABELS = ("app.kubernetes.io/part-of", "app.kubernetes.io/instance", "app.kubernetes.io/name", "app")
MAX_INSTANCES = 100


async def objects_of(resource: Resource, cluster: ClusterReader) -> list[Obj]:
    """Return the objects for one of `CHECKS`, or none if their plugin is blocked. Raises UnreadableError."""
    try:
        if resource != CUSTOMRESOURCEDEFINITIONS:
            return [obj async for obj in cluster.scan(resource)]
        identity = {"apiVersion": resource.api_version, "kind": "CustomResourceDefinition"}
        return [obj | identity async for obj in cluster.scan(resource, metadata_only=True)]
    except UnreadableError as error:
        if not isinstance(error.__cause__, NotFoundError):
            raise
        del cluster.skipped[resource.plural]
        return []


def as_warnings(check: Check) -> Check:
    """Return one of `CHECKS` with warnings in place of its errors, and without what is only starting."""

    async def examine(obj: Obj, cluster: ClusterReader) -> AsyncIterator[Finding]:
        async for finding in cast("AsyncIterable[Finding]", check.examine(obj, cluster)):
            if isinstance(finding, Problem):
                yield replace(finding, severity="warning")

    return replace(check, examine=examine)


async def examine_webhooks(configuration: Obj, cluster: ClusterReader) -> AsyncIterator[Finding]:
    """Yield a problem for each admission webhook that rejects requests because it cannot be called."""
    for webhook in configuration.get("webhooks") or ():
        service = webhook["clientConfig"].get("service")
        if not service or webhook.get("failurePolicy") == "Ignore" or not webhook.get("rules"):
            continue
        fault = await _fault_of(service, cluster)
        if not fault:
            continue
        if cluster.age(configuration) < START_SECONDS:
            yield Pending(fault)
            continue
        add_on = _add_on(configuration, service)
        cause = f"An admission webhook of {add_on} is down, so the requests that it covers fail."
        evidence = [f"webhook {webhook['name']}: {fault}", *map(_rule_line, webhook["rules"][:3])]
        yield Problem("WebhookDown", cause, f"{_repair(service)} {_remove(configuration)}", evidence)


async def examine_api_service(api_service: Obj, cluster: ClusterReader) -> AsyncIterator[Finding]:
    """Yield the problem of an aggregated API that is unavailable."""
    service = api_service["spec"].get("service")
    condition = get_condition(api_service, "Available")
    if not service or not condition or condition["status"] != "False":
        return
    message = condition.get("message") or "it is unavailable"
    if cluster.age(api_service) < START_SECONDS:
        yield Pending(message)
        return
    cause = (
        f"The aggregated API of {_add_on(api_service, service)} is down. No namespace can finish its deletion, "
        "garbage collection may be held up, and clients report discovery errors."
    )
    evidence = [message, f"unavailable for {duration(cluster.seconds_since(condition.get('lastTransitionTime')))}"]
    yield Problem("AggregatedApiDown", cause, f"{_repair(service)} {_remove(api_service)}", evidence)


async def examine_definition(summary: Obj, cluster: ClusterReader) -> AsyncIterator[Finding]:
    """Yield the problems of a CRD's conversion and deletion. `summary` needs only its metadata."""
    is_deleted = summary["metadata"].get("deletionTimestamp")
    if not is_deleted and not _may_have_webhook(summary):
        return
    definition = await cluster.get(CUSTOMRESOURCEDEFINITIONS, summary["metadata"]["name"])
    if definition is None:
        return
    spec = definition["spec"]
    service = (((spec.get("conversion") or {}).get("webhook") or {}).get("clientConfig") or {}).get("service")
    fault = await _fault_of(service, cluster) if service and len(spec["versions"]) > 1 else ""
    if service and fault and cluster.age(definition) < START_SECONDS:
        yield Pending(fault)
    elif service and fault:
        cause = (
            f"The conversion webhook of {_add_on(definition, service)} is down. Requests that need to convert "
            f"{spec['names']['plural']} fail, which can hold up garbage collection and the deletion of namespaces."
        )
        fix = f"{_repair(service)} If you have removed the add-on, install it again before you delete its CRDs."
        yield Problem("ConversionWebhookDown", cause, fix, [fault])
    elif is_deleted and cluster.seconds_since(is_deleted) >= START_SECONDS:
        for problem in await _held_definition(definition, cluster):
            yield problem


def _may_have_webhook(summary: ObjView) -> bool:
    """Decide by the managed fields, because the schemas of a cluster's CRDs can have many megabytes."""
    managed = [entry.get("fieldsV1") or {} for entry in summary["metadata"].get("managedFields") or ()]
    specs = [fields["f:spec"] for fields in managed if "f:spec" in fields]
    return not specs or any("f:webhook" in spec.get("f:conversion", {}) for spec in specs)


async def _held_definition(definition: Obj, cluster: ClusterReader) -> list[Problem]:
    """Report the custom resources whose finalizers keep a deleted CRD."""
    spec = definition["spec"]
    version = next((version["name"] for version in spec["versions"] if version["served"]), "")
    if not version:
        return []
    resource: Resource = Resource(spec["group"], version, spec["names"]["plural"], spec["scope"] == "Namespaced")
    names = []
    finalizers = set()
    async for obj in cluster.scan(resource, metadata_only=True):
        metadata = obj["metadata"]
        if metadata.get("finalizers"):
            names.append("/".join(filter(None, [metadata.get("namespace"), metadata["name"]])))
            finalizers.update(metadata["finalizers"])
        if len(names) == MAX_INSTANCES:
            break
    if not names:
        return []
    cause = f"The removal of {_add_on(definition)} waits for the finalizer {listed(sorted(finalizers))}."
    fix = (
        "Install the add-on's controller again, and remove it after its custom resources. To skip its cleanup, "
        "remove the finalizer from `metadata.finalizers` of these objects."
    )
    return [Problem("StuckDefinition", cause, fix, [f"remaining {resource.plural}: {listed(names)}"])]


async def _fault_of(reference: ObjView, cluster: ClusterReader) -> str:
    """Return why the API server cannot call a Service, or ''."""
    name = reference["name"]
    namespace = reference["namespace"]
    subject = f"Service {namespace}/{name}"
    service = await cluster.get(SERVICES, name, namespace)
    if service is None:
        return f"{subject} does not exist"
    if service["spec"].get("type") == "ExternalName":
        return ""
    number = reference.get("port", 443)
    if all(port["port"] != number for port in service["spec"].get("ports") or ()):
        return f"{subject} has no port {number}"
    slices = await cluster.find(ENDPOINTSLICES, namespace, f"{SERVICE_NAME}={name}")
    endpoints = (endpoint for endpoint_slice in slices for endpoint in endpoint_slice.get("endpoints") or ())
    if any((endpoint.get("conditions") or {}).get("ready") is not False for endpoint in endpoints):
        return ""
    return f"{subject} has no ready pod"


def _add_on(obj: ObjView, service: ObjView | None = None) -> str:
    """Name the add-on that an object belongs to."""
    if release := annotations_of(obj).get("meta.helm.sh/release-name"):
        return f"the Helm release {release}"
    labels = labels_of(obj)
    if name := next((labels[key] for key in NAME_LABELS if labels.get(key)), ""):
        return f"the add-on {name}"
    return f"the add-on in namespace {service['namespace']}" if service else f"the add-on for {obj['spec']['group']}"


def _rule_line(rule: ObjView) -> str:
    return f"it covers {listed(rule.get('operations') or ())} of {listed(rule.get('resources') or ())}"


def _repair(service: ObjView) -> str:
    return f"Repair the add-on: `windlass why -n {service['namespace']}` examines its pods."


def _remove(obj: ObjView) -> str:
    return f"If you have removed the add-on, run `windlass delete {obj['kind'].lower()}/{obj['metadata']['name']}`."


CHECKS = (
    Check("webhooks", MUTATINGWEBHOOKCONFIGURATIONS, examine_webhooks),
    Check("webhooks", VALIDATINGWEBHOOKCONFIGURATIONS, examine_webhooks),
    Check("aggregated APIs", APISERVICES, examine_api_service),
    Check("definitions", CUSTOMRESOURCEDEFINITIONS, examine_definition),
)
