"""Names the data that no backup covers, because it is neither in a claim nor copied to a Secret."""

from collections.abc import AsyncIterator, Iterator
from pathlib import PurePosixPath
from typing import Any

from windlass import Obj, ObjView
from windlass.apis.resources import CRONJOBS, DEPLOYMENTS, JOBS, PODS, SECRETS, STATEFULSETS
from windlass.objects import get_controller_of
from windlass_backups.host_paths import HostPath, host_paths, is_system_path, mounts_of, template_of
from windlass_backups.names import REPOSITORIES
from windlass_diagnosis import Check, Problem


async def examine_mounts(obj: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Yield notes for a pod or a workload that has files outside claims, once the cluster has a repository."""
    template = template_of(obj)
    written = sorted(set(_written_places(template["spec"])))
    read = [path for path in host_paths(template, obj) if path.has_data and not path.is_writable]
    if not written and not read:
        return
    with cluster.optional():  # tenants cannot read repositories
        if not await cluster.find(REPOSITORIES):
            return
        if written:
            fix = "Back that up with another tool, or move the data into a claim."
            yield Problem("NotBackedUp", f"Backups do not cover {', '.join(written)}.", fix, severity="note")
        if get_controller_of(obj):  # only its workload names the copies
            return
        unsaved = sorted({f"the host path {path.path}" for path in read if not await _has_copy(path, obj, cluster)})
        if unsaved:
            fix = "Keep a copy on another machine, and put it back before you restore the cluster."
            yield Problem("NotBackedUp", f"Backups do not cover {', '.join(unsaved)}.", fix, severity="note")


async def _has_copy(path: HostPath, obj: Obj, cluster: Any) -> bool:
    secret = await cluster.get(SECRETS, path.copy, obj["metadata"]["namespace"]) if path.copy else None
    return bool(secret and secret.get("data"))


def _written_places(spec: ObjView) -> Iterator[str]:
    volumes = {volume["name"]: volume for volume in spec.get("volumes") or ()}
    for mount in mounts_of(spec):
        volume = {} if mount.get("readOnly") else volumes.get(mount["name"], {})
        export = volume.get("nfs")
        if volume.get("hostPath"):
            path = str(PurePosixPath(volume["hostPath"]["path"], mount.get("subPath", "")))
            if not is_system_path(path):
                yield f"the host path {path}"
        elif export and not export.get("readOnly"):
            yield f"the NFS export {export['server']}:{export['path']}"


# A workload that is scaled to zero has no pod, but still has its data.
CHECKS = [
    Check(f"data of {kind.plural} outside claims", kind, examine_mounts)
    for kind in (PODS, DEPLOYMENTS, STATEFULSETS, JOBS, CRONJOBS)
]
