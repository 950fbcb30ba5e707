"""The features that a pod needs its node to list in `status.declaredFeatures`. Pure.

An agent ignores the fields that are newer than itself. So Windlass's agents also declare some features that a kubelet
has without declaring them.
"""

import re
from collections.abc import Iterable

from windlass.apimachinery.meta import is_sidecar
from windlass.apimachinery.types import ObjView
from windlass_kinds.core.v1.containers.restart_rules import can_restart_all, has_own_policies

ENV_FILES = "EnvFiles"
HOSTNAME_OVERRIDE = "HostnameOverride"
IMAGE_VOLUME = "ImageVolume"
INIT_CONTAINER_RESIZE = "InPlacePodVerticalScalingInitContainers"
POD_LEVEL_RESIZE = "InPlacePodLevelResourcesVerticalScaling"
RESTART_ALL_CONTAINERS = "RestartAllContainersOnContainerExits"
RESTART_RULES = "ContainerRestartRules"
IMPLIED_BY_KUBELETS = frozenset({ENV_FILES, HOSTNAME_OVERRIDE, IMAGE_VOLUME, RESTART_RULES})
_AGENT_WITHOUT_FEATURES = re.compile(r"windlass\.0\.[0-4]\.")


def required_for_scheduling(spec: ObjView) -> frozenset[str]:
    """Return the features that a node needs to run a pod."""
    required = set()
    containers = [
        *(spec.get("initContainers") or ()),
        *(spec.get("containers") or ()),
        *(spec.get("ephemeralContainers") or ()),
    ]
    # This runs several times for each pod, so the costlier checks are skipped where they cannot apply.
    has_restart_fields = False
    for container in containers:
        if _reads_env_file(container):
            required.add(ENV_FILES)
        if "restartPolicy" in container or "restartPolicyRules" in container:
            has_restart_fields = True
    if has_restart_fields and has_own_policies(spec):
        required.add(RESTART_RULES)
    if has_restart_fields and can_restart_all(spec):
        required.add(RESTART_ALL_CONTAINERS)
    if spec.get("hostnameOverride"):
        required.add(HOSTNAME_OVERRIDE)
    for volume in spec.get("volumes") or ():
        if volume.get("image") and _is_mounted(volume, containers):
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
    implied = () if "windlass" in version else IMPLIED_BY_KUBELETS
    return sorted(set(required).difference(status.get("declaredFeatures") or (), implied))


def ignores_extended_claims(node: ObjView) -> bool:
    """Return whether a Node's agent would start a pod without the devices that a DeviceClass provides for it."""
    version = (node.get("status") or {}).get("nodeInfo", {}).get("kubeletVersion", "")
    return bool(_AGENT_WITHOUT_FEATURES.search(version))


def _reads_env_file(container: ObjView) -> bool:
    for variable in container.get("env") or ():
        origin = variable.get("valueFrom")
        if origin and origin.get("fileKeyRef"):
            return True
    return False


def _is_mounted(volume: ObjView, containers: Iterable[ObjView]) -> bool:
    mounts = (mount for container in containers for mount in container.get("volumeMounts") or ())
    return any(mount.get("name") == volume.get("name") for mount in mounts)
