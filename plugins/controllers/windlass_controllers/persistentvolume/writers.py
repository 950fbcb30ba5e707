"""Finds the pods that can write to a claim. Pure."""

from windlass import ObjView
from windlass_kinds.objects.volumes import claim_of


def written_claims(pod: ObjView) -> list[str]:
    """Return `namespace/name` of each claim that a pod mounts writable, from its scheduling until it has terminated."""
    spec = pod["spec"]
    if not spec.get("nodeName") or (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed"):
        return []
    claims = {claim_of(pod, volume) for volume in spec.get("volumes") or () if _is_writable(pod, volume)}
    return [f"{pod['metadata']['namespace']}/{name}" for name in claims if name]


def _is_writable(pod: ObjView, volume: ObjView) -> bool:
    if (volume.get("persistentVolumeClaim") or {}).get("readOnly"):
        return False
    for group in ("containers", "initContainers", "ephemeralContainers"):
        for container in pod["spec"].get(group) or ():
            mounts = container.get("volumeMounts") or ()
            if any(mount["name"] == volume["name"] and not mount.get("readOnly") for mount in mounts):
                return True
    return False
