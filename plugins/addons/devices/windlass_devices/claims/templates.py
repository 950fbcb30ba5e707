"""Builds a pod's claims from ResourceClaimTemplates. Pure."""

import hashlib
from collections.abc import Iterator

from windlass import Obj, ObjView
from windlass.objects import SUFFIX_ALPHABET, annotations_of, labels_of, new_controller_ref

ENTRY_ANNOTATION = "resource.kubernetes.io/pod-claim-name"
MAX_PREFIX_LENGTH = 57
"""With a hyphen and the suffix, a name has at most 63 characters."""
SUFFIX_LENGTH = 5
NAME_ATTEMPTS = 8


def claim_names(pod: ObjView, entry_name: str) -> Iterator[str]:
    """Yield the names to try for a claim.

    They look like generated names, but follow from the pod's UID. A create that is repeated because of a stale cache, a
    lost response or a restart therefore fails instead of adding a second claim.
    """
    pod_name = pod["metadata"]["name"]
    prefix = f"{pod_name}-{entry_name}"
    if len(prefix) > MAX_PREFIX_LENGTH:
        kept = min(len(entry_name), max(MAX_PREFIX_LENGTH // 2, MAX_PREFIX_LENGTH - len(pod_name) - 1))
        shortened = pod_name[: MAX_PREFIX_LENGTH - kept - 1].rstrip(".")
        prefix = f"{shortened}-{entry_name[:kept]}"
    for attempt in range(NAME_ATTEMPTS):
        digest = hashlib.sha256(f"{pod['metadata']['uid']}/{entry_name}/{attempt}".encode()).digest()
        suffix = "".join(SUFFIX_ALPHABET[byte % len(SUFFIX_ALPHABET)] for byte in digest[:SUFFIX_LENGTH])
        yield f"{prefix}-{suffix}"


def new_claim(name: str, pod: ObjView, entry_name: str, template: ObjView) -> Obj:
    """Build the claim for an entry of `spec.resourceClaims`. The pod owns it."""
    metadata = {
        "name": name,
        "namespace": pod["metadata"]["namespace"],
        "labels": labels_of(template["spec"]),
        "annotations": {**annotations_of(template["spec"]), ENTRY_ANNOTATION: entry_name},
        "ownerReferences": [new_controller_ref(pod)],
    }
    return {
        "apiVersion": "resource.k8s.io/v1",
        "kind": "ResourceClaim",
        "metadata": metadata,
        "spec": template["spec"]["spec"],
    }
