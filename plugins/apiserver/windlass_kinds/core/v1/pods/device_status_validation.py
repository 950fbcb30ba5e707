"""Checks of what a pod's status reports about its devices."""

from collections.abc import Iterator

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import duplicates, forbidden, invalid, not_supported, required
from windlass.apimachinery.types import Obj, ObjView
from windlass.errors import FieldError
from windlass_kinds.core.v1.pods.quantities import container_amounts

HEALTH = ("Healthy", "Unhealthy", "Unknown")
MAX_MESSAGE_BYTES = 1024


def validate_device_health(status: Obj, spec: ObjView, path: str) -> Iterator[FieldError]:
    """Check `allocatedResourcesStatus` in the status of a container; `path` is that status's."""
    path = f"{path}.allocatedResourcesStatus"
    if ".ephemeralContainerStatuses[" in path:
        yield forbidden(path, "an ephemeral container has no devices")
        return
    container = _containers(spec).get(status.get("name", ""))
    for index, resource in enumerate(status["allocatedResourcesStatus"]):
        place = f"{path}[{index}]"
        if container is not None and resource["name"] not in _resource_names(container):
            detail = "must be one of the container's requests, or one of its claims as `claim:NAME[/REQUEST]`"
            yield invalid(f"{place}.name", resource["name"], detail)
        devices = resource.get("resources") or ()
        yield from duplicates(f"{place}.resources", (device["resourceID"] for device in devices), "resourceID")
        for number, device in enumerate(devices):
            yield from _validate_device(device, f"{place}.resources[{number}]")


def validate_extended_claim(claim: Obj, spec: ObjView, path: str) -> Iterator[FieldError]:
    """Check `extendedResourceClaimStatus`."""
    yield from checks.dns_subdomain(claim.get("resourceClaimName"), f"{path}.resourceClaimName")
    path = f"{path}.requestMappings"
    mappings = claim.get("requestMappings") or ()
    if not mappings:
        yield required(path)
    keys = (f"{mapping['containerName']} {mapping['resourceName']} {mapping['requestName']}" for mapping in mappings)
    yield from duplicates(path, keys)
    containers = _containers(spec)
    for index, mapping in enumerate(mappings):
        place = f"{path}[{index}]"
        yield from checks.dns_label(mapping["requestName"], f"{place}.requestName")
        container = containers.get(mapping["containerName"])
        if container is None:
            yield invalid(f"{place}.containerName", mapping["containerName"], "must be a container of the pod")
        elif mapping["resourceName"] not in container_amounts(container, "requests"):
            yield invalid(f"{place}.resourceName", mapping["resourceName"], "must be one of the container's requests")


def _containers(spec: ObjView) -> dict[str, Obj]:
    return {
        container["name"]: container
        for group in ("initContainers", "containers")
        for container in spec.get(group) or ()
    }


def _resource_names(container: Obj) -> Iterator[str]:
    yield from container_amounts(container, "requests")
    for claim in (container.get("resources") or {}).get("claims") or ():
        yield f"claim:{claim['name']}/{claim.get('request', '')}".removesuffix("/")


def _validate_device(device: Obj, path: str) -> Iterator[FieldError]:
    if device.get("health") not in HEALTH:
        yield not_supported(f"{path}.health", device.get("health", ""), HEALTH)
    if device.get("message") == "":
        yield required(f"{path}.message", "must not be empty if it is set")
    yield from checks.max_bytes(MAX_MESSAGE_BYTES)(device.get("message", ""), f"{path}.message")
