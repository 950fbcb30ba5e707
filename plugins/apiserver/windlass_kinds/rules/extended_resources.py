"""Extended resources that DeviceClasses provide. The scheduler requests them with one ResourceClaim per pod. Pure."""

from collections.abc import Iterable, Sequence

from windlass.apimachinery.types import ObjView

CLASS_PREFIX = "deviceclass.resource.kubernetes.io/"
"""With a class's name: the resource that every class provides."""


def classes_by_resource(classes: Iterable[ObjView]) -> dict[str, str]:
    """Return the name of the DeviceClass for each extended resource. Of several, it is the newest, then the first."""
    ordered = sorted(classes, key=lambda obj: obj["metadata"]["name"])
    ordered.sort(key=lambda obj: obj["metadata"].get("creationTimestamp") or "", reverse=True)
    found = {}
    for device_class in ordered:
        name = device_class["metadata"]["name"]
        found[CLASS_PREFIX + name] = name
        resource = device_class["spec"].get("extendedResourceName")
        if resource:
            found.setdefault(resource, name)
    return found


def extended_claim_name(pod: ObjView) -> str:
    """Return the name of the ResourceClaim for a pod's extended resources, or ''."""
    return str(_claim_status(pod).get("resourceClaimName", ""))


def extended_claim_mappings(pod: ObjView, container_name: str = "") -> Sequence[ObjView]:
    """Return the `requestMappings` of a pod's claim for extended resources, or those of one container."""
    mappings = _claim_status(pod).get("requestMappings") or ()
    return [mapping for mapping in mappings if container_name in ("", mapping["containerName"])]


def _claim_status(pod: ObjView) -> ObjView:
    return (pod.get("status") or {}).get("extendedResourceClaimStatus") or {}
