"""Decides to which nodes a volume is attached, and when it may be detached. Pure.

A single-node volume is attached to the next node only after it is fully detached from the previous one. A volume in use
is detached only if an operator has marked the node as out of service or deleted it, never after a timeout.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from windlass import Obj
from windlass.objects import is_being_deleted
from windlass_controllers.pods import phase_of
from windlass_controllers.taints import is_out_of_service
from windlass_kinds.objects.volumes import attachment_name, unique_name

MANAGED_NAME = re.compile(r"csi-[0-9a-f]{64}")
SHARED_MODES = frozenset({"ReadOnlyMany", "ReadWriteMany"})


@dataclass(slots=True)
class AttachPlan:
    """The actions for one volume, in order.

    `report` are Nodes with their desired `volumesAttached`. `delete` and `create` are attachments. `blocked` are the
    pods that wait because another node has the volume.
    """

    report: list[tuple[Obj, list[Obj]]] = field(default_factory=list)
    delete: list[Obj] = field(default_factory=list)
    create: list[Obj] = field(default_factory=list)
    blocked: list[Obj] = field(default_factory=list)


def is_managed(attachment: Obj, volume: Obj | None) -> bool:
    """Return whether an attachment is named as this controller names them. Others are left to their creators.

    The name is a hash of the node and the volume's handle. After the volume is deleted, only its format can be checked.
    """
    name = attachment["metadata"]["name"]
    if volume is None:
        return bool(MANAGED_NAME.fullmatch(name))
    return "csi" in volume["spec"] and bool(
        name == attachment_name(unique_name(volume), attachment["spec"]["nodeName"])
    )


def plan_attachments(
    volume: Obj | None, pods: Sequence[Obj], attachments: Sequence[Obj], node_of: Callable[[str], Obj | None]
) -> AttachPlan:
    """Return the next steps for an attachable volume.

    `volume` is None if it was deleted. `pods` use its claim, and `attachments` refer to it.
    """
    plan = AttachPlan()
    users = [
        pod
        for pod in pods
        if phase_of(pod) not in {"Succeeded", "Failed"} and node_of(pod["spec"].get("nodeName") or "")
    ]
    wanted = {pod["spec"]["nodeName"] for pod in users} if volume is not None else set()
    held = {attachment["spec"]["nodeName"]: attachment for attachment in attachments}
    for node_name, attachment in held.items():
        node = node_of(node_name)
        if volume is not None and node_name in wanted and not is_being_deleted(attachment):
            if (attachment.get("status") or {}).get("attached") and node is not None:
                _list(plan, node, unique_name(volume))
        else:
            may_detach = node is None or _unlist(plan, node, attachment)
            if may_detach and not is_being_deleted(attachment):
                plan.delete.append(attachment)
    if volume is not None:
        _attach(plan, volume, users, held)
    return plan


def _list(plan: AttachPlan, node: Obj, name: str) -> None:
    listed = _attached(node)
    if not any(entry["name"] == name for entry in listed):
        plan.report.append((node, [*listed, {"name": name, "devicePath": ""}]))


def _unlist(plan: AttachPlan, node: Obj, attachment: Obj) -> bool:
    """Remove a volume from a node's list if it may be detached. Return whether the node can no longer mount it."""
    node_name = node["metadata"]["name"]
    listed = _attached(node)

    def is_this_volume(name: str) -> bool:
        return attachment_name(name, node_name) == str(attachment["metadata"]["name"])

    kept = [entry for entry in listed if not is_this_volume(entry["name"])]
    in_use = any(is_this_volume(name) for name in (node.get("status") or {}).get("volumesInUse") or ())
    if len(kept) < len(listed) and (not in_use or is_out_of_service(node)):
        plan.report.append((node, kept))
    return len(kept) == len(listed)


def _attached(node: Obj) -> list[Obj]:
    return list((node.get("status") or {}).get("volumesAttached") or ())


def _attach(plan: AttachPlan, volume: Obj, users: Sequence[Obj], held: Mapping[str, Obj]) -> None:
    """Request attachments: to all pods' nodes if the volume can be shared, or else to the node of the first pod."""
    shared = bool(SHARED_MODES & set(volume["spec"].get("accessModes") or ()))
    taken = set(held)
    for pod in sorted(
        users, key=lambda pod: (str(pod["metadata"].get("creationTimestamp") or ""), pod["metadata"]["name"])
    ):
        node_name = pod["spec"]["nodeName"]
        if node_name in taken:
            continue
        if taken and not shared:
            plan.blocked.append(pod)
            continue
        plan.create.append(new_attachment(volume, node_name))
        taken.add(node_name)


def new_attachment(volume: Obj, node_name: str) -> Obj:
    """Build the request to attach a volume to a node, for the driver's attacher."""
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "VolumeAttachment",
        "metadata": {"name": attachment_name(unique_name(volume), node_name)},
        "spec": {
            "attacher": volume["spec"]["csi"]["driver"],
            "nodeName": node_name,
            "source": {"persistentVolumeName": volume["metadata"]["name"]},
        },
    }
