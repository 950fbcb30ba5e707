"""Reports a VolumeAttributesClass that nothing will apply. Pure.

A CSI driver's provisioner applies the class to a new volume, and its resizer to an existing one. The drivers that run
in the host agent have neither.
"""

from windlass import Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.objects import annotations_of
from windlass_controllers.persistentvolume.steps import NOTHING, Step, StepEvent, attributes_class_of, claim_phase
from windlass_kinds.objects.volumes import MADE_BY_NODE, driver_of

MODIFICATION = "modifyVolumeStatus"


def reject_provisioning(claim: Obj, provisioner: str) -> Step:
    """Keep a claim Pending whose provisioner would ignore its class."""
    text = (
        f"the provisioner {provisioner} cannot apply the VolumeAttributesClass "
        f'"{attributes_class_of(claim)}"; create the '
        "claim without volumeAttributesClassName, or with the StorageClass of a CSI driver"
    )
    return claim_phase(claim, "Pending", StepEvent("ProvisioningFailed", text, "Warning"))


def plan_modification(claim: Obj, volume: Obj) -> Step:
    """Mark a bound claim's change of class as infeasible, unless its volume is a CSI driver's."""
    if driver_of(volume) and MADE_BY_NODE not in annotations_of(volume):
        return NOTHING
    wanted = attributes_class_of(claim)
    event = None
    status = {key: value for key, value in claim["status"].items() if key != MODIFICATION}
    if wanted and wanted != attributes_class_of(volume):
        status[MODIFICATION] = {"targetVolumeAttributesClassName": wanted, "status": "Infeasible"}
        text = (
            f'the VolumeAttributesClass "{wanted}" is not applied, '
            f"because volume {volume['metadata']['name']} does not "
            "belong to a CSI driver; remove volumeAttributesClassName from the claim"
        )
        event = StepEvent("VolumeModifyFailed", text, "Warning")
    written = None if status == claim["status"] else {**claim, "status": status}
    return Step(PERSISTENTVOLUMECLAIMS, written, "status", event) if written or event else NOTHING
