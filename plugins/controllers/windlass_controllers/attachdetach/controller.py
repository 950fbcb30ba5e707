"""Attaches volumes to the nodes of their pods, and detaches them when that is safe.

If a CSIDriver sets `attachRequired`, each volume gets a VolumeAttachment for the driver's attacher: a controller of its
plugin, or Kubernetes' external-attacher. So do the volumes of a registered CSI driver that has no CSIDriver. Detaching
starts with one write to the Node, which fails if the node has begun to use the volume. Only then is the
VolumeAttachment deleted.
"""

from collections.abc import Iterable

from windlass import AlreadyExistsError, Obj, ObjView
from windlass.apis.resources import (
    CSIDRIVERS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    VOLUMEATTACHMENTS,
)
from windlass.client import own_key
from windlass.controllers.keyed import KeyedController, delete_existing
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.attachdetach.plan import AttachPlan, is_managed, plan_attachments
from windlass_controllers.expectations import Expectations
from windlass_controllers.storageprotection.controller import USED_CLAIMS, claim_keys
from windlass_kinds.objects.volumes import claim_ref, claims_of, driver_of, is_attach_required, is_claimed_by, node_ids

VOLUME_INDEX = "attached-volume"
NODE_INDEX = "attached-node"
DRIVER_INDEX = "csi-driver"
BLOCKED = (
    'Multi-Attach error for volume "%s" Volume is already exclusively attached to one node and can\'t be '
    "attached to another"
)


def _volume_of(attachment: ObjView) -> list[str]:
    name = attachment["spec"]["source"].get("persistentVolumeName")
    return [name] if name else []


def _volume_of_claim(claim: ObjView) -> list[str]:
    name = claim["spec"].get("volumeName")
    return [name] if name else []


