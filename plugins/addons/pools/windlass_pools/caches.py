"""The manager's informers, as pools read them. Nothing creates this before the first pool exists."""

from collections.abc import Sequence

from windlass import Obj, ObjView, Resource
from windlass.apis.resources import (
    DAEMONSETS,
    JOBS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODDISRUPTIONBUDGETS,
    PODS,
    RESOURCEQUOTAS,
)
from windlass.client import InformerFactory
from windlass.objects import find_condition, get_controller_of, labels_of
from windlass_kinds.objects.volumes import node_terms, unsent_writes
from windlass_pools.holds import RUN, Contents
from windlass_pools.names import NODE_EXPECTED

QUEUES = Resource("scheduling.windlass.dev", "v1", "queues", namespaced=False)
BY_NODE = "pools-node"
BY_OWNER = "pools-owner"
MARKED = "pools-marked"
ANY = "*"
NAME_KEYS = ("kubernetes.io/hostname", "metadata.name")


def node_of(pod: ObjView) -> str:
    """Return the node that a pod is on or is about to be bound to, or ''."""
    return str(pod["spec"].get("nodeName") or (pod.get("status") or {}).get("nominatedNodeName") or "")


def condition_of(obj: ObjView, condition_type: str) -> ObjView:
    """Return a condition of an object's status, which is empty if it has none."""
    return find_condition((obj.get("status") or {}).get("conditions"), condition_type) or {}


class Caches:
    """Shared informers with the indexes that a sync needs."""

    def __init__(self, informers: InformerFactory) -> None:
        self.nodes = informers.informer(NODES)
        self.pods = informers.informer(PODS)
        self.jobs = informers.informer(JOBS)
        self.daemon_sets = informers.informer(DAEMONSETS)
        self.queues = informers.informer(QUEUES)
        self.quotas = informers.informer(RESOURCEQUOTAS)
        self._volumes = informers.informer(PERSISTENTVOLUMES)
        self._claims = informers.informer(PERSISTENTVOLUMECLAIMS)
        self._budgets = informers.informer(PODDISRUPTIONBUDGETS)
        self.pods.add_index(BY_NODE, _node_keys)
        self.pods.add_index(BY_OWNER, _owner_keys)
        self.pods.add_index(MARKED, _marked_keys)
        self.jobs.add_index(MARKED, _marked_keys)
        self._volumes.add_index(BY_NODE, _volume_keys)
        self._claims.add_index(BY_NODE, _claim_keys)

    async def wait_settled(self) -> None:
        """Wait until every informer has listed its objects, or has found that its kind is not served."""
        workloads = (self.nodes, self.pods, self.jobs, self.daemon_sets, self.queues, self.quotas)
        for informer in (*workloads, self._volumes, self._claims, self._budgets):
            await informer.wait_settled()

    def pods_on(self, node: str) -> Sequence[Obj]:
        """Return the pods on a node. With '', return those that have none."""
        return self.pods.by_index(BY_NODE, node or ANY)

    def pods_of(self, job: ObjView) -> Sequence[Obj]:
        """Return a Job's pods."""
        return self.pods.by_index(BY_OWNER, job["metadata"]["uid"])

    def marked(self) -> list[Obj]:
        """Return the pods and Jobs that have the condition `NodeExpected`."""
        return [*self.pods.by_index(MARKED, ANY), *self.jobs.by_index(MARKED, ANY)]

    def contents(self, name: str) -> Contents:
        """Return what is on a machine."""
        return Contents(
            name=name,
            node=self.nodes.get("", name),
            pods=self.pods_on(name),
            volumes=[*self._volumes.by_index(BY_NODE, name), *self._volumes.by_index(BY_NODE, ANY)],
            claims=[*self._claims.by_index(BY_NODE, name), *self._claims.by_index(BY_NODE, ANY)],
            budgets=self._budgets.list(),
            find_job=self.jobs.get,
        )


def _node_keys(pod: ObjView) -> list[str]:
    return [node_of(pod) or ANY]


def _owner_keys(pod: ObjView) -> list[str]:
    owner = get_controller_of(pod)
    return [owner["uid"]] if owner and owner["kind"] == "Job" else []


def _marked_keys(obj: ObjView) -> list[str]:
    return [ANY] if condition_of(obj, NODE_EXPECTED) else []


def _volume_keys(volume: ObjView) -> list[str]:
    """Return the nodes that a volume names, or `ANY` if other labels select them."""
    keys: list[str] = []
    for term in node_terms(volume) or ():
        rules = [*(term.get("matchExpressions") or ()), *(term.get("matchFields") or ())]
        named = [rule for rule in rules if rule["key"] in NAME_KEYS and rule["operator"] == "In"]
        keys += named[0]["values"] if named else [ANY]
    return keys


def _claim_keys(claim: ObjView) -> list[str]:
    return [*unsent_writes(claim), *([ANY] if RUN in labels_of(claim) else [])]
