"""The reasons for which a machine must not be deleted: work that cannot move, and data that only it has. Pure."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from windlass import Obj, ObjView
from windlass.objects import (
    annotations_of,
    get_controller_of,
    is_being_deleted,
    is_condition_true,
    is_ready,
    is_terminal,
    key_of,
    labels_of,
)
from windlass_kinds.objects.kept_files import KEPT_FILES_FEATURE, discarded_on, group_of, layers_on
from windlass_kinds.objects.volumes import awaited_uploads, claim_ref, claims_of, fits_node, node_terms, unsent_writes
from windlass_kinds.objects.workloads import covers
from windlass_pools.names import KEEP_ANNOTATION
from windlass_pools.nodes import CORDON, HOSTNAME, is_cordoned, is_tolerated

CONTROL_PLANE = "node-role.kubernetes.io/control-plane"
MIRROR = "kubernetes.io/config.mirror"
SAFE_TO_EVICT = "cluster-autoscaler.kubernetes.io/safe-to-evict"
SAFE_VOLUMES = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
SCALE_DOWN_DISABLED = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
SYSTEM_NAMESPACE = "kube-system"
RUN = "windlass.dev/run"
RUN_FETCHED = "windlass.dev/run-fetched"
RUN_KEEP = "windlass.dev/run-keep"


def is_daemon(pod: ObjView) -> bool:
    """Return whether a pod exists only because its node does."""
    return (get_controller_of(pod) or {}).get("kind") == "DaemonSet" or MIRROR in annotations_of(pod)


def local_volumes(name: str, node: ObjView | None, volumes: Iterable[Obj]) -> Iterator[Obj]:
    """Yield the used volumes that are on a machine's disk. One that is only tied to its zone outlives it."""
    labels = {**(labels_of(node) if node else {}), HOSTNAME: name}
    itself = {"metadata": {"name": name, "labels": labels}}
    renamed = {key: "" if value == name else value for key, value in labels.items()}
    twin = {"metadata": {"name": "", "labels": renamed}}
    for volume in volumes:
        is_used = claim_ref(volume) or (volume.get("status") or {}).get("phase") != "Available"
        is_on_disk = "local" in volume["spec"] or "hostPath" in volume["spec"]
        is_reachable = node_terms(volume) is not None and fits_node(volume, itself)
        if is_used and is_reachable and (is_on_disk or not fits_node(volume, twin)):
            yield volume