class AttachDetachController(KeyedController):
    """A key is one PersistentVolume."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("attachdetach", context)
        informer = context.informers.informer
        self._volumes = informer(PERSISTENTVOLUMES)
        self._claims = informer(PERSISTENTVOLUMECLAIMS)
        self._pods = informer(PODS)
        self._drivers = informer(CSIDRIVERS)
        self._nodes = informer(NODES)
        self._attachments = informer(VOLUMEATTACHMENTS)
        self._pods.add_index(USED_CLAIMS, claim_keys)
        self._volumes.add_index(DRIVER_INDEX, lambda volume: [driver_of(volume)])
        self._attachments.add_index(VOLUME_INDEX, _volume_of)
        self._attachments.add_index(NODE_INDEX, lambda attachment: [attachment["spec"]["nodeName"]])
        self._written = {
            VOLUMEATTACHMENTS: Expectations(self._attachments, context.clock),
            NODES: Expectations(self._nodes, context.clock),
        }
        self._blocked: dict[str, set[str]] = {}
        self._errors: dict[str, set[tuple[str, str]]] = {}
        """The reported errors of each volume's attacher, as a pod's UID and a message."""
        self.loop.feed(self._volumes, own_key)
        self.loop.feed(self._attachments, _volume_of)
        self.loop.feed(self._claims, _volume_of_claim)
        self.loop.feed(self._pods, self._volumes_of_pod, among=self._claims)
        self.loop.feed(self._nodes, self._volumes_of_node)
        self.loop.feed(self._drivers, lambda driver: self._volumes_of_driver(driver["metadata"]["name"]))

    def _volumes_of_pod(self, pod: Obj) -> Iterable[str]:
        if not pod["spec"].get("nodeName"):
            return
        for name, _ in claims_of(pod):
            claim = self._claims.get(pod["metadata"]["namespace"], name)
            yield from _volume_of_claim(claim) if claim is not None else ()

    def _volumes_of_node(self, node: Obj) -> list[str]:
        attachments = self._attachments.by_index(NODE_INDEX, node["metadata"]["name"])
        undescribed = (name for name in node_ids(node) if self._drivers.get("", name) is None)
        return [
            *(name for attachment in attachments for name in _volume_of(attachment)),
            *(volume for name in undescribed for volume in self._volumes_of_driver(name)),
        ]

    def _volumes_of_driver(self, name: str) -> list[str]:
        return [volume["metadata"]["name"] for volume in self._volumes.by_index(DRIVER_INDEX, name)]

    async def reconcile(self, name: str) -> float | None:
        """Take the next step for one volume's attachments.

        The watch event of each write triggers the following step.
        """
        volume = self._volumes.get("", name)
        attachments = [
            attachment
            for attachment in self._attachments.by_index(VOLUME_INDEX, name)
            if is_managed(attachment, volume)
        ]
        if volume is not None and not self._is_attachable(volume, attachments):
            volume = None
        if volume is None and not attachments:
            self._blocked.pop(name, None)
            self._errors.pop(name, None)
            for written in self._written.values():
                written.forget(name)
            return None
        if not all(written.are_met(name) for written in self._written.values()):
            return 1.0
        users = self._users(volume)
        await self._apply(name, plan_attachments(volume, users, attachments, lambda node: self._nodes.get("", node)))
        self._record_errors(name, users, attachments)
        return None

    def _is_attachable(self, volume: Obj, attachments: list[Obj]) -> bool:
        driver = driver_of(volume)
        described = self._drivers.get("", driver)
        if described is not None or not driver:
            return is_attach_required(described)
        # An attachment stays while its driver restarts, and is not registered.
        nodes = (self._nodes.get("", pod["spec"].get("nodeName") or "") for pod in self._users(volume))
        return bool(attachments) or any(driver in node_ids(node) for node in nodes)

    def _users(self, volume: Obj | None) -> list[Obj]:
        reference = claim_ref(volume) if volume is not None else {}
        claim = self._claims.get(str(reference.get("namespace")), str(reference.get("name")))
        if volume is None or claim is None or not is_claimed_by(volume, claim):
            return []
        return self._pods.by_index(USED_CLAIMS, f"{reference['namespace']}/{reference['name']}")

    async def _apply(self, name: str, plan: AttachPlan) -> None:
        for node, attached in plan.report:
            status = {**(node.get("status") or {}), "volumesAttached": attached}
            written = await self._client.update(NODES, {**node, "status": status}, subresource="status")
            self._written[NODES].wrote(name, written)
        for attachment in plan.delete:
            if await delete_existing(self._client, VOLUMEATTACHMENTS, attachment):
                self._written[VOLUMEATTACHMENTS].deleted(name, attachment)
        for wanted in plan.create:
            try:
                created = await self._client.create(VOLUMEATTACHMENTS, wanted)
            except AlreadyExistsError:
                continue  # the cache is stale
            self._written[VOLUMEATTACHMENTS].wrote(name, created)
        self._record_event(name, plan.blocked)

    def _record_event(self, name: str, blocked: list[Obj]) -> None:
        """Record one event for each pod that waits for another node to release the volume."""
        reported = self._blocked.get(name, set())
        for pod in blocked:
            if pod["metadata"]["uid"] not in reported:
                self._recorder.event(pod, "Warning", "FailedAttachVolume", BLOCKED % name)
        self._blocked[name] = {pod["metadata"]["uid"] for pod in blocked}

    def _record_errors(self, name: str, users: list[Obj], attachments: list[Obj]) -> None:
        """Show each new error of the attacher on the pods that wait for it."""
        errors = {
            attachment["spec"]["nodeName"]: (attachment.get("status") or {}).get("attachError")
            for attachment in attachments
        }
        reported = self._errors.get(name, set())
        current = set()
        for pod in users:
            if error := errors.get(pod["spec"].get("nodeName")):
                text = f'AttachVolume.Attach failed for volume "{name}" : {error.get("message", "")}'
                current.add((pod["metadata"]["uid"], text))
                if (pod["metadata"]["uid"], text) not in reported:
                    self._recorder.event(pod, "Warning", "FailedAttachVolume", text)
        self._errors[name] = current
