"""Gives a drill volumes and a network of its own.

A drill is a trial restore while the original cluster still runs. Each plugin's restore rules turn off whatever else
could affect the original.
"""

import ipaddress
import socket
import sys
from collections.abc import Iterator
from dataclasses import replace

from windlass import Obj, ObjView
from windlass.apis.resources import (
    NAMESPACES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STORAGECLASSES,
    VOLUMESNAPSHOTCONTENTS,
)
from windlass.errors import BackupError
from windlass.objects import annotations_of, get_controller_of, is_terminal
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_backups.cluster.claims import LOST, SHARED, is_on_node, mark_lost
from windlass_backups.storage_classes import access_modes_in, is_local_class
from windlass_kinds.objects.docker_volumes import MOVE_IN, REQUEST
from windlass_kinds.objects.egress import EgressLimit
from windlass_kinds.objects.local_storage import HOSTPATH_PROVISIONER
from windlass_kinds.objects.volumes import (
    MADE_BY_NODE,
    NO_PROVISIONER,
    PROVISIONED_BY,
    PROVISIONER_FINALIZER,
    STORAGE_PROVISIONER,
    WAIT_FOR_FIRST_CONSUMER,
    claim_ref,
    storage_class_of,
)

DEFAULT_POD_RANGE = "10.244.0.0/16"
UNDERLAYS = ipaddress.IPv4Network("10.88.0.0/16")
"""The links of `windlass up --nodes`."""
ROUTES = "/proc/net/route"


def localize_classes(objects: StoredObjects) -> list[str]:
    """Give the local provisioner to every class that may be remote, and return their names.

    A volume is named after its claim's UID, so a claim that was pending would otherwise get the original's data.
    Call it while the backup still has its Nodes and volumes.
    """
    nodes = objects.of(NODES)
    names = []
    for storage_class in objects.of(STORAGECLASSES):
        name = storage_class["metadata"]["name"]
        if is_local_class(storage_class) or storage_class["provisioner"] == NO_PROVISIONER:
            continue
        volumes = [
            volume
            for volume in objects.of(PERSISTENTVOLUMES)
            if storage_class_of(volume) == name and PROVISIONED_BY in annotations_of(volume)
        ]
        # The class's volumes show that its provisioner is local, although it is no built-in one.
        if volumes and all(is_on_node(volume, nodes) for volume in volumes):
            continue
        for field in ("parameters", "mountOptions", "allowedTopologies"):
            storage_class.pop(field, None)
        storage_class["provisioner"] = HOSTPATH_PROVISIONER
        storage_class["volumeBindingMode"] = WAIT_FOR_FIRST_CONSUMER
        names.append(name)
    return names


def is_job_running(pod: ObjView) -> bool:
    """Return whether a pod of a Job is unfinished. A drill suspends the Job, so no claim may wait for that pod."""
    return (get_controller_of(pod) or {}).get("kind") == "Job" and not is_terminal(pod)


def detach_storage(objects: StoredObjects) -> Iterator[str]:
    """Keep the drill from mounting or deleting the volumes and snapshots that the original still uses."""
    for stored in objects.of(PERSISTENTVOLUMECLAIMS):
        for key in (REQUEST, MOVE_IN):
            stored["metadata"].get("annotations", {}).pop(key, None)
        if not stored["spec"].get("volumeName"):
            _fit_class(stored, objects.get(STORAGECLASSES, storage_class_of(stored)))
    for content in objects.of(VOLUMESNAPSHOTCONTENTS):
        content["spec"]["deletionPolicy"] = "Retain"
        _disown(content)
    for volume in objects.of(PERSISTENTVOLUMES):
        if LOST not in annotations_of(volume) and claim_ref(volume):
            claim = "{namespace}/{name}".format_map(claim_ref(volume))
            yield f"claim {claim} is not mounted in a drill, because the original uses the same volume"
        volume["metadata"].setdefault("annotations", {}).setdefault(LOST, SHARED)
        mark_lost(volume, [])
        volume["spec"]["persistentVolumeReclaimPolicy"] = "Retain"
        if annotations_of(volume)[LOST] == SHARED:
            _disown(volume)


def _fit_class(claim: Obj, storage_class: Obj | None) -> None:
    """Let a pending claim be provisioned by a class that `localize_classes` may have changed."""
    if storage_class is not None:
        for key in (STORAGE_PROVISIONER, "volume.beta.kubernetes.io/storage-provisioner"):
            claim["metadata"].get("annotations", {}).pop(key, None)
        claim["spec"]["accessModes"] = access_modes_in(storage_class, claim["spec"]["accessModes"])


def _disown(obj: Obj) -> None:
    """Keep provisioners from expanding, copying or deleting a volume or snapshot, even after `volumes discard`."""
    metadata = obj["metadata"]
    for key in (MADE_BY_NODE, PROVISIONED_BY):
        metadata.get("annotations", {}).pop(key, None)
    if PROVISIONER_FINALIZER in metadata.get("finalizers", ()):
        metadata["finalizers"].remove(PROVISIONER_FINALIZER)


def limit_egress(restore: Restore, limit: EgressLimit | None, network: str) -> None:
    """Store the limit with the cluster's objects, so that it holds before the first pod starts."""
    if limit is None:
        restore.warnings.append("the drill's applications can reach outside services, with the original's Secrets")
        return
    if network == "cni":
        limit = replace(limit, spares_system_pods=True)
        restore.warnings.append(
            "pods with hostNetwork and a system priority class keep their egress, because they may run the pod network"
        )
    namespace = restore.objects.get(NAMESPACES, limit.NAMESPACE)
    if namespace is None:
        raise BackupError(f"the cluster's backup lacks the Namespace {limit.NAMESPACE}. Give an earlier --snapshot")
    namespace["metadata"]["annotations"] = {**annotations_of(namespace), limit.ANNOTATION: str(limit)}
    restore.notes.append(f"block egress, so that {limit.describe()} (see --allow-egress)")
    moved = [pod for pod in restore.objects.of(PODS) if limit.move_to_pod_network(pod)]
    restore.note("move pods from the host's network to the pod network", map(restore.name_of, moved))


def avoid_original(options: Obj) -> Iterator[str]:
    """Change the options of `up` on the original's machine, and yield a warning about that.

    Both clusters have the same addresses for pods and Services, so they cannot share a network namespace.
    """
    routes = list(_routed_addresses())
    ranges = [ipaddress.ip_network(text) for text in options.get("cluster_cidrs") or [DEFAULT_POD_RANGE]]
    has_pod_routes = any(route in pod_range for route in routes for pod_range in ranges)
    if not options.get("nodes") and not has_pod_routes:
        return
    underlay = next(
        subnet for subnet in UNDERLAYS.subnets(new_prefix=24) if not any(route in subnet for route in routes)
    )
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    options |= {"nodes": 1, "underlay": str(underlay), "port": port, "ingress": "", "store": "sqlite"}
    yield (
        "this machine may run the original, so the drill's node is a network namespace, which reaches no other machine"
    )


def _routed_addresses() -> Iterator[ipaddress.IPv4Address]:
    """Yield the destination of each IPv4 route. The kernel prints them in hexadecimal, in the host's byte order."""
    for line in read_or_empty(ROUTES).splitlines()[1:]:
        yield ipaddress.IPv4Address(int(line.split()[1], 16).to_bytes(4, sys.byteorder))
