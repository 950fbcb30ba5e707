"""Reports the health of each container's devices in its `allocatedResourcesStatus`."""

from collections.abc import Iterator

from windlass import Obj, RuntimeDriverError
from windlass_hostagent.devices.manager import DeviceManager
from windlass_hostagent.pod_fields import declared_containers
from windlass_kinds.rules.extended_resources import extended_claim_mappings

FIELD = "allocatedResourcesStatus"
MAX_MESSAGE_BYTES = 1024
"""The API's limit."""


def with_device_health(status: Obj, pod: Obj, devices: DeviceManager) -> Obj:
    """Return a pod's status with the current health. A pod that has released its devices keeps the last one."""
    containers = {item["name"]: item for item in declared_containers(pod["spec"]) if _may_have_devices(item)}
    if not containers:
        return status
    status = dict(status)
    for field in ("initContainerStatuses", "containerStatuses"):
        reported = {entry["name"]: entry.get(FIELD) for entry in (pod.get("status") or {}).get(field) or ()}
        entries = []
        for entry in status.get(field) or ():
            container = containers.get(entry["name"])
            current = list(_resources(pod, container, devices)) if container else []
            health = current or reported.get(entry["name"])
            entries.append({**entry, FIELD: health} if health else entry)
        if entries:
            status[field] = entries
    return status


def _may_have_devices(container: Obj) -> bool:
    resources = container.get("resources") or {}
    return "claims" in resources or any("/" in name for name in resources.get("requests") or ())


def _resources(pod: Obj, container: Obj, devices: DeviceManager) -> Iterator[Obj]:
    for resource, assigned in sorted(devices.assigned(pod, container).items()):
        entries = [_entry(item.id, "Healthy" if item.healthy else "Unhealthy", item.message) for item in assigned]
        yield {"name": resource, "resources": entries}
    for name, resources in _claim_uses(pod, container).items():
        try:
            claimed = devices.brokers.claimed(pod, {**container, "resources": resources})
        except RuntimeDriverError:
            continue  # the claim is not prepared yet, or no longer
        by_id: dict[str, Obj] = {}
        for device in claimed:
            # The kubelet's choice, unless several devices start with a common CDI device.
            is_unique = device.cdi_devices and device.cdi_devices[0] not in by_id
            device_id = device.cdi_devices[0] if is_unique else f"{device.driver}/{device.pool}/{device.name}"
            by_id[device_id] = _entry(device_id, device.health, device.message)
        if by_id:
            yield {"name": name, "resources": list(by_id.values())}


def _claim_uses(pod: Obj, container: Obj) -> dict[str, Obj]:
    """Return each part of a container's `resources` that a claim serves, by its name in the status."""
    uses: dict[str, Obj] = {}
    for use in container["resources"].get("claims") or ():
        suffix = f"/{use['request']}" if use.get("request") else ""
        uses[f"claim:{use['name']}{suffix}"] = {"claims": [use]}
    claimed = {mapping["resourceName"] for mapping in extended_claim_mappings(pod, container["name"])}
    for resource, amount in container["resources"].get("requests", {}).items():
        if resource in claimed:
            uses[resource] = {"requests": {resource: amount}}
    return uses


def _entry(device_id: str, health: str, message: str) -> Obj:
    entry = {"resourceID": device_id, "health": health}
    if message:
        entry["message"] = str(message).encode(errors="replace")[:MAX_MESSAGE_BYTES].decode(errors="ignore")
    return entry
