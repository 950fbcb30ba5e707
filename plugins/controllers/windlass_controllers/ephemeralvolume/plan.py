"""Plans the claims of a pod's generic ephemeral volumes. Pure."""

from collections.abc import Callable, Iterator

from windlass import Obj, ObjView
from windlass.objects import is_being_deleted, new_controller_ref
from windlass_kinds.objects.volumes import claim_of, is_owned


class ClaimNotOwnedError(Exception):
    """A claim has the name that a pod's volume needs, but the pod does not own it."""


def ephemeral_volumes(pod: ObjView) -> Iterator[Obj]:
    """Yield a pod's generic ephemeral volumes."""
    for volume in (pod.get("spec") or {}).get("volumes") or ():
        if volume.get("ephemeral"):
            yield volume


def missing_claim(pod: ObjView, volume: Obj, claim: Callable[[str], Obj | None]) -> Obj | None:
    """Return the claim to create for a volume, or None if it exists. Raises ClaimNotOwnedError."""
    name = claim_of(pod, volume)
    existing = claim(name)
    if existing is None:
        return new_claim(pod, volume)
    if not is_owned(existing, pod):
        namespace = pod["metadata"]["namespace"]
        raise ClaimNotOwnedError(
            f"PVC {namespace}/{name} was not created for pod {namespace}/{pod['metadata']['name']} (pod is not owner)"
        )
    return None


def new_claim(pod: ObjView, volume: Obj) -> Obj:
    """Build the claim of a volume. The pod owns it, so it is deleted with the pod."""
    template = volume["ephemeral"]["volumeClaimTemplate"]
    pattern = template.get("metadata") or {}
    metadata: Obj = {
        "name": claim_of(pod, volume),
        "namespace": pod["metadata"]["namespace"],
        "ownerReferences": [new_controller_ref(pod)],
    }
    metadata |= {key: pattern[key] for key in ("labels", "annotations") if pattern.get(key)}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": template["spec"]}


def needs_claims(pod: ObjView) -> bool:
    """Return whether a pod's claims should exist."""
    return not is_being_deleted(pod) and any(True for _ in ephemeral_volumes(pod))
