"""Builds the claim through which a pod gets extended resources from DeviceClasses. Pure."""

import math
from collections.abc import Mapping
from typing import NamedTuple

from windlass import Obj, ObjView
from windlass.objects import new_controller_ref, parse_quantity
from windlass_kinds.objects.pods import is_sidecar

ENTRY_NAME = "extended-resources"
ANNOTATION = "resource.kubernetes.io/extended-resource-claim"


class ExtendedClaim(NamedTuple):
    """A claim that does not exist yet, with a provisional name and UID, and the `requestMappings` for its pod."""

    obj: Obj
    mappings: list[Obj]


def plan_claim(pod: ObjView, classes: Mapping[str, str]) -> ExtendedClaim:
    """Return the claim for some of a pod's resources. `classes` has the name of the DeviceClass for each."""
    requests = []
    mappings = []
    for position, (resource, class_name) in enumerate(sorted(classes.items())):
        slots = _slots(pod["spec"], resource)
        # A container can only refer to whole requests, so one ends wherever the devices of a container do.
        start = 0
        for stop in sorted({slot.stop for slot in slots.values()}):
            name = f"resource-{position}-device-{start}"
            exactly = {"deviceClassName": class_name, "allocationMode": "ExactCount", "count": stop - start}
            requests.append({"name": name, "exactly": exactly})
            users = [container for container, slot in slots.items() if start in slot]
            mappings += [{"containerName": user, "resourceName": resource, "requestName": name} for user in users]
            start = stop
    metadata = {"name": ENTRY_NAME, "namespace": pod["metadata"]["namespace"], "uid": pod["metadata"].get("uid")}
    return ExtendedClaim({"metadata": metadata, "spec": {"devices": {"requests": requests}}}, mappings)


def _slots(spec: ObjView, resource: str) -> dict[str, range]:
    """Return the numbers of each container's devices. Later containers reuse those of an init container."""
    slots = {}
    start = 0
    for field in ("initContainers", "containers"):
        for container in spec.get(field) or ():
            count = math.ceil(parse_quantity(container.get("resources", {}).get("requests", {}).get(resource, "0")))
            if count:
                slots[container["name"]] = range(start, start + count)
            if field == "containers" or is_sidecar(container):
                start += count
    return slots


def new_claim(name: str, pod: ObjView, planned: ExtendedClaim) -> Obj:
    """Return the object to create. The pod owns it."""
    metadata = {
        "name": name,
        "namespace": pod["metadata"]["namespace"],
        "annotations": {ANNOTATION: "true"},
        "ownerReferences": [new_controller_ref(pod)],
    }
    return {
        "apiVersion": "resource.k8s.io/v1",
        "kind": "ResourceClaim",
        "metadata": metadata,
        "spec": planned.obj["spec"],
    }
