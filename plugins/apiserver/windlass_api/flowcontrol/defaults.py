"""The FlowSchemas and priority levels of every cluster. Names and values are Kubernetes'."""

from windlass.apimachinery.names import ACCOUNTS_GROUP, MANAGER_USER
from windlass.apimachinery.types import Obj
from windlass.plugin.interfaces.authn import ADMIN_GROUP, AUTHENTICATED_GROUP, NODE_GROUP

API_VERSION = "flowcontrol.apiserver.k8s.io/v1"
AUTO_UPDATE = "apf.kubernetes.io/autoupdate-spec"
"""While this annotation of a default object is `true`, changes to its spec are reverted."""
EXEMPT = "exempt"
CATCH_ALL = "catch-all"
MANDATORY = (EXEMPT, CATCH_ALL)
"""The schemas and levels whose specs are fixed, so that administrators are always served and every
request has a level.
"""


def _object(kind: str, name: str, spec: Obj) -> Obj:
    metadata = {"name": name, "generation": 1, "annotations": {AUTO_UPDATE: "true"}}
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec, "status": {}}


def _level(name: str, shares: int, lendable: int, queues: int = 0, hand_size: int = 6) -> Obj:
    queuing = {"queues": queues, "handSize": hand_size, "queueLengthLimit": 50}
    response = {"type": "Queue", "queuing": queuing} if queues else {"type": "Reject"}
    limited = {"nominalConcurrencyShares": shares, "lendablePercent": lendable, "limitResponse": response}
    return _object("PriorityLevelConfiguration", name, {"type": "Limited", "limited": limited})


def _schema(name: str, precedence: int, level: str, by: str, rule: Obj) -> Obj:
    spec = {"priorityLevelConfiguration": {"name": level}, "matchingPrecedence": precedence, "rules": [rule]}
    return _object("FlowSchema", name, spec | ({"distinguisherMethod": {"type": by}} if by else {}))


def _groups(*names: str) -> list[Obj]:
    return [{"kind": "Group", "group": {"name": name}} for name in names]


def _users(*names: str) -> list[Obj]:
    return [{"kind": "User", "user": {"name": name}} for name in names]


def _system_accounts(*names: str) -> list[Obj]:
    return [{"kind": "ServiceAccount", "serviceAccount": {"namespace": "kube-system", "name": name}} for name in names]


def _resources(verbs: str, group: str, resources: str, *, cluster_scope: bool = False) -> Obj:
    rule = {"verbs": verbs.split(), "apiGroups": [group], "resources": resources.split(), "namespaces": ["*"]}
    return rule | ({"clusterScope": True} if cluster_scope else {})


def _only(subjects: list[Obj], *rules: Obj) -> Obj:
    return {"subjects": subjects, "resourceRules": list(rules)}


def _everything(subjects: list[Obj]) -> Obj:
    paths = {"nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}]}
    return _only(subjects, _resources("*", "*", "*", cluster_scope=True)) | paths


_MANAGER = _users(MANAGER_USER)
_SCHEDULER = _users("system:kube-scheduler")
_EVERYBODY = _groups("system:unauthenticated", AUTHENTICATED_GROUP)
_NODES = _groups(NODE_GROUP)
_SYSTEM_ACCOUNTS = _system_accounts("*")
_LEASES = _resources("get create update", "coordination.k8s.io", "leases")
_PROBES = {
    "subjects": _EVERYBODY,
    "nonResourceRules": [{"verbs": ["get"], "nonResourceURLs": ["/healthz", "/readyz", "/livez"]}],
}
_SYSTEM_ELECTION = _only(_MANAGER + _SCHEDULER + _SYSTEM_ACCOUNTS, _LEASES)
_HEARTBEATS = _only(
    _NODES,
    _resources("*", "", "nodes nodes/status", cluster_scope=True),
    _resources("*", "coordination.k8s.io", "leases"),
)

LEVELS = (
    _object(
        "PriorityLevelConfiguration",
        EXEMPT,
        {"type": "Exempt", "exempt": {"nominalConcurrencyShares": 0, "lendablePercent": 0}},
    ),
    _level("leader-election", shares=10, lendable=0, queues=16, hand_size=4),
    _level("node-high", shares=40, lendable=25, queues=64),
    _level("system", shares=30, lendable=33, queues=64),
    _level("workload-high", shares=40, lendable=50, queues=128),
    _level("workload-low", shares=100, lendable=90, queues=128),
    _level("global-default", shares=20, lendable=50, queues=128),
    _level(CATCH_ALL, shares=5, lendable=0),
)
SCHEMAS = (
    _schema(EXEMPT, 1, EXEMPT, "", _everything(_groups(ADMIN_GROUP))),
    _schema("probes", 2, EXEMPT, "", _PROBES),
    _schema("system-leader-election", 100, "leader-election", "ByUser", _SYSTEM_ELECTION),
    _schema("system-node-high", 400, "node-high", "ByUser", _HEARTBEATS),
    _schema("system-nodes", 500, "system", "ByUser", _everything(_NODES)),
    _schema("kube-controller-manager", 800, "workload-high", "ByNamespace", _everything(_MANAGER)),
    _schema("kube-scheduler", 800, "workload-high", "ByNamespace", _everything(_SCHEDULER)),
    _schema("kube-system-service-accounts", 900, "workload-high", "ByNamespace", _everything(_SYSTEM_ACCOUNTS)),
    _schema("service-accounts", 9000, "workload-low", "ByUser", _everything(_groups(ACCOUNTS_GROUP))),
    _schema("global-default", 9900, "global-default", "ByUser", _everything(_EVERYBODY)),
    _schema(CATCH_ALL, 10_000, CATCH_ALL, "ByUser", _everything(_EVERYBODY)),
)
