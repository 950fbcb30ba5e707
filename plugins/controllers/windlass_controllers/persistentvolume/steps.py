"""One step of the binder: at most one write, and the Event to record. Pure.

Binding takes four writes: the volume names the claim, the volume is Bound, the claim names the volume, the claim is
Bound. Each depends only on stored state, so a restarted binder continues with the next. The first write settles races:
two claims that choose one volume update the same object, and one gets a conflict.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from windlass import Obj, ObjView, Resource
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.objects import annotations_of
from windlass_kinds.objects.volumes import BIND_COMPLETED, BOUND_BY_CONTROLLER, claim_ref, keep_for, storage_class_of


@dataclass(frozen=True, slots=True)
class StepEvent:
    """An Event to record for the step's object."""

    reason: str
    message: str
    type: str = "Normal"


@dataclass(frozen=True, slots=True)
class Step:
    """One step: write `obj` unless it is None, record the event `event`, and enqueue the claim `other`."""

    resource: Resource = PERSISTENTVOLUMECLAIMS
    obj: Obj | None = None
    subresource: str = ""
    event: StepEvent | None = None
    other: str = ""


NOTHING = Step()


def with_annotations(obj: Obj, values: Mapping[str, str | None]) -> Obj:
    """Return a copy with these annotations set. A value of None removes one."""
    found = {**annotations_of(obj), **values}
    metadata = {**obj["metadata"], "annotations": {key: value for key, value in found.items() if value is not None}}
    return {**obj, "metadata": metadata}


def bind(claim: Obj, volume: Obj, now: str) -> Step:
    """Return the next of the four writes, NOTHING when all are done."""
    if claim_ref(volume).get("uid") != claim["metadata"]["uid"]:
        return Step(PERSISTENTVOLUMES, keep_for(volume, claim))
    if phase_of(volume) != "Bound":
        return volume_phase(volume, "Bound", now)
    return _bind_claim(claim, volume)


def _bind_claim(claim: Obj, volume: Obj) -> Step:
    name = volume["metadata"]["name"]
    if claim["spec"].get("volumeName") != name:
        named = {**claim, "spec": {**claim["spec"], "volumeName": name}}
        return Step(
            PERSISTENTVOLUMECLAIMS, with_annotations(named, {BOUND_BY_CONTROLLER: "yes", BIND_COMPLETED: "yes"})
        )
    if BIND_COMPLETED not in annotations_of(claim):
        return Step(PERSISTENTVOLUMECLAIMS, with_annotations(claim, {BIND_COMPLETED: "yes"}))
    status = claim.get("status") or {}
    wanted = {**status, "phase": "Bound", "accessModes": list(volume["spec"].get("accessModes") or ())}
    if status.get("phase") != "Bound" or "storage" not in (status.get("capacity") or {}):
        # Set only once: after an expansion, the claim's capacity lags until the file system has grown too.
        wanted["capacity"] = {"storage": volume["spec"]["capacity"]["storage"]}
    if status.get("phase") != "Bound" and attributes_class_of(volume):
        # Later changes are reported by the driver's resizer.
        wanted["currentVolumeAttributesClassName"] = attributes_class_of(volume)
    return NOTHING if wanted == status else Step(PERSISTENTVOLUMECLAIMS, {**claim, "status": wanted}, "status")


def claim_phase(claim: Obj, phase: str, event: StepEvent | None = None) -> Step:
    """Set the phase of a claim that has no volume."""
    status = claim.get("status") or {}
    dropped = ("accessModes", "capacity", "currentVolumeAttributesClassName", "phase")
    wanted = {"phase": phase, **{key: value for key, value in status.items() if key not in dropped}}
    written = None if wanted == status else {**claim, "status": wanted}
    return Step(PERSISTENTVOLUMECLAIMS, written, "status", event)


def phase_of(obj: ObjView) -> str:
    """Return the phase of a claim or volume."""
    return str((obj.get("status") or {}).get("phase") or "")


def attributes_class_of(obj: ObjView) -> str:
    """Return the VolumeAttributesClass of a claim or volume, or '' if it has none."""
    return str(obj["spec"].get("volumeAttributesClassName") or "")


def volume_phase(volume: Obj, phase: str, now: str, failure: StepEvent | None = None) -> Step:
    """Set a volume's phase, with the failure that caused it, if any."""
    status: Obj = {"phase": phase, "lastPhaseTransitionTime": now}
    if failure is not None:
        status |= {"reason": failure.reason, "message": failure.message}
    return Step(PERSISTENTVOLUMES, {**volume, "status": status}, "status", failure)


def class_key(obj: ObjView) -> str:
    """Return the index value of a claim's or volume's class."""
    return f"class/{storage_class_of(obj)}"
