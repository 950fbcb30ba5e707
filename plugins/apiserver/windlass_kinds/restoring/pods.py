"""What becomes of pods whose place has changed, and of their NFS mounts in a drill."""

from collections.abc import Iterator

from windlass.apimachinery.types import Obj
from windlass.apis import resources
from windlass.objects import get_controller_of, is_being_deleted
from windlass.plugin.interfaces.restore import Restore

WITH_POD_SPECS = (
    resources.PODS,
    resources.DEPLOYMENTS,
    resources.REPLICASETS,
    resources.REPLICATIONCONTROLLERS,
    resources.STATEFULSETS,
    resources.DAEMONSETS,
    resources.CONTROLLERREVISIONS,
    resources.JOBS,
    resources.CRONJOBS,
)


def forget_machines(restore: Restore) -> None:
    """Start all pods again. The new machine may have the name of an old one."""
    for pod in restore.objects.of(resources.PODS):
        start_again(restore, pod)


def start_again(restore: Restore, pod: Obj) -> None:
    """Leave a pod to its controller, or else let the scheduler place it again."""
    status = pod.get("status") or {}
    if status.get("phase") in ("Succeeded", "Failed"):
        return  # a Job may not have counted it yet
    if get_controller_of(pod) or is_being_deleted(pod):
        restore.objects.remove(resources.PODS, pod)
        return
    pod["spec"].pop("nodeName", None)
    pod["status"] = {"phase": "Pending", "qosClass": status.get("qosClass", "BestEffort")}


def silence(restore: Restore) -> None:
    """Keep pods from writing to the NFS exports that their specs name."""
    exports = set()
    for resource in WITH_POD_SPECS:
        for obj in restore.objects.of(resource):
            for source in _nfs_sources(obj):
                source["readOnly"] = True
                exports.add(f"{source['server']}:{source['path']}")
    restore.note("mount NFS exports read-only", sorted(exports))


def _nfs_sources(part: Obj) -> Iterator[Obj]:
    if "containers" in part:
        yield from (volume["nfs"] for volume in part.get("volumes") or () if volume.get("nfs"))
    for key in ("spec", "template", "jobTemplate", "data"):
        if isinstance(part.get(key), dict):
            yield from _nfs_sources(part[key])
