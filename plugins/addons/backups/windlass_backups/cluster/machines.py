"""Removes from a cluster's backup what was lost with its machines. Pure."""

from windlass import Obj, Resource
from windlass.apis import resources
from windlass.objects import get_controller_of, is_being_deleted, labels_of
from windlass_backups.builtin_objects import has_ended
from windlass_backups.moves.model import GATE
from windlass_backups.names import BACKUPS, FINISHED, MOVES, RESTORES, TEMPORARY, phase_of
from windlass_cluster.backup_contents import Objects
from windlass_kinds.objects.volumes import GRANTED_TO

OF_MACHINES = (
    resources.NODES,
    resources.CSINODES,
    resources.VOLUMEATTACHMENTS,
    resources.RESOURCESLICES,
    Resource("windlass.dev", "v1", "pluginreports", namespaced=False),
)
LEASE_NAMESPACES = ("kube-node-lease", "kube-system", "kube-public")


def forget_machines(objects: Objects) -> None:
    """Remove the Nodes, their pods, and the tasks that were in progress. The new machine may have the name of an old one."""
    for resource in (*OF_MACHINES, RESTORES, MOVES):
        for obj in objects.of(resource):
            objects.remove(resource, obj)
    for lease in objects.of(resources.LEASES):
        if lease["metadata"]["namespace"] in LEASE_NAMESPACES:
            objects.remove(resources.LEASES, lease)
    if shared_address := objects.get(resources.SERVICES, "windlass-api", "kube-system"):
        objects.remove(resources.SERVICES, shared_address)  # it belongs to the old network
    for resource in (resources.ENDPOINTS, resources.ENDPOINTSLICES):
        if old_servers := objects.get(resource, "kubernetes", "default"):
            objects.remove(resource, old_servers)  # they may still run, and would accept this cluster's credentials
    for backup in objects.of(BACKUPS):
        if phase_of(backup) not in FINISHED:
            objects.remove(BACKUPS, backup)
    _forget_grants(objects)
    _forget_pods(objects)


def _forget_grants(objects: Objects) -> None:
    for volume in objects.of(resources.PERSISTENTVOLUMES):
        volume["metadata"].get("annotations", {}).pop(GRANTED_TO, None)


def _forget_pods(objects: Objects) -> None:
    for pod in objects.of(resources.PODS):
        if has_ended(pod):
            continue  # a Job may not have counted it yet
        if get_controller_of(pod) or is_being_deleted(pod) or TEMPORARY in labels_of(pod):
            objects.remove(resources.PODS, pod)
        else:
            _unschedule(pod)


def _unschedule(pod: Obj) -> None:
    """Let the scheduler place a pod again that no controller would replace."""
    spec = pod["spec"]
    spec.pop("nodeName", None)
    if gates := [gate for gate in spec.pop("schedulingGates", ()) if gate["name"] != GATE]:
        spec["schedulingGates"] = gates
    pod["status"] = {"phase": "Pending", "qosClass": (pod.get("status") or {}).get("qosClass", "BestEffort")}