def _disk_volumes(pod: ObjView) -> Iterator[str]:
    """Yield the names of a pod's own volumes on the machine's disk, unless the pod declares them safe to lose."""
    safe = {name.strip() for name in annotations_of(pod).get(SAFE_VOLUMES, "").split(",")}
    for volume in pod["spec"].get("volumes") or ():
        is_in_memory = (volume.get("emptyDir") or {}).get("medium") == "Memory"
        is_local = "emptyDir" in volume or "hostPath" in volume
        if is_local and not is_in_memory and volume["name"] not in safe:
            yield volume["name"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Contents:
    """What is on one machine, whose `node` may be missing. `volumes` and `claims` may include other machines'."""

    name: str
    node: ObjView | None
    pods: Sequence[Obj]
    volumes: Sequence[Obj]
    claims: Sequence[Obj]
    budgets: Sequence[Obj]
    find_job: Callable[[str, str], ObjView | None]

    def hold(self) -> str:
        """Return why the machine cannot be drained and deleted now, or ''."""
        return next(self._holds(), "")

    def remains(self) -> str:
        """Return why the machine cannot be deleted as it is, or ''. After a drain, nothing may be left."""
        left = (f"pod {key_of(pod)} is still on it" for pod in self.workload())
        return self.hold() or next(left, "")

    def arrivals(self) -> list[str]:
        """Return the UIDs of the pods that have come despite the cordon. Call it after all pods were evicted."""
        bound = [pod for pod in self.workload() if pod["spec"].get("nodeName")]
        return [pod["metadata"]["uid"] for pod in bound] if is_cordoned(self.node) else []

    def pinned(self, uids: Collection[str]) -> str:
        """Return the text for one of these pods, which have come during an earlier drain, or ''."""
        found = (pod for pod in self.workload() if pod["metadata"]["uid"] in uids)
        return next((f"pod {key_of(pod)} was put on it during a drain, as by a `nodeName`" for pod in found), "")

    def workload(self) -> list[Obj]:
        """Return the pods that would need another node."""
        return [pod for pod in self.pods if not (is_daemon(pod) or is_terminal(pod) or is_being_deleted(pod))]

    def fetched_claims(self) -> list[Obj]:
        """Return the claims of finished runs on this machine, whose submitters have all their files."""
        return [claim for claim in map(self._fetched_claim, local_volumes(self.name, self.node, self.volumes)) if claim]

    def _holds(self) -> Iterator[str]:
        for annotation in (KEEP_ANNOTATION, SCALE_DOWN_DISABLED):
            if self.node and annotations_of(self.node).get(annotation) == "true":
                yield f"its Node has the annotation {annotation}"
        if self.node and CONTROL_PLANE in labels_of(self.node):
            yield "it is a control plane"
        for pod in self.pods:
            reason = self._pod_hold(pod)
            if reason:
                yield f"pod {key_of(pod)} {reason}"
        yield from self._data_holds()

    def _data_holds(self) -> Iterator[str]:
        for claim in self.claims:
            if self.name in unsent_writes(claim):
                yield f"it has files of claim {key_of(claim)} that are not uploaded yet"
        for volume in local_volumes(self.name, self.node, self.volumes):
            if not self._fetched_claim(volume):
                reference = claim_ref(volume)
                owner = f" of claim {reference.get('namespace')}/{reference.get('name')}" if reference else ""
                yield f"it has the volume {volume['metadata']['name']}{owner}"
        for namespace in self._namespaces_with_kept_files():
            yield f"it has files that a Compose service in namespace {namespace} keeps outside its volumes"

    def _namespaces_with_kept_files(self) -> Iterator[str]:
        """Include stopped services. The files of a global service belong to the machine, as its pod does."""
        if self.node is None:
            return
        of_daemons = {group_of(pod) for pod in self.pods if is_daemon(pod)}
        for layer in layers_on(self.node):
            if layer.group not in of_daemons and layer.key not in discarded_on(self.node, layer.namespace):
                yield layer.namespace
        if KEPT_FILES_FEATURE in ((self.node.get("status") or {}).get("declaredFeatures") or ()):
            # The node may not have reported a new container's layer yet.
            yield from (pod["metadata"]["namespace"] for pod in self.workload() if group_of(pod))

    def _pod_hold(self, pod: ObjView) -> str:
        if awaited_uploads(pod):
            return "waits for its files to be uploaded"
        if is_daemon(pod) or is_terminal(pod):
            return ""
        if is_being_deleted(pod):
            # On a node that is down, a pod terminates for ever. That node cannot report what it has not uploaded.
            return "is terminating" if is_ready(self.node) or any(claims_of(pod)) else ""
        return next(self._reasons_to_stay(pod), "")

    def _reasons_to_stay(self, pod: ObjView) -> Iterator[str]:
        declared = annotations_of(pod).get(SAFE_TO_EVICT)
        if declared == "false":
            yield f"has the annotation {SAFE_TO_EVICT}: false"
        if declared != "true" or RUN in labels_of(pod):  # a policy may annotate every pod, but a run would start afresh
            yield from self._losses_by_eviction(pod)
        if not is_ready(self.node):
            yield "cannot be stopped, because the Node is not ready"
        if is_tolerated({"key": CORDON, "effect": "NoSchedule"}, pod):
            yield f"tolerates the taint {CORDON}, so a drain would not keep its replacement away"
        for budget in self.budgets:
            if covers(budget, pod) and not (budget.get("status") or {}).get("disruptionsAllowed"):
                yield f"is protected by the disruption budget {budget['metadata']['name']}"

    def _losses_by_eviction(self, pod: ObjView) -> Iterator[str]:
        """Apply cluster-autoscaler's rules. Unlike it, let a pod that runs to completion finish."""
        if get_controller_of(pod) is None:
            yield "has no controller that would replace it"
        if pod["spec"].get("restartPolicy", "Always") != "Always":
            yield "has not finished"
        for name in _disk_volumes(pod):
            yield f"has files in its emptyDir or hostPath volume {name}"
        if pod["metadata"]["namespace"] == SYSTEM_NAMESPACE and not any(covers(one, pod) for one in self.budgets):
            yield "is a system pod without a disruption budget"

    def _fetched_claim(self, volume: ObjView) -> Obj | None:
        uid = claim_ref(volume).get("uid")
        claim = next((claim for claim in self.claims if claim["metadata"]["uid"] == uid), None)
        if claim is None or volume["spec"].get("persistentVolumeReclaimPolicy") != "Delete":
            return None
        job = self.find_job(claim["metadata"]["namespace"], labels_of(claim).get(RUN, ""))
        if job is None or RUN_FETCHED not in annotations_of(job) or RUN_KEEP in annotations_of(job):
            return None
        conditions = (job.get("status") or {}).get("conditions")
        return claim if is_condition_true(conditions, "Complete") or is_condition_true(conditions, "Failed") else None
