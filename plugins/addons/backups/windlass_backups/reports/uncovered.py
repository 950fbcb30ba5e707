"""Names the data that no backup covers, because it is not in a claim."""

from collections.abc import AsyncIterator, Iterator
from pathlib import PurePosixPath
from typing import Any

from windlass import Obj, ObjView
from windlass.apis.resources import DEPLOYMENTS, PODS, STATEFULSETS
from windlass_backups.names import REPOSITORIES
from windlass_diagnosis import Check, Problem

SYSTEM_PATHS = ("/dev", "/proc", "/sys", "/run", "/var/run", "/var/lib/kubelet", "/lib/modules", "/etc/localtime")
"""A node's own state, which no application would restore."""


async def examine_mounts(obj: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Yield a note for a pod or a workload that can write outside claims, once the cluster has a repository."""
    spec = obj["spec"].get("template", obj)["spec"]
    if not (places := sorted(set(_written_places(spec)))):
        return
    with cluster.optional():  # tenants cannot read repositories
        if await cluster.find(REPOSITORIES):
            cause = f"Backups do not cover {', '.join(places)}."
            fix = "Back that up with another tool, or move the data into a claim."
            yield Problem("NotBackedUp", cause, fix, severity="note")


def _written_places(spec: ObjView) -> Iterator[str]:
    volumes = {volume["name"]: volume for volume in spec.get("volumes") or ()}
    for container in (*spec["containers"], *(spec.get("initContainers") or ())):
        for mount in container.get("volumeMounts") or ():
            volume = {} if mount.get("readOnly") else volumes.get(mount["name"], {})
            if host_path := volume.get("hostPath"):
                path = PurePosixPath(host_path["path"], mount.get("subPath", ""))
                if not any(map(path.is_relative_to, SYSTEM_PATHS)):
                    yield f"the host path {path}"
            elif (export := volume.get("nfs")) and not export.get("readOnly"):
                yield f"the NFS export {export['server']}:{export['path']}"


# A workload that is scaled to zero has no pod, but still has its data.
CHECKS = [
    Check(f"data of {kind.plural} outside claims", kind, examine_mounts) for kind in (PODS, DEPLOYMENTS, STATEFULSETS)
]
