"""The features that a pod needs its node to list in `status.declaredFeatures`. Pure."""

import re
from collections.abc import Iterable

from windlass.apimachinery.meta import is_sidecar
from windlass.apimachinery.types import ObjView
from windlass_kinds.core.v1.containers.restart_rules import can_restart_all

IMAGE_VOLUME = "ImageVolume"
INIT_CONTAINER_RESIZE = "InPlacePodVerticalScalingInitContainers"
POD_LEVEL_RESIZE = "InPlacePodLevelResourcesVerticalScaling"
RESTART_ALL_CONTAINERS = "RestartAllContainersOnContainerExits"
_AGENT_WITHOUT_FEATURES = re.compile(r"windlass\.0\.[0-4]\.")


def required_for_scheduling(spec: ObjView) -> frozenset[str]:
    """Return the features that a node needs to run a pod."""
    required = set()
    if can_restart_all(spec):
        required.add(RESTART_ALL_CONTAINERS)
    for volume in spec.get("volumes") or ():
        if volume.get("image") and _is_mounted(volume, spec):
            required.add(IMAGE_VOLUME)
    return frozenset(required)


def required_for_update(old_spec: ObjView, new_spec: ObjView) -> frozenset[str]:
    """Return the features that a node needs to follow a resize, or to run a new ephemeral container."""
    required = required_for_scheduling(new_spec) - required_for_scheduling(old_spec)
    if (old_spec.get("resources") or {}) != (new_spec.get("resources") or {}):
        required |= {POD_LEVEL_RESIZE}
    for old, new in zip(old_spec.get("initContainers") or (), new_spec.get("initContainers") or (), strict=False):
        if not is_sidecar(old) and (old.get("resources") or {}) != (new.get("resources") or {}):
            required |= {INIT_CONTAINER_RESIZE}
    return required


def missing_on(node: ObjView, required: Iterable[str]) -> list[str]:
    """Return the required features that a Node lacks, sorted."""
    status = node.get("status") or {}
    version = (status.get("nodeInfo") or {}).get("kubeletVersion") or ""
    implied = () if "windlass" in version else (IMAGE_VOLUME,)  # a kubelet has it without declaring it
    return sorted(set(required).difference(status.get("declaredFeatures") or (), implied))


def ignores_extended_claims(node: ObjView) -> bool:
    """Return whether a Node's agent would start a pod without the devices that a DeviceClass provides for it."""
    version = (node.get("status") or {}).get("nodeInfo", {}).get("kubeletVersion", "")
    return bool(_AGENT_WITHOUT_FEATURES.search(version))


def _is_mounted(volume: ObjView, spec: ObjView) -> bool:
    for field in ("initContainers", "containers", "ephemeralContainers"):
        for container in spec.get(field) or ():
            if any(mount.get("name") == volume.get("name") for mount in container.get("volumeMounts") or ()):
                return True
    return False
