"""The workloads of kube-scheduler's scheduler_perf, by their published shapes, for `scheduler_perf.py`.

Left out are dynamic resource allocation, and variants that switch kube-scheduler's features.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Protocol

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.apis.resources import (
    CSINODES,
    NAMESPACES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STORAGECLASSES,
)

HOST = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
DRIVER = "ebs.csi.aws.com"
MEASURED = "measured-"
"""What the names of the pods begin with that are counted."""


class Cluster(Protocol):
    """Where a workload happens."""

    def put(self, resource: Resource, obj: Obj) -> None:
        """Create an object."""

    def remove(self, resource: Resource, name: str, namespace: str = "") -> None:
        """Delete an object, if it is there: one with finalizers stays, marked."""


# -- objects


def node(index: int, *, labels: Obj | None = None, taints: tuple[Obj, ...] = (), **amounts: str) -> Obj:
    name = f"node-{index}"
    allocatable = {"cpu": "4", "memory": "32Gi", "pods": "110", **amounts}
    ready = {"type": "Ready", "status": "True", "reason": "Bench", "lastHeartbeatTime": "2026-01-01T00:00:00Z"}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": {HOST: name, **(labels or {})}},
        "spec": {"taints": list(taints)},
        "status": {"allocatable": allocatable, "capacity": allocatable, "conditions": [ready]},
    }


def pod(
    name: str, *, namespace: str = "sched-1", labels: Obj | None = None, requests: Obj | None = None, **spec: Any
) -> Obj:
    """`owner`, `finalizers` and `port` are no fields of a spec: they go where they belong."""
    requests = {"cpu": "100m", "memory": "500Mi"} if requests is None else requests
    owner = spec.pop("owner", "")
    finalizers = spec.pop("finalizers", [])
    port = spec.pop("port", 0)
    metadata = {"name": name, "namespace": namespace, "labels": labels or {}, "finalizers": finalizers}
    if owner:
        metadata["ownerReferences"] = [
            {"apiVersion": "apps/v1", "uid": owner, "controller": True, "kind": "ReplicaSet", "name": owner}
        ]
    container = {"name": "pause", "image": "pause", "resources": {"requests": requests, "limits": requests}}
    if port:
        container["ports"] = [{"containerPort": port, "hostPort": port, "protocol": "TCP"}]
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        "spec": {"containers": [container], "terminationGracePeriodSeconds": 0, **spec},
    }


def zoned(*zones: str) -> Callable[[int], Obj]:
    return lambda index: node(index, labels={ZONE: zones[index % len(zones)]})


def term(color: str, topology: str, **more: Any) -> Obj:
    return {"labelSelector": {"matchLabels": {"color": color}}, "topologyKey": topology, **more}


BOTH = {"namespaces": ["sched-0", "sched-1"]}
DEVOPS = {"namespaceSelector": {"matchLabels": {"team": "devops"}}}


def near(kind: str, color: str, topology: str, *, soft: bool = False, **more: Any) -> Obj:
    """Pod (anti)affinity to pods of the same colour, with the label that makes the pod one."""
    wanted = term(color, topology, **(more or BOTH))
    terms = {PREFERRED: [{"weight": 1, "podAffinityTerm": wanted}]} if soft else {REQUIRED: [wanted]}
    return {"labels": {"color": color}, "affinity": {kind: terms}}


def spread(soft: str, **more: Any) -> Obj:
    constraint = {
        "maxSkew": 5,
        "topologyKey": ZONE,
        "whenUnsatisfiable": soft,
        "labelSelector": {"matchLabels": {"color": "blue"}},
        **more,
    }
    return {"labels": {"color": "blue"}, "topologySpreadConstraints": [constraint]}


def to_node(index: int) -> Obj:
    named = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [f"node-{index}"]}]}
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [named]}}}}


def in_zones(*zones: str) -> Obj:
    wanted = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": list(zones)}]}
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [wanted]}}}}


def with_claim(cluster: Cluster, name: str, source: Obj) -> Obj:
    """Make a bound claim with its volume, and return what of a pod uses it."""
    bound = {"storageClassName": "fast", "accessModes": ["ReadOnlyMany"]}
    cluster.put(
        PERSISTENTVOLUMES,
        {
            "apiVersion": "v1",
            "kind": "PersistentVolume",
            "metadata": {"name": name},
            "spec": {
                **source,
                **bound,
                "capacity": {"storage": "1Gi"},
                "persistentVolumeReclaimPolicy": "Retain",
                "claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": "sched-1", "name": name},
            },
        },
    )
    cluster.put(
        PERSISTENTVOLUMECLAIMS,
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {
                "name": name,
                "namespace": "sched-1",
                "annotations": {"pv.kubernetes.io/bind-completed": "yes"},
            },
            "spec": {**bound, "volumeName": name, "resources": {"requests": {"storage": "1Gi"}}},
            "status": {"phase": "Bound"},
        },
    )
    return {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]}


def csi(name: str) -> Obj:
    return {"csi": {"driver": DRIVER, "volumeHandle": name}}


def in_tree(name: str) -> Obj:
    return {"awsElasticBlockStore": {"volumeID": name}}


# -- workloads

Facts = Callable[[Cluster, int], Obj]


@dataclass(frozen=True)
class Workload:
    """`initial` are (count, a pod's facts) in groups; `facts(cluster, index)` returns a measured pod's.

    `beside(cluster, index)` happens before each measured pod: what the workload does meanwhile.
    """

    name: str
    nodes: int
    initial: tuple[tuple[int, Facts], ...]
    measured: int
    facts: Facts
    node: Callable[[int], Obj] = node
    beside: Callable[[Cluster, int], None] = field(default=lambda _cluster, _index: None)
    prepare: Callable[[Cluster], None] = field(default=lambda _cluster: None)
    namespaces: tuple[str, ...] = ("sched-0", "sched-1")

    def shape(self) -> str:
        return f"{self.nodes}/{sum(count for count, _ in self.initial)}/{self.measured}"

    def set_up(self, cluster: Cluster) -> None:
        """Make all but pods."""
        for name in self.namespaces:
            labels = {"team": "devops"} if name.startswith("ns-") else {}
            cluster.put(
                NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}
            )
        for index in range(self.nodes):
            cluster.put(NODES, self.node(index))
        self.prepare(cluster)

    def start(self, cluster: Cluster) -> int:
        """Make the pods that are there already; return how many of them find a node."""
        made = 0
        schedulable = 0
        for count, facts in self.initial:
            for index in range(count):
                one = pod(f"initial-{made}", **facts(cluster, index))
                cluster.put(PODS, one)
                made += 1
                schedulable += not one["spec"].get("schedulingGates")
        return schedulable

    def measure(self, cluster: Cluster) -> Iterator[int]:
        """Make the measured pods, one at each step, and what happens beside them."""
        for index in range(self.measured):
            self.beside(cluster, index)
            cluster.put(PODS, pod(f"{MEASURED}{index}", **self.facts(cluster, index)))
            yield index


def plain(_cluster: Cluster, _index: int) -> Obj:
    return {}


def always(**facts: Any) -> Facts:
    return lambda _cluster, _index: facts


def group(count: int, **facts: Any) -> tuple[int, Facts]:
    return count, always(**facts)


def every(period: int, work: Callable[[Cluster, int], None]) -> Callable[[Cluster, int], None]:
    """Do something once per so many pods: what happens per second at the published rate."""
    return lambda cluster, index: work(cluster, index // period) if index % period == 0 else None


def churn(cluster: Cluster, turn: int) -> None:
    """Once a second: one node, one big pod and one Service are made anew (nothing here looks at Services)."""
    cluster.remove(NODES, f"node-{1_000_000 + turn - 1}")
    cluster.remove(PODS, f"churn-{turn - 1}", "sched-1")
    cluster.put(NODES, node(1_000_000 + turn))
    cluster.put(PODS, pod(f"churn-{turn}", requests={"cpu": "9", "memory": "500Mi"}, priority=10))


def unschedulable(cluster: Cluster, turn: int) -> None:
    cluster.put(PODS, pod(f"never-{turn}", requests={"cpu": "9", "memory": "500Mi"}, priority=10))


def preemptor(cluster: Cluster, turn: int) -> None:
    cluster.put(PODS, pod(f"preemptor-{turn}", requests={"cpu": "3", "memory": "500Mi"}, priority=10))


def delete_initial(first: int, count: int) -> Callable[[Cluster, int], None]:
    """Delete the pods that are there already, one a turn."""
    return lambda cluster, turn: cluster.remove(PODS, f"initial-{first + turn}", "sched-1") if turn < count else None


def storage_class(cluster: Cluster) -> None:
    fast = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "fast"},
        "provisioner": DRIVER,
    }
    cluster.put(STORAGECLASSES, fast)


def volumes_bounded(nodes: int) -> Callable[[Cluster], None]:
    """Let each node bear 39 volumes."""

    def prepare(cluster: Cluster) -> None:
        storage_class(cluster)
        for index in range(nodes):
            driver = {"name": DRIVER, "nodeID": f"node-{index}", "allocatable": {"count": 39}}
            cluster.put(
                CSINODES,
                {
                    "apiVersion": "storage.k8s.io/v1",
                    "kind": "CSINode",
                    "metadata": {"name": f"node-{index}"},
                    "spec": {"drivers": [driver]},
                },
            )

    return prepare


def claims(prefix: str, source: Callable[[str], Obj]) -> Facts:
    return lambda cluster, index: with_claim(cluster, f"{prefix}-{index}", source(f"{prefix}-{index}"))


TEAMS = tuple(f"ns-{index}" for index in range(100))


def teams(count: int, **facts: Any) -> tuple[int, Facts]:
    return count, lambda _cluster, index: {"namespace": TEAMS[index % 100], **facts}


def team(**facts: Any) -> Facts:
    return always(namespace="ns-measured", **facts)


TAINT = {"key": "foo", "effect": "NoSchedule"}
LOW = {"requests": {"cpu": "900m", "memory": "500Mi"}}
HIGH = always(requests={"cpu": "3", "memory": "500Mi"}, priority=10)
GATED = {"schedulingGates": [{"name": "example.com/gate"}], "requests": {}}
GREEN = near("podAntiAffinity", "green", HOST)
BLUE = near("podAffinity", "blue", ZONE)
RED = near("podAffinity", "red", HOST, soft=True)
YELLOW = near("podAntiAffinity", "yellow", HOST, soft=True)
ONE_ZONE = zoned("zone1")
THREE_ZONES = zoned("moon-1", "moon-2", "moon-3")
OLD = {"namespace": "sched-0"}


def huge(index: int) -> Obj:
    return node(index, labels={ZONE: "zone1"}, cpu="100000", memory="1000000Gi", pods="1000000")


def devops(name: str, nodes: int, there: int, measured: int, **facts: Any) -> Workload:
    """Pods of a hundred namespaces that are chosen by label."""
    return Workload(
        f"{name}, NSSelector",
        nodes,
        (teams(there, **facts),),
        measured,
        team(**facts),
        node=ONE_ZONE,
        namespaces=(*TEAMS, "ns-measured"),
    )


WORKLOADS = (
    Workload("SchedulingBasic", 5000, (group(1000),), 10000, plain),
    Workload("SchedulingBasic, large", 5000, (group(5000),), 50000, plain),
    Workload(
        "SchedulingDaemonset", 15000, (), 30000, always(**to_node(0)), node=lambda at: node(at) if at else huge(at)
    ),
    Workload("SchedulingDaemonset, a pod for each node", 15000, (), 15000, lambda _cluster, index: to_node(index)),
    Workload(
        "SchedulingWhileGated",
        1,
        (group(10000, **GATED), group(20000, requests={})),
        20000,
        always(requests={}),
        node=huge,
        beside=every(18, delete_initial(10000, 20000)),
    ),
    Workload(
        "SchedulingDeletedPodsWithFinalizers",
        5000,
        (group(5000, requests={}, finalizers=["example.com/kept"]),),
        5000,
        always(requests={}),
        beside=every(8, delete_initial(0, 5000)),
    ),
    Workload(
        "SchedulingSecrets",
        5000,
        (group(1000),),
        10000,
        always(volumes=[{"name": "secret", "secret": {"secretName": "secret"}}]),
    ),
    Workload("SchedulingWithMixedChurn", 5000, (), 10000, plain, beside=every(710, churn)),
    Workload("Unschedulable", 5000, (group(100),), 10000, plain, beside=every(118, unschedulable)),
    Workload("Unschedulable, full", 5000, (group(20000),), 10000, plain, beside=every(120, unschedulable)),
    Workload("PreemptionAsync", 5000, (group(20000, **LOW),), 5000, plain, beside=every(114, preemptor)),
    Workload("PreemptionBasic", 1000, (group(4000, **LOW),), 1000, HIGH),
    Workload("PreemptionBasic, large", 5000, (group(20000, **LOW),), 5000, HIGH),
    Workload("PodMatchingAntiAffinity", 5000, (group(1000, **OLD, **GREEN),), 5000, always(labels={"color": "green"})),
    Workload("TopologySpreading", 5000, (group(5000),), 5000, always(**spread("DoNotSchedule")), node=THREE_ZONES),
    Workload(
        "PreferredTopologySpreading", 5000, (group(5000),), 5000, always(**spread("ScheduleAnyway")), node=THREE_ZONES
    ),
    Workload(
        "NodeInclusionPolicy",
        5000,
        (),
        4000,
        always(**spread("DoNotSchedule", maxSkew=1, topologyKey=HOST, nodeTaintsPolicy="Honor")),
        node=lambda index: node(index, taints=(TAINT,) if index < 1000 else ()),
    ),
    Workload("DefaultTopologySpreading (by controller)", 5000, (group(5000),), 50000, always(owner="rs")),
    Workload("NodeAffinity", 5000, (group(5000),), 10000, always(**in_zones("zone1", "zone2")), node=ONE_ZONE),
    Workload(
        "MixedSchedulingBasePod",
        5000,
        (
            group(2000, **OLD),
            group(2000, **OLD, **BLUE),
            group(2000, **OLD, **GREEN),
            group(2000, **OLD, **RED),
            group(2000, **OLD, **YELLOW),
        ),
        5000,
        plain,
        node=ONE_ZONE,
    ),
    Workload("PreferredPodAffinity", 5000, (group(5000, **OLD, **RED),), 5000, always(**RED)),
    Workload("PreferredPodAntiAffinity", 5000, (group(5000, **OLD, **YELLOW),), 5000, always(**YELLOW)),
    Workload("PodAntiAffinity", 5000, (group(1000, **OLD, **GREEN),), 2000, always(**GREEN)),
    Workload("PodAffinity", 5000, (group(5000, **OLD, **BLUE),), 5000, always(**BLUE), node=ONE_ZONE),
    devops("RequiredAntiAffinity", 6000, 4000, 2000, **near("podAntiAffinity", "green", HOST, **DEVOPS)),
    devops("PreferredAntiAffinity", 5000, 4000, 2000, **near("podAntiAffinity", "green", HOST, soft=True, **DEVOPS)),
    devops("RequiredAffinity", 5000, 5000, 2000, **near("podAffinity", "green", ZONE, **DEVOPS)),
    devops("PreferredAffinity", 5000, 5000, 5000, **near("podAffinity", "green", HOST, soft=True, **DEVOPS)),
    Workload(
        "GatedPodsWithPodAffinity", 1, (group(10000, **{**GATED, **BLUE}),), 20000, always(requests={}), node=huge
    ),
    Workload("InTreePVs", 5000, ((1000, claims("old", in_tree)),), 2000, claims("new", in_tree), prepare=storage_class),
    Workload(
        "MigratedInTreePVs",
        5000,
        ((5000, claims("old", in_tree)),),
        5000,
        claims("new", in_tree),
        prepare=volumes_bounded(5000),
    ),
    Workload("CSIPVs", 5000, ((5000, claims("old", csi)),), 5000, claims("new", csi), prepare=volumes_bounded(5000)),
    Workload(
        "ExtendedResource",
        5000,
        (),
        5000,
        always(requests={"example.com/device": "1"}),
        node=lambda index: node(index, **{"example.com/device": "1"}),
    ),
    Workload("HostPortConflict", 20000, (), 20000, always(port=8080)),
)


def chosen(text: str, pods: int) -> Sequence[Workload]:
    """Return the workload of this name, or all with it in theirs, to measure at most so many pods."""
    exact = [workload for workload in WORKLOADS if workload.name == text]
    found = exact or [workload for workload in WORKLOADS if text.lower() in workload.name.lower()]
    return [replace(workload, measured=min(workload.measured, pods)) for workload in found]
