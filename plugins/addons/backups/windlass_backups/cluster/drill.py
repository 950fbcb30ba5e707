"""Edits a cluster's backup so that a drill takes nothing from the original, which still runs."""

import ipaddress
import json
import socket
import sys
import tomllib
from collections.abc import Iterator

import tomli_w

from windlass import Obj
from windlass.apis.resources import (
    CRONJOBS,
    JOBS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    SERVICES,
    STORAGECLASSES,
    VOLUMESNAPSHOTCONTENTS,
)
from windlass.errors import BackupError
from windlass.objects import annotations_of, is_condition_true
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.proxy import BALANCER_RECORDS
from windlass_backups.cluster.claims import LOST, SHARED, is_on_node, mark_lost
from windlass_backups.storage_classes import access_modes_in, is_local_class
from windlass_cluster.backup_contents import CONFIG_FILE, INHERITED_FILE, Objects
from windlass_kinds.objects.docker_volumes import MOVE_IN, REQUEST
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

OUTWARD_SECTIONS = ("windlass-network-acme", "windlass-network-loadbalancer")
"""They order certificates with the original's account, and announce its addresses."""
DEFAULT_POD_RANGE = "10.244.0.0/16"
UNDERLAYS = ipaddress.IPv4Network("10.88.0.0/16")
"""The links of `windlass up --nodes`."""
ROUTES = "/proc/net/route"


def localize_classes(objects: Objects) -> list[str]:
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
        if volumes and all(is_on_node(volume, nodes) for volume in volumes):
            continue
        for field in ("parameters", "mountOptions", "allowedTopologies"):
            storage_class.pop(field, None)
        storage_class["provisioner"] = HOSTPATH_PROVISIONER
        storage_class["volumeBindingMode"] = WAIT_FOR_FIRST_CONSUMER
        names.append(name)
    return names


def isolate(objects: Objects, files: dict[str, bytes], options: Obj) -> list[str]:
    """Change the objects, the configuration files and the options of `up` in place. Return what the user must know."""
    _edit_configuration(files, options)
    for service in objects.of(SERVICES):
        if service["spec"].get("type") == "LoadBalancer":
            service["status"] = {"loadBalancer": {}}
            annotations = annotations_of(service).items()
            service["metadata"]["annotations"] = {key: text for key, text in annotations if key not in BALANCER_RECORDS}
    for cron_job in objects.of(CRONJOBS):
        cron_job["spec"]["suspend"] = True
    for job in objects.of(JOBS):
        if not any(is_condition_true(job.get("status", {}).get("conditions"), end) for end in ("Complete", "Failed")):
            job["spec"]["suspend"] = True
    return [*_detach_storage(objects), *_avoid_original(options)]


def _edit_configuration(files: dict[str, bytes], options: Obj) -> None:
    if CONFIG_FILE in files:
        try:
            config = tomllib.loads(files[CONFIG_FILE].decode("utf-8-sig"))
        except ValueError as error:
            raise BackupError(f"the backup's {CONFIG_FILE} is invalid: {error}. Give an earlier --snapshot") from error
        _drop_outward_sections(config.get("plugins", {}).get("config", {}))
        files[CONFIG_FILE] = tomli_w.dumps(config).encode()
        options["config"] = ""  # otherwise a file at the original's path would be used
    if INHERITED_FILE in files:
        sections = json.loads(files[INHERITED_FILE])
        _drop_outward_sections(sections)
        files[INHERITED_FILE] = json.dumps(sections).encode()


def _drop_outward_sections(sections: Obj) -> None:
    for name in OUTWARD_SECTIONS:
        sections.pop(name, None)
    sections.get("windlass-stores", {}).pop("backup", None)  # its directory has the original's backups


def _detach_storage(objects: Objects) -> Iterator[str]:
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
    """Keep every provisioner from expanding, copying or deleting a volume or a snapshot, even after `volumes discard`."""
    metadata = obj["metadata"]
    for key in (MADE_BY_NODE, PROVISIONED_BY):
        metadata.get("annotations", {}).pop(key, None)
    if PROVISIONER_FINALIZER in metadata.get("finalizers", ()):
        metadata["finalizers"].remove(PROVISIONER_FINALIZER)


def _avoid_original(options: Obj) -> Iterator[str]:
    """Both clusters have the same addresses for pods and Services, so they cannot share a network namespace."""
    routes = list(_routed_addresses())
    ranges = [ipaddress.ip_network(text) for text in options.get("cluster_cidrs") or [DEFAULT_POD_RANGE]]
    if not options.get("nodes") and not any(route in pods for route in routes for pods in ranges):
        return
    underlay = next(
        subnet for subnet in UNDERLAYS.subnets(new_prefix=24) if not any(route in subnet for route in routes)
    )
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    options |= {"nodes": 1, "underlay": str(underlay), "port": port, "ingress": "", "store": "sqlite"}
    yield "this machine may run the original, so the drill's node is a network namespace, which reaches no other machine"


def _routed_addresses() -> Iterator[ipaddress.IPv4Address]:
    for line in read_or_empty(ROUTES).splitlines()[1:]:
        yield ipaddress.IPv4Address(int(line.split()[1], 16).to_bytes(4, sys.byteorder))
