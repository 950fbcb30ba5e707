"""The identity of a StatefulSet's pods: ordinal, name, hostname and template. Pure."""

from collections.abc import Sequence

from windlass import Obj, ObjView
from windlass.objects import labels_of
from windlass_controllers.pods import pod_from_template, wanted_replicas
from windlass_controllers.revisions import HASH_LABEL, hash_of

NAME_LABEL = "statefulset.kubernetes.io/pod-name"
INDEX_LABEL = "apps.kubernetes.io/pod-index"
MAX_LABEL_VALUE = 63


def pod_name(stateful_set: ObjView, ordinal: int) -> str:
    """Return the name of a pod."""
    return f"{stateful_set['metadata']['name']}-{ordinal}"


def ordinal_of(stateful_set: ObjView, pod: ObjView) -> int | None:
    """Return a pod's ordinal, or None if its name does not belong to this StatefulSet."""
    prefix, _, number = pod["metadata"]["name"].rpartition("-")
    ours = prefix == stateful_set["metadata"]["name"] and number.isdecimal() and str(int(number)) == number
    return int(number) if ours else None


def ordinals(stateful_set: ObjView) -> range:
    """Return the ordinals that should have a pod."""
    start = int((stateful_set["spec"].get("ordinals") or {}).get("start") or 0)
    return range(start, start + wanted_replicas(stateful_set))


def revision_label(revision: ObjView) -> str:
    """Return the `controller-revision-hash` of a revision's pods.

    It is the revision's name, or its hash if the name is too long for a label.
    """
    name: str = revision["metadata"]["name"]
    return name if len(name) <= MAX_LABEL_VALUE else hash_of(revision)


def has_revision(pod: ObjView, revision: ObjView) -> bool:
    """Return whether a pod was created from a revision. A stored pod's label may be the hash alone."""
    return labels_of(pod).get(HASH_LABEL) in (revision["metadata"]["name"], hash_of(revision))


def claim_templates(stateful_set: ObjView) -> Sequence[Obj]:
    """Return the StatefulSet's volumeClaimTemplates."""
    return stateful_set["spec"].get("volumeClaimTemplates") or ()


def claim_name(stateful_set: ObjView, template: ObjView, ordinal: int) -> str:
    """Return the name of a pod's claim. It depends only on the ordinal, so a replacement pod reuses the claim."""
    return f"{template['metadata'].get('name', '')}-{pod_name(stateful_set, ordinal)}"


def _volumes(stateful_set: ObjView, ordinal: int, own: Sequence[Obj]) -> list[Obj]:
    """Return a pod's volumes: one per claim template, and those of the pod template that have other names."""
    claimed = {
        template["metadata"].get("name", ""): claim_name(stateful_set, template, ordinal)
        for template in claim_templates(stateful_set)
    }
    return [
        *({"name": name, "persistentVolumeClaim": {"claimName": claim}} for name, claim in claimed.items()),
        *(volume for volume in own if volume["name"] not in claimed),
    ]


def new_pod(stateful_set: ObjView, ordinal: int, revision: ObjView) -> Obj:
    """Build a pod from a revision's template."""
    template = revision["data"]["spec"]["template"]
    name = pod_name(stateful_set, ordinal)
    labels = {NAME_LABEL: name, INDEX_LABEL: str(ordinal), HASH_LABEL: revision_label(revision)}
    pod = pod_from_template(stateful_set, template, name, f"{stateful_set['metadata']['name']}-", labels, hostname=name)
    spec = pod["spec"]
    spec.pop("subdomain", None)
    if service := stateful_set["spec"].get("serviceName"):
        spec["subdomain"] = service
    if claim_templates(stateful_set):
        spec["volumes"] = _volumes(stateful_set, ordinal, spec.get("volumes") or ())
    return pod
