"""Plans the next step for a snapshot and for its content. Pure.

A snapshot of a claim gets a content object that specifies what to copy and where. The volume's driver creates the copy
and reports it in the content's status, which the snapshot mirrors. A content is deleted with its snapshot, unless its
policy is Retain.

A content is served by its node, or by a CSI driver's sidecar csi-snapshotter. Both delete a copy only if the content
has the annotation `BEING_DELETED`, and then remove the content's finalizer.

A snapshot has a finalizer only while a claim waits to be restored from it. Kubernetes' controller adds permanent ones,
which block deletions where it does not run. The source claim is kept by `storageprotection`.
"""

import re
from collections.abc import Iterable
from datetime import UTC, datetime

from windlass import Obj, ObjView, WindlassError
from windlass.clock import rfc3339
from windlass.objects import annotations_of, from_bytes, is_being_deleted
from windlass_kinds.objects.volumes import (
    CONTENT_FINALIZER,
    IS_DEFAULT,
    PROVISIONED_BY,
    is_bound,
    snapshot_annotations,
)

PREFIX = "snapshot.storage.kubernetes.io/"
BEING_CREATED = f"{PREFIX}volumesnapshot-being-created"
BEING_DELETED = f"{PREFIX}volumesnapshot-being-deleted"
RESTORE_FINALIZER = f"{PREFIX}volumesnapshot-as-source-protection"
BOUND_FINALIZER = f"{PREFIX}volumesnapshot-bound-protection"
"""Only Kubernetes' controller adds it. It must be removed here once that controller is uninstalled."""
SECRET_PARAMETER = "csi.storage.k8s.io/snapshotter-secret-"  # noqa: S105 - the start of a key


class NoSnapshotError(WindlassError):
    """A snapshot cannot be created at the moment."""


def source_claim_keys(snapshot: ObjView) -> list[str]:
    """Index snapshots by the claim that they copy."""
    name = snapshot["spec"]["source"].get("persistentVolumeClaimName")
    return [f"{snapshot['metadata']['namespace']}/{name}"] if name else []


def content_name(snapshot: ObjView) -> str:
    """Return the name of a snapshot's content: the pre-provisioned one, or one derived from its UID."""
    named = snapshot["spec"]["source"].get("volumeSnapshotContentName")
    return str(named or f"snapcontent-{snapshot['metadata']['uid']}")


def choose_class(snapshot: ObjView, driver: str, classes: Iterable[Obj]) -> Obj:
    """Return the snapshot's class, by name or as the driver's default. Raises NoSnapshotError."""
    name = snapshot["spec"].get("volumeSnapshotClassName")
    candidates = [
        candidate
        for candidate in classes
        if (candidate["metadata"]["name"] == name if name else _is_default(candidate, driver))
    ]
    if not candidates:
        raise NoSnapshotError(
            f'volumesnapshotclass.snapshot.storage.k8s.io "{name}" not found'
            if name
            else f"cannot find default snapshot class for driver {driver}"
        )
    if len(candidates) > 1:
        raise NoSnapshotError(f"{len(candidates)} default snapshot classes were found for driver {driver}")
    if candidates[0]["driver"] != driver:
        raise NoSnapshotError(f"the volume uses driver {driver}, but the snapshot class uses {candidates[0]['driver']}")
    return candidates[0]


def _is_default(snapshot_class: ObjView, driver: str) -> bool:
    return snapshot_class["driver"] == driver and annotations_of(snapshot_class).get(IS_DEFAULT) == "true"


def new_content(snapshot: Obj, claim: Obj | None, volume: Obj | None, classes: Iterable[Obj]) -> Obj:
    """Return the content of a snapshot of a claim. Raises NoSnapshotError."""
    name = snapshot["spec"]["source"]["persistentVolumeClaimName"]
    if (snapshot.get("status") or {}).get("creationTime"):
        raise NoSnapshotError(
            f"VolumeSnapshotContent {content_name(snapshot)} was deleted and its data is lost; create a new snapshot"
        )
    if claim is None:
        raise NoSnapshotError(f'persistentvolumeclaim "{name}" not found')
    if not is_bound(claim) or volume is None:
        raise NoSnapshotError(f"the PVC {name} is not yet bound to a PV, will not attempt to take a snapshot")
    csi = volume["spec"].get("csi") or {}
    driver = annotations_of(volume).get(PROVISIONED_BY) or csi.get("driver")
    if not driver:
        raise NoSnapshotError(
            f"PV {volume['metadata']['name']} was not provisioned by a driver that supports snapshots"
        )
    if driver == "windlass.dev/remote":  # a VolumeSnapshotClass would not help
        raise NoSnapshotError(
            f"StorageClass {volume['spec'].get('storageClassName')} is remote storage, which has no snapshots; "
            f"clone claim {name} with a dataSource, or run `windlass volumes backup {name}`"
        )
    chosen = choose_class(snapshot, driver, classes)
    metadata = snapshot["metadata"]
    return {
        "apiVersion": snapshot["apiVersion"],
        "kind": "VolumeSnapshotContent",
        "metadata": {
            "name": content_name(snapshot),
            "annotations": {**secret_annotations(chosen, snapshot), **snapshot_annotations(volume)},
            "finalizers": [CONTENT_FINALIZER],
        },
        "spec": {
            "deletionPolicy": chosen["deletionPolicy"],
            "driver": driver,
            "source": {"volumeHandle": csi.get("volumeHandle") or volume["metadata"]["name"]},
            "sourceVolumeMode": volume["spec"].get("volumeMode") or "Filesystem",
            "volumeSnapshotClassName": chosen["metadata"]["name"],
            "volumeSnapshotRef": {
                "apiVersion": snapshot["apiVersion"],
                "kind": "VolumeSnapshot",
                **{key: metadata[key] for key in ("name", "namespace", "uid")},
            },
        },
    }


