"""The claims of a StatefulSet's pods: their names, specs and owners. Pure."""

from collections.abc import Iterator, Sequence

from windlass import Obj, ObjView
from windlass.objects import get_controller_of, labels_of, new_controller_ref
from windlass_controllers.statefulset.identity import claim_name, claim_templates, ordinal_of, ordinals

Owners = Sequence[ObjView]


def wanted_claims(stateful_set: ObjView, ordinal: int) -> Iterator[Obj]:
    """Yield the desired claims of one pod."""
    selected = (stateful_set["spec"].get("selector") or {}).get("matchLabels") or {}
    for template in claim_templates(stateful_set):
        pattern = template.get("metadata") or {}
        metadata: Obj = {
            "name": claim_name(stateful_set, template, ordinal),
            "namespace": stateful_set["metadata"]["namespace"],
            "labels": {**labels_of(template), **selected},
        }
        if pattern.get("annotations"):
            metadata["annotations"] = pattern["annotations"]
        if _policy(stateful_set, "whenDeleted") == "Delete":
            metadata["ownerReferences"] = [new_controller_ref(stateful_set)]
        yield {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": template["spec"]}


def is_claim_of(stateful_set: ObjView, name: str) -> bool:
    """Return whether a claim's name matches one of the StatefulSet's templates."""
    for template in claim_templates(stateful_set):
        prefix = f"{template['metadata'].get('name', '')}-{stateful_set['metadata']['name']}-"
        if name.startswith(prefix) and name.removeprefix(prefix).isdecimal():
            return True
    return False


def _policy(stateful_set: ObjView, moment: str) -> str:
    policy = stateful_set["spec"].get("persistentVolumeClaimRetentionPolicy") or {}
    return str(policy.get(moment) or "Retain")


def is_owned_by_former_pod(claim: ObjView, name: str) -> bool:
    """Return whether a claim is owned by a deleted pod of that name, and so is about to be garbage collected."""
    owners = claim["metadata"].get("ownerReferences") or ()
    return any(owner.get("kind") == "Pod" and owner.get("name") == name for owner in owners)


def wanted_owners(stateful_set: ObjView, pod: ObjView, claim: ObjView) -> Owners | None:
    """Return the owners that the retention policy requires for a claim, or None if it already has them.

    The StatefulSet owns a claim that is deleted with it. A pod owns a claim that is deleted when that pod is scaled
    down. A claim with another controller is left unchanged.
    """
    before = claim["metadata"].get("ownerReferences") or ()
    ours = {stateful_set["metadata"]["uid"], pod["metadata"]["uid"]}
    controller = get_controller_of(claim)
    if controller is not None and controller.get("uid") not in ours:
        stale = controller.get("kind") == "Pod" and controller.get("name") == pod["metadata"]["name"]
        if not stale:
            return None
        ours.add(controller["uid"])
    scaled_down = ordinal_of(stateful_set, pod) not in ordinals(stateful_set)
    owner: ObjView | None = None
    if scaled_down and _policy(stateful_set, "whenScaled") == "Delete":
        owner = pod
    elif _policy(stateful_set, "whenDeleted") == "Delete":
        owner = stateful_set
    if owner is not None and controller is not None and controller.get("uid") == owner["metadata"]["uid"]:
        return None
    others = [reference for reference in before if reference.get("uid") not in ours]
    wanted = [*others, new_controller_ref(owner)] if owner is not None else others
    return None if list(before) == wanted else wanted
