"""What a project has on a machine. The backups move its workloads, and the next apply must agree with them. Pure."""

import json

from windlass import Obj
from windlass.apis.resources import (
    CONFIGMAPS,
    DAEMONSETS,
    DEPLOYMENTS,
    JOBS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
)
from windlass.objects import labels_of
from windlass.plugin.interfaces.restore import Restore
from windlass_compose.kept_files.identity import files_id
from windlass_compose.markers import PROJECT_LABEL, SPARED_FILES, services_of
from windlass_compose.translation.inputs import HOST_CLAIM
from windlass_compose.translation.storage.record import KEY
from windlass_kinds.objects.kept_files import layers_on
from windlass_kinds.objects.volumes import BIND_COMPLETED, BOUND_BY_CONTROLLER, SELECTED_NODE


def keep(restore: Restore) -> None:
    """Have the nodes spare the kept files of the services that the restore removes or replaces, for its undo."""
    if restore.present is None:
        return
    workloads = [workload for kind in (DEPLOYMENTS, DAEMONSETS, JOBS) for workload in restore.objects.of(kind)]
    services = (workload for workload in workloads if PROJECT_LABEL in labels_of(workload))
    restored = {files_id(service, service["spec"]["template"]) for service in services}
    for node in restore.objects.of(NODES):
        annotations = node["metadata"].get("annotations", {})
        annotations.pop(SPARED_FILES, None)
        if spared := {layer.files_id for layer in layers_on(node)} - restored:
            annotations[SPARED_FILES] = " ".join([restore.present.made, *sorted(spared)])


def forget_machines(restore: Restore) -> None:
    """Give the projects' real paths, loopback ports and anchors to the new node, and name what is lost."""
    _warn_of_lost_files(restore)
    moving = {node["metadata"]["name"] for node in restore.backup.of(NODES)} - restore.kept_nodes
    for record in restore.objects.of(CONFIGMAPS):
        if PROJECT_LABEL in labels_of(record) and KEY in (record.get("data") or ()):
            try:
                record["data"][KEY] = _moved(record["data"][KEY], moving, restore.node_name)
            except AttributeError, TypeError, ValueError:
                restore.warnings.append(f"ConfigMap {restore.name_of(record)} is damaged, and may name a lost node")
    for claim in restore.objects.of(PERSISTENTVOLUMECLAIMS):
        if PROJECT_LABEL in labels_of(claim) and claim["metadata"]["name"] == HOST_CLAIM:
            _release_anchor(restore, claim)


def _warn_of_lost_files(restore: Restore) -> None:
    """Name the services. This does not fail the restore, because nearly every one writes caches or logs there."""
    workloads = (obj for resource in (DEPLOYMENTS, DAEMONSETS, JOBS) for obj in restore.objects.of(resource))
    services = sorted(f"{obj['metadata']['namespace']}/{name}" for obj in workloads for name in services_of(obj))
    if services:
        loss = "come back without their files outside volumes, which are in no backup"
        restore.warnings.append(f"these Compose services {loss}: {', '.join(services)}")


def _moved(record: str, old: set[str], new: str) -> str:
    entries = json.loads(record)
    for entry in entries.values():
        if entry.get("node") in old:
            entry["node"] = new
        if entry.pop("is_saved", False):
            entry["has_spare"] = True
    return json.dumps(entries, indent=1, sort_keys=True)


def _release_anchor(restore: Restore, claim: Obj) -> None:
    """Let the claim that keeps a project on one node get a new volume. It has no data, so it needs no backup."""
    volume = restore.objects.get(PERSISTENTVOLUMES, claim["spec"].pop("volumeName", ""))
    if volume is None:
        return
    restore.objects.remove(PERSISTENTVOLUMES, volume)
    for field in ("dataSource", "dataSourceRef", "selector"):  # of an earlier restore
        claim["spec"].pop(field, None)
    for key in (BIND_COMPLETED, BOUND_BY_CONTROLLER, SELECTED_NODE):
        claim["metadata"].get("annotations", {}).pop(key, None)
    claim["status"] = {"phase": "Pending"}
