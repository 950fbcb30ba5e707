"""Accessors for the fields of a pod that several parts of the agent read. Pure."""

import json
from collections.abc import Mapping

from windlass import Obj, ObjView
from windlass.objects import annotations_of

UNPACK_VOLUMES = "windlass.dev/unpack-volumes"
LOOPBACK_ONLY = "windlass.dev/loopback-only"
POD_LEVEL = ""
"""Takes the place of a container's name or ID for the resources of the whole pod."""
TERMINAL_PHASES = ("Succeeded", "Failed")

SYSTEM_CRITICAL_PRIORITY = 2_000_000_000


def is_loopback_only(pod: ObjView) -> bool:
    """Return whether a pod asks for no interface but loopback. It then has no address."""
    return annotations_of(pod).get(LOOPBACK_ONLY) == "true"


def administers_network(pod: ObjView) -> bool:
    """Return whether a container may change the pod's addresses and routes, as a VPN's gateway does."""
    for container in declared_containers(pod["spec"]):
        context = container.get("securityContext") or {}
        added = {name.upper().removeprefix("CAP_") for name in (context.get("capabilities") or {}).get("add") or ()}
        if context.get("privileged") or added & {"NET_ADMIN", "ALL"}:
            return True
    return False


def restart_policy(pod: ObjView) -> str:
    """Return a pod's restart policy, with the API's default."""
    return str(pod["spec"].get("restartPolicy") or "Always")


def declared_containers(spec: ObjView) -> list[Obj]:
    """Return the init containers and the regular containers of a pod spec."""
    return [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]


def desired_resources(pod: ObjView) -> dict[str, Obj]:
    """Return the resources in a pod's spec, by container and, if it has any, for `POD_LEVEL`."""
    desired = {container["name"]: container.get("resources") or {} for container in declared_containers(pod["spec"])}
    if shared := pod["spec"].get("resources"):
        desired[POD_LEVEL] = shared
    return desired


def with_resources(pod: Obj, resources: Mapping[str, Obj]) -> Obj:
    """Return a pod whose containers have the given resources, which is the pod itself if they do already. Pure."""
    if desired_resources(pod) == resources:
        return pod
    spec = dict(pod["spec"])
    for key in spec.keys() & {"initContainers", "containers"}:
        spec[key] = [{**container, "resources": resources[container["name"]]} for container in spec[key]]
    spec.pop("resources", None)
    if resources.get(POD_LEVEL):
        spec["resources"] = resources[POD_LEVEL]
    return {**pod, "spec": spec}


def unpacked_volumes(pod: ObjView) -> list[tuple[str, str]]:
    """Return the name of each volume that is an archive, and of the volume to unpack it into."""
    return [pair.partition("=")[::2] for pair in annotations_of(pod).get(UNPACK_VOLUMES, "").split()]


def spare_volumes(pod: ObjView) -> dict[str, str]:
    """Return the secret volume with the spare copy of each hostPath volume.

    That must be mounted whole and read-only.
    """
    pairs = annotations_of(pod).get("windlass.dev/spare-volumes", "").split()
    if not pairs:
        return {}
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or ()}
    for container in declared_containers(pod["spec"]):
        for mount in container.get("volumeMounts") or ():
            if not mount.get("readOnly") or mount.get("subPath") or mount.get("subPathExpr"):
                volumes.pop(mount["name"], None)
    return {
        target: archive
        for archive, _, target in (pair.partition("=") for pair in pairs)
        if volumes.get(target, {}).get("hostPath") and volumes.get(archive, {}).get("secret")
    }


def is_lost_path(pod: ObjView, path: str) -> bool:
    """Return whether a restore has marked a host path as one whose files were lost with their machine."""
    try:
        return path in json.loads(annotations_of(pod).get("windlass.dev/lost-paths", "[]"))
    except TypeError, ValueError:
        return False


def image_volumes(pod: ObjView) -> dict[str, Obj]:
    """Return the source of each image volume, by the volume's name."""
    return {volume["name"]: volume["image"] for volume in pod["spec"].get("volumes") or () if volume.get("image")}


def env_file_references(container: ObjView) -> list[Obj]:
    """Return the `fileKeyRef` of each of a container's variables that has one."""
    origins = (variable.get("valueFrom") or {} for variable in container.get("env") or ())
    return [origin["fileKeyRef"] for origin in origins if origin.get("fileKeyRef")]


def used_volumes(pod: ObjView) -> list[Obj]:
    """Return the volumes that need a driver: those that some container uses, except images, and the archives."""
    spec = pod["spec"]
    used = {
        use["name"]
        for container in (*declared_containers(spec), *(spec.get("ephemeralContainers") or ()))
        for use in (*(container.get("volumeMounts") or ()), *(container.get("volumeDevices") or ()))
    }
    used.update(archive for archive, _ in unpacked_volumes(pod))
    used.update(spare_volumes(pod).values())
    used.difference_update(image_volumes(pod))
    return [volume for volume in spec.get("volumes") or () if volume["name"] in used]


def pod_ips(pod: ObjView) -> list[str]:
    """Return the addresses in a pod's status."""
    return [entry["ip"] for entry in (pod.get("status") or {}).get("podIPs") or ()]


def log_name(pod: ObjView) -> str:
    """Return how the kubelet names a pod in messages: NAME_NAMESPACE(UID)."""
    meta = pod["metadata"]
    return f"{meta['name']}_{meta['namespace']}({meta['uid']})"


def priority_of(pod: Obj) -> int:
    """Return a pod's priority. A higher one is more important."""
    return int(pod["spec"].get("priority") or 0)
