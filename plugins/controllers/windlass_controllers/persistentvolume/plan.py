"""Plans the next step for a claim or a volume, following Kubernetes' binder. Pure.

A claim with the annotation `pv.kubernetes.io/bind-completed` stays bound or becomes Lost. Any other claim gets the
volume that it names, a volume reserved for it, or the smallest that fits. Failing that, an annotation requests one from
its class's provisioner. A volume's phase follows its claim: Available, Bound, Released. The driver that provisioned the
volume reclaims it.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from windlass import Obj, ObjView
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.objects import annotations_of, is_being_deleted
from windlass_controllers.persistentvolume.attributes import plan_modification, reject_provisioning
from windlass_controllers.persistentvolume.placement import choose_node
from windlass_controllers.persistentvolume.steps import (
    NOTHING,
    Step,
    StepEvent,
    attributes_class_of,
    bind,
    claim_phase,
    phase_of,
    volume_phase,
    with_annotations,
)
from windlass_kinds.objects.volumes import (
    BIND_COMPLETED,
    BOUND_BY_CONTROLLER,
    HANDS_OVER,
    NO_PROVISIONER,
    PROVISIONED_BY,
    RESTORED_CONTENT,
    SELECTED_NODE,
    STORAGE_PROVISIONER,
    WAIT_FOR_FIRST_CONSUMER,
    claim_ref,
    default_class,
    find_volume,
    has_class,
    is_claimed_by,
    is_default_class,
    mismatch,
    storage_class_of,
)

BETA_PROVISIONER = "volume.beta.kubernetes.io/storage-provisioner"
REMOTE_PROVISIONER = "windlass.dev/remote"
NO_CLASS = StepEvent("FailedBinding", "no persistent volumes available for this claim and no storage class is set")
WAITS = StepEvent("WaitForFirstConsumer", "waiting for first consumer to be created before binding")
NO_CONTENT = StepEvent(
    "ProvisioningFailed", "the claim or snapshot in dataSource is missing, not bound or not ready", "Warning"
)
NO_PLUGIN = f"no volume plugin matched name: {NO_PROVISIONER}"


@dataclass(frozen=True, slots=True)
class View:
    """The lookups for planning a claim. `candidates` are the volumes of its class and those that name it.

    `provisioner_nodes` are the nodes on which a provisioner creates volumes. An external provisioner has none. `origin`
    is the only node that has the claim's data source: '' for any node, None while the source is unavailable.
    `snapshot_content` is that source if it is a snapshot. `source_writer` names a pod that can write to it, or is ''.
    """

    volume: Callable[[str], Obj | None]
    candidates: Callable[[ObjView], Iterable[Obj]]
    classes: Callable[[], Iterable[Obj]]
    storage_class: Callable[[str], Obj | None]
    node: Callable[[str], Obj | None]
    provisioner_nodes: Callable[[str], Iterable[Obj]] = lambda _provisioner: ()
    origin: Callable[[ObjView], str | None] = lambda _claim: ""
    snapshot_content: Callable[[ObjView], Obj | None] = lambda _claim: None
    source_writer: Callable[[ObjView], str] = lambda _claim: ""


def plan_claim(claim: Obj, view: View, now: str) -> Step:
    """Return the next step for a claim."""
    if BIND_COMPLETED in annotations_of(claim):
        return _keep_bound(claim, view, now)
    if is_being_deleted(claim):
        return NOTHING
    name = claim["spec"].get("volumeName")
    return _bind_named(claim, name, view, now) if name else _find(claim, view, now)


def _keep_bound(claim: Obj, view: View, now: str) -> Step:
    name = claim["spec"].get("volumeName")
    if not name:
        return _lost(claim, "Bound claim has lost reference to PersistentVolume. Data on the volume is lost!")
    volume = view.volume(name)
    if volume is None:
        return _lost(claim, "Bound claim has lost its PersistentVolume. Data on the volume is lost!")
    if claim_ref(volume) and not is_claimed_by(volume, claim):
        if HANDS_OVER in annotations_of(claim):
            text = f'volume "{name}" now belongs to claim {claim_ref(volume).get("name")}'
            return claim_phase(claim, "Lost", StepEvent("VolumeHandedOver", text))
        text = "Two claims are bound to the same volume, this one is bound incorrectly"
        return _lost(claim, text, "ClaimMisbound")
    step = bind(claim, volume, now)
    return plan_modification(claim, volume) if step is NOTHING else step


def _lost(claim: Obj, text: str, reason: str = "ClaimLost") -> Step:
    return claim_phase(claim, "Lost", StepEvent(reason, text, "Warning"))


def _bind_named(claim: Obj, name: str, view: View, now: str) -> Step:
    """Bind a claim to the volume that it names, once that exists and has no other claim."""
    volume = view.volume(name)
    if volume is None:
        return claim_phase(claim, "Pending", StepEvent("FailedBinding", f'volume "{name}" not found.'))
    if claim_ref(volume):
        if is_claimed_by(volume, claim):
            return bind(claim, volume, now)
        taken = StepEvent("FailedBinding", f'volume "{name}" already bound to a different claim.', "Warning")
        return claim_phase(claim, "Pending", taken)
    why = mismatch(claim, volume) or ("volume is being deleted" if is_being_deleted(volume) else "")
    if why:
        text = f'Cannot bind to requested volume "{name}": {why}'
        return claim_phase(claim, "Pending", StepEvent("VolumeMismatch", text, "Warning"))
    return bind(claim, volume, now)


def _find(claim: Obj, view: View, now: str) -> Step:
    name = storage_class_of(claim)
    storage_class = view.storage_class(name) if name else None
    delayed = (storage_class or {}).get("volumeBindingMode") == WAIT_FOR_FIRST_CONSUMER
    selected = annotations_of(claim).get(SELECTED_NODE) if delayed else None
    node = view.node(selected) if selected else None
    volume = find_volume(claim, view.candidates(claim), delayed=delayed, node=node)
    if volume is not None:
        return bind(claim, volume, now)
    if not has_class(claim):
        default = default_class(view.classes(), is_default_class)
        if default is not None:
            spec = {**claim["spec"], "storageClassName": default["metadata"]["name"]}
            return Step(PERSISTENTVOLUMECLAIMS, {**claim, "spec": spec})
    if storage_class and attributes_class_of(claim) and any(view.provisioner_nodes(storage_class["provisioner"])):
        return reject_provisioning(claim, storage_class["provisioner"])
    if delayed and not selected:
        return claim_phase(claim, "Pending", WAITS)
    if not name:
        return claim_phase(claim, "Pending", NO_CLASS)
    return _request_provisioning(claim, name, storage_class, view)


def _request_provisioning(claim: Obj, name: str, storage_class: Obj | None, view: View) -> Step:
    if storage_class is None:
        text = f'storageclass.storage.k8s.io "{name}" not found'
        return claim_phase(claim, "Pending", StepEvent("ProvisioningFailed", text, "Warning"))
    provisioner = storage_class["provisioner"]
    if provisioner == NO_PROVISIONER:
        return claim_phase(claim, "Pending", StepEvent("ProvisioningFailed", NO_PLUGIN, "Warning"))
    origin = view.origin(claim)
    if origin is None:
        if RESTORED_CONTENT in annotations_of(claim):  # or the node would restore an earlier snapshot of that name
            return Step(PERSISTENTVOLUMECLAIMS, with_annotations(claim, {RESTORED_CONTENT: None}), event=NO_CONTENT)
        return claim_phase(claim, "Pending", NO_CONTENT)
    writer = view.source_writer(claim) if provisioner == REMOTE_PROVISIONER else ""
    if writer:
        return _wait_for_writer(claim, writer)
    selected = annotations_of(claim).get(SELECTED_NODE)
    if origin or not selected:
        node = origin or choose_node(claim, storage_class, view.provisioner_nodes(provisioner))
        if node and node != selected:
            return Step(PERSISTENTVOLUMECLAIMS, with_annotations(claim, {SELECTED_NODE: node}))
    event = StepEvent(
        "ExternalProvisioning",
        f"Waiting for a volume to be created either by the external provisioner '{provisioner}' or manually by the "
        "system administrator. If volume creation is delayed, please verify that the provisioner is running and "
        "correctly registered.",
    )
    requested = {STORAGE_PROVISIONER: provisioner, BETA_PROVISIONER: provisioner}
    if content := view.snapshot_content(claim):
        requested[RESTORED_CONTENT] = content["metadata"]["name"]
    if any(annotations_of(claim).get(key) != value for key, value in requested.items()):
        return Step(PERSISTENTVOLUMECLAIMS, with_annotations(claim, requested), event=event)
    return claim_phase(claim, "Pending", event)


def _wait_for_writer(claim: Obj, pod: str) -> Step:
    """Hold back a clone that is copied file by file, by a node that cannot pause the pods of the others.

    A request that was already made is withdrawn, so that the node discards its copy.
    """
    text = f"pod {pod} can write to the claim in dataSource, so a clone could be inconsistent; stop that pod"
    event = StepEvent("ProvisioningFailed", text, "Warning")
    if STORAGE_PROVISIONER in annotations_of(claim):
        withdrawn = with_annotations(claim, {STORAGE_PROVISIONER: None, BETA_PROVISIONER: None})
        return Step(PERSISTENTVOLUMECLAIMS, withdrawn, event=event)
    return claim_phase(claim, "Pending", event)


def plan_volume(volume: Obj, claim: ObjView | None, now: str) -> Step:
    """Return the next step for a volume. `claim` is the claim that its claimRef names, if that exists."""
    reference = claim_ref(volume)
    if not reference.get("uid"):
        return _phase(volume, "Available", now)
    if claim is None or claim["metadata"]["uid"] != reference["uid"]:
        return _release(volume, now)
    name = claim["spec"].get("volumeName")
    if not name:
        return Step(other=f"{reference['namespace']}/{reference['name']}")
    if name == volume["metadata"]["name"]:
        return _phase(volume, "Bound", now)
    return _unbind(volume, now)


def _phase(volume: Obj, phase: str, now: str) -> Step:
    return NOTHING if phase_of(volume) == phase else volume_phase(volume, phase, now)


def _unbind(volume: Obj, now: str) -> Step:
    """Unbind a volume whose claim is bound to another volume."""
    is_provisioned = PROVISIONED_BY in annotations_of(volume)
    if is_provisioned and volume["spec"].get("persistentVolumeReclaimPolicy") == "Delete":
        return _release(volume, now)
    if BOUND_BY_CONTROLLER in annotations_of(volume):
        spec = {key: value for key, value in volume["spec"].items() if key != "claimRef"}
        return Step(PERSISTENTVOLUMES, with_annotations({**volume, "spec": spec}, {BOUND_BY_CONTROLLER: None}))
    kept = {key: value for key, value in claim_ref(volume).items() if key not in ("uid", "resourceVersion")}
    return Step(PERSISTENTVOLUMES, {**volume, "spec": {**volume["spec"], "claimRef": kept}})


def _release(volume: Obj, now: str) -> Step:
    """Mark the volume as Released, and then as Failed if nothing can reclaim it."""
    phase = phase_of(volume)
    policy = volume["spec"].get("persistentVolumeReclaimPolicy") or "Retain"
    if phase not in ("Released", "Failed"):
        return volume_phase(volume, "Released", now)
    if phase == "Failed" or policy == "Retain" or is_being_deleted(volume):
        return NOTHING
    if policy == "Recycle":
        failure = StepEvent("VolumeFailedRecycle", "No recycler plugin found for the volume!", "Warning")
        return volume_phase(volume, "Failed", now, failure)
    if PROVISIONED_BY in annotations_of(volume) or volume["spec"].get("csi"):
        return NOTHING  # the driver deletes the data, and then the object
    name = volume["metadata"]["name"]
    text = f'error getting deleter volume plugin for volume "{name}": no deletable volume plugin matched'
    return volume_phase(volume, "Failed", now, StepEvent("VolumeFailedDelete", text, "Warning"))