def secret_annotations(snapshot_class: Obj, snapshot: Obj) -> dict[str, str]:
    """Return the annotations from which the sidecar learns the Secret of a class. Raises NoSnapshotError."""
    parameters = snapshot_class.get("parameters") or {}
    metadata = snapshot["metadata"]
    if not any(SECRET_PARAMETER + key in parameters for key in ("name", "namespace")):
        return {}
    # Users choose a snapshot's name, so it must not select the namespace.
    trusted = {"volumesnapshotcontent.name": content_name(snapshot), "volumesnapshot.namespace": metadata["namespace"]}
    found = {}
    for key, values in (("name", {**trusted, "volumesnapshot.name": metadata["name"]}), ("namespace", trusted)):
        text = parameters.get(SECRET_PARAMETER + key) or ""
        for variable, value in values.items():
            text = text.replace(f"${{{variable}}}", value)
        if not re.fullmatch(r"[-.a-z0-9]+", text):
            raise NoSnapshotError(
                f"VolumeSnapshotClass {snapshot_class['metadata']['name']}: {SECRET_PARAMETER}{key} must be a valid "
                f"name, but is {text!r}; its variables are {', '.join(values)}"
            )
        found[f"{PREFIX}deletion-secret-{key}"] = text
    return found


def bound_content(snapshot: Obj, content: Obj) -> Obj:
    """Return a content that was created in advance or has lost its finalizer, bound to its snapshot and protected."""
    spec = content["spec"]
    metadata = content["metadata"]
    spec = {**spec, "volumeSnapshotRef": {**spec["volumeSnapshotRef"], "uid": snapshot["metadata"]["uid"]}}
    if class_name := snapshot["spec"].get("volumeSnapshotClassName"):
        spec["volumeSnapshotClassName"] = class_name
    finalizers = list(dict.fromkeys([*(metadata.get("finalizers") or ()), CONTENT_FINALIZER]))
    # A retained content has the annotation from its previous snapshot.
    kept = {key: value for key, value in annotations_of(content).items() if key != BEING_DELETED}
    return {**content, "metadata": {**metadata, "annotations": kept, "finalizers": finalizers}, "spec": spec}


def mirrored_status(snapshot: ObjView, content: ObjView) -> Obj:
    """Derive a snapshot's status from its content. Raises NoSnapshotError if that is bound to another snapshot."""
    reference = content["spec"]["volumeSnapshotRef"]
    metadata = snapshot["metadata"]
    same = (reference.get("namespace"), reference.get("name")) == (metadata["namespace"], metadata["name"])
    if not same or reference.get("uid") not in (None, "", metadata["uid"]):
        raise NoSnapshotError(f"VolumeSnapshotContent {content['metadata']['name']} is bound to another VolumeSnapshot")
    content_status = content.get("status") or {}
    status: Obj = {
        "boundVolumeSnapshotContentName": content["metadata"]["name"],
        "readyToUse": bool(content_status.get("readyToUse")),
    }
    if content_status.get("restoreSize") is not None:
        status["restoreSize"] = from_bytes(content_status["restoreSize"])
    if content_status.get("creationTime") is not None:
        status["creationTime"] = rfc3339(datetime.fromtimestamp(content_status["creationTime"] / 1e9, UTC))
    if content_status.get("error"):
        status["error"] = content_status["error"]
    return status


def is_protected(content: ObjView) -> bool:
    """Return whether a content has its finalizer."""
    return CONTENT_FINALIZER in (content["metadata"].get("finalizers") or ())


def snapshot_finalizers(snapshot: ObjView, *, is_restored: bool) -> list[str]:
    """Return the finalizers that a snapshot should have. `is_restored`: a claim waits for its data."""
    finalizers = list(snapshot["metadata"].get("finalizers") or ())
    if not is_restored:
        return [name for name in finalizers if name not in (RESTORE_FINALIZER, BOUND_FINALIZER)]
    if RESTORE_FINALIZER in finalizers or is_being_deleted(snapshot):
        return finalizers
    return [*finalizers, RESTORE_FINALIZER]


def has_lost_snapshot(content: ObjView, snapshot: ObjView | None) -> bool:
    """Return whether a content's snapshot was deleted. `snapshot` is the one with its name, if any.

    An imported content without the finalizer has never had a snapshot here. Its UID is from another cluster.
    """
    uid = content["spec"]["volumeSnapshotRef"].get("uid")
    if content["spec"]["source"].get("snapshotHandle") and not is_protected(content):
        return False
    return bool(uid) and (snapshot is None or snapshot["metadata"]["uid"] != uid)


def is_orphaned_content(content: ObjView, snapshot: ObjView | None) -> bool:
    """Return whether a content has lost its snapshot and should be deleted."""
    is_lost = has_lost_snapshot(content, snapshot)
    return is_lost and content["spec"]["deletionPolicy"] == "Delete" and not is_being_deleted(content)


def may_have_copy(content: ObjView) -> bool:
    """Return whether a sidecar stores a copy for a content, or is creating one.

    Without a copy, there may be no sidecar.
    """
    return bool((content.get("status") or {}).get("snapshotHandle")) or BEING_CREATED in annotations_of(content)
