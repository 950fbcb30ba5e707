"""A temporary container with the image and the volumes of a service that does not run, for `compose cp`."""

import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import PurePosixPath

from windlass import Obj
from windlass.apis.resources import PODS
from windlass.objects import annotations_of, labels_of
from windlass_compose import markers
from windlass_compose.commands import waiting
from windlass_compose.commands.lifecycle import delete_pods
from windlass_compose.commands.target import RUN_LABEL, Target
from windlass_compose.status import Container, Service
from windlass_compose.switches import STOPPED

IDLE = "trap exit TERM; sleep 86400 & wait"
"""The container's script. It exits after a day, in case `compose cp` was killed before it deleted the pod."""
POD_FIELDS = ("volumes", "securityContext", "imagePullSecrets", "runtimeClassName", "automountServiceAccountToken")
CONTAINER_FIELDS = ("name", "image", "imagePullPolicy")
ANNOTATIONS = (
    markers.FILL_VOLUMES,
    markers.HOST_DEVICES,
    markers.IMAGE_IDS,
    markers.SELINUX_RELABEL,
    markers.SPARE_VOLUMES,
    markers.UNPACK_VOLUMES,
    markers.USERS,
)
PERSISTENT_SOURCES = frozenset({"persistentVolumeClaim", "hostPath", "nfs"})


@contextmanager
def idle_copy(target: Target, service: Service, container: Container) -> Iterator[Container]:
    """Run the temporary container during the block. Raises WindlassError."""
    manifest = idle_pod(service, f"{service.key}-cp-{secrets.token_hex(4)}")
    pod = target.scope.run_light(lambda client: client.create(PODS, manifest))
    try:
        target.scope.run_light(lambda client: waiting.until_running(client, pod))
        yield replace(container, pod=pod)
    finally:
        delete_pods(target, [pod], 0)


def idle_pod(service: Service, name: str) -> Obj:
    """Return the temporary pod. Only persistent volumes are writable, so a write that would be lost fails. Pure."""
    template = service.workload["spec"]["template"]
    original = template["spec"]
    own = _container_of(service)
    persistent = {volume["name"] for volume in original.get("volumes", ()) if PERSISTENT_SOURCES.intersection(volume)}
    container = {field: own[field] for field in CONTAINER_FIELDS}
    container["command"] = ["sh", "-c", IDLE]
    container["securityContext"] = own.get("securityContext", {}) | {"readOnlyRootFilesystem": True}
    container["volumeMounts"] = [
        mount if mount["name"] in persistent else mount | {"readOnly": True} for mount in own.get("volumeMounts", ())
    ]
    container["resources"] = own.get("resources", {})
    spec = {field: original[field] for field in POD_FIELDS if field in original}
    spec["containers"] = [container]
    spec["restartPolicy"] = "Never"
    spec["nodeSelector"] = {key: text for key, text in original.get("nodeSelector", {}).items() if key != STOPPED}
    spec["affinity"] = {key: rule for key, rule in original.get("affinity", {}).items() if key == "nodeAffinity"}
    metadata = {
        "name": name,
        "namespace": service.workload["metadata"]["namespace"],
        "labels": {markers.PROJECT_LABEL: labels_of(template)[markers.PROJECT_LABEL], RUN_LABEL: name},
        "annotations": {key: text for key, text in annotations_of(template).items() if key in ANNOTATIONS},
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def is_in_volume(service: Service, path: str) -> bool:
    """Return whether a path without links has the same files in every container of a service. Pure."""
    mounts = _container_of(service).get("volumeMounts", ())
    containing = [mount for mount in mounts if PurePosixPath(path).is_relative_to(mount["mountPath"])]
    if not containing:
        return False
    innermost = max(containing, key=lambda mount: len(mount["mountPath"]))
    volumes = {volume["name"]: volume for volume in service.workload["spec"]["template"]["spec"]["volumes"]}
    return bool(innermost.get("readOnly") or PERSISTENT_SOURCES.intersection(volumes[innermost["name"]]))


def _container_of(service: Service) -> Obj:
    containers: list[Obj] = service.workload["spec"]["template"]["spec"]["containers"]
    return next(container for container in containers if container["name"] == service.key)
