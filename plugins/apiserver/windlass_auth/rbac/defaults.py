"""The roles and bindings that every cluster starts with, under Kubernetes' names. Pure.

Those that Kubernetes does not have are named `windlass:...`, so that they never collide with an add-on's.

They are ordinary objects. Each start of an API server restores their missing rules and subjects, unless the annotation
`rbac.authorization.kubernetes.io/autoupdate` is "false". Added rules and subjects are kept.
"""

from collections.abc import Iterator, Mapping, Sequence

from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apimachinery.names import ACCOUNTS_GROUP
from windlass.apimachinery.types import Obj
from windlass.plugin.interfaces.authn import ADMIN_GROUP, AUTHENTICATED_GROUP
from windlass_auth.ingress import INGRESS_NODE_ROLE, INGRESS_USER
from windlass_auth.rbac.builders import (
    AUTOUPDATE,
    BOOTSTRAPPING,
    EVENTS,
    READ,
    SYSTEM,
    binding,
    role,
    rule,
    store_key,
    subject,
)
from windlass_auth.rbac.rules import RuleSet, missing
from windlass_auth.rbac.v1 import GROUP
from windlass_kinds.rules.role_aggregation import aggregated_rules

AGGREGATE = "rbac.authorization.k8s.io/aggregate-to-"
METRICS_READER = "windlass:aggregated-metrics-reader"
WRITE = "create delete deletecollection patch update"
IMAGES = "images.windlass.dev"
BACKUPS = "backup.windlass.dev"
HEALTH = ("/healthz", "/livez", "/readyz")
ISSUER = ("/.well-known/openid-configuration", "/openid/v1/jwks")
VERSION = ("/version", "/version/")


def _paths(*paths: str) -> Obj:
    return {"nonResourceURLs": list(paths), "verbs": ["get"]}


VIEW = (
    rule(
        READ,
        "",
        "bindings configmaps endpoints events limitranges namespaces namespaces/status persistentvolumeclaims "
        "persistentvolumeclaims/status pods pods/log pods/status replicationcontrollers replicationcontrollers/scale "
        "replicationcontrollers/status resourcequotas resourcequotas/status serviceaccounts services services/status",
    ),
    rule(
        READ,
        "apps",
        "controllerrevisions daemonsets daemonsets/status deployments deployments/scale deployments/status "
        "replicasets replicasets/scale replicasets/status statefulsets statefulsets/scale statefulsets/status",
    ),
    rule(READ, "autoscaling", "horizontalpodautoscalers horizontalpodautoscalers/status"),
    rule(READ, "batch", "cronjobs cronjobs/status jobs jobs/status"),
    rule(READ, "discovery.k8s.io", "endpointslices"),
    rule(READ, "events.k8s.io", "events"),
    rule(
        READ,
        "extensions",
        "daemonsets daemonsets/status deployments deployments/scale deployments/status ingresses ingresses/status "
        "networkpolicies replicasets replicasets/scale replicasets/status replicationcontrollers/scale",
    ),
    rule(READ, "networking.k8s.io", "ingresses ingresses/status networkpolicies"),
    rule(READ, "policy", "poddisruptionbudgets poddisruptionbudgets/status"),
    rule(READ, "resource.k8s.io", "resourceclaims resourceclaims/status resourceclaimtemplates"),
)
EDIT = (
    rule(READ, "", "pods/attach pods/exec pods/portforward pods/proxy secrets services/proxy"),
    rule("impersonate", "", "serviceaccounts"),
    rule("create", "", "pods/eviction serviceaccounts/token"),
    rule(
        WRITE,
        "",
        "configmaps events persistentvolumeclaims pods pods/attach pods/exec pods/portforward pods/proxy "
        "replicationcontrollers replicationcontrollers/scale secrets serviceaccounts services services/proxy",
    ),
    rule(
        WRITE,
        "apps",
        "daemonsets deployments deployments/rollback deployments/scale replicasets replicasets/scale "
        "statefulsets statefulsets/scale",
    ),
    rule(WRITE, "autoscaling", "horizontalpodautoscalers"),
    rule(WRITE, "batch", "cronjobs jobs"),
    rule(f"{READ} {WRITE}", "coordination.k8s.io", "leases"),
    rule(WRITE, "events.k8s.io", "events"),
    rule(
        WRITE,
        "extensions",
        "daemonsets deployments deployments/rollback deployments/scale ingresses networkpolicies "
        "replicasets replicasets/scale replicationcontrollers/scale",
    ),
    rule(WRITE, "networking.k8s.io", "ingresses networkpolicies"),
    rule(WRITE, "policy", "poddisruptionbudgets"),
    rule(WRITE, "resource.k8s.io", "resourceclaims resourceclaimtemplates"),
)
ADMIN = (
    rule("create", "authorization.k8s.io", "localsubjectaccessreviews"),
    rule(f"{READ} {WRITE}", GROUP, "rolebindings roles"),
)
EDIT_IMAGES = (
    rule("create get", IMAGES, "pushedimages/content"),
    rule("delete deletecollection", IMAGES, "pushedimages"),
)
EDIT_RELEASES = (rule("create", "windlass.dev", "releases/rollback"), rule("delete", "windlass.dev", "releases"))
ROLES: Mapping[str, Sequence[Obj]] = {
    "cluster-admin": (
        {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]},
        {"nonResourceURLs": ["*"], "verbs": ["*"]},
    ),
    "system:auth-delegator": (
        rule("create", "authentication.k8s.io", "tokenreviews"),
        rule("create", "authorization.k8s.io", "subjectaccessreviews"),
    ),
    "system:basic-user": (
        rule("create", "authentication.k8s.io", "selfsubjectreviews"),
        rule("create", "authorization.k8s.io", "selfsubjectaccessreviews selfsubjectrulesreviews"),
    ),
    "system:discovery": (_paths("/api", "/api/*", "/apis", "/apis/*", "/openapi", "/openapi/*", *HEALTH, *VERSION),),
    "system:monitoring": (
        _paths("/metrics", "/metrics/slis", "/flagz", "/statusz", *HEALTH, *(f"{path}/*" for path in HEALTH)),
        rule("get", "", "nodes/metrics"),
    ),
    "system:persistent-volume-provisioner": (
        rule(f"create delete {READ}", "", "persistentvolumes"),
        rule(f"{READ} update", "", "persistentvolumeclaims"),
        rule(READ, "storage.k8s.io", "storageclasses"),
        rule("watch", "", "events"),
        EVENTS,
    ),
    "system:public-info-viewer": (_paths(*HEALTH, *VERSION),),
    "system:service-account-issuer-discovery": (_paths(*ISSUER, *(f"{path}/" for path in ISSUER)),),
    # Grants access to the endpoint only: each object in a manifest is authorized separately.
    "windlass:manifests": (rule("create deletecollection", "windlass.dev", "manifests"),),
    INGRESS_USER: (
        rule(READ, "", "namespaces nodes secrets services"),
        rule(READ, "discovery.k8s.io", "endpointslices"),
        rule(READ, "networking.k8s.io", "ingressclasses ingresses"),
        rule("create", "networking.k8s.io", "ingressclasses"),
        rule("patch", "networking.k8s.io", "ingresses/status"),
        EVENTS,
    ),
    INGRESS_NODE_ROLE: (rule("impersonate", "", "users", INGRESS_USER),),
}
PARTS: Mapping[str, tuple[Sequence[Obj], Sequence[str]]] = {
    "system:aggregate-to-admin": (ADMIN, ("admin",)),
    "system:aggregate-to-edit": (EDIT, ("edit",)),
    "system:aggregate-to-view": (VIEW, ("view",)),
    "windlass:aggregate-to-view": ((rule("get", "", "pods/sockets"),), ("view",)),
    "windlass:images:view": ((rule(READ, IMAGES, "pushedimages"),), ("view",)),
    "windlass:images:edit": (EDIT_IMAGES, ("edit",)),
    "windlass:backups:view": ((rule(READ, BACKUPS, "volumebackups volumemoves volumerestores"),), ("view",)),
    "windlass:backups:edit": ((rule(WRITE, BACKUPS, "volumebackups"),), ("edit",)),
    "windlass:releases:view": ((rule(READ, "windlass.dev", "releases"),), ("view",)),
    "windlass:releases:edit": (EDIT_RELEASES, ("edit",)),
    METRICS_READER: ((rule(READ, "metrics.k8s.io", "nodes pods"),), ("view", "edit", "admin")),
}
"""The roles that are aggregated into others: their rules, and the roles that aggregate them."""
AGGREGATED_ROLES = {"view": ("edit",), "edit": ("admin",), "admin": ()}
"""The aggregated roles, and the roles that aggregate them in turn."""
SUBJECTS = {
    "cluster-admin": (ADMIN_GROUP,),
    "system:basic-user": (AUTHENTICATED_GROUP,),
    "system:discovery": (AUTHENTICATED_GROUP,),
    "system:monitoring": ("system:monitoring",),
    "system:public-info-viewer": (AUTHENTICATED_GROUP, "system:unauthenticated"),
    "system:service-account-issuer-discovery": (ACCOUNTS_GROUP,),
    "windlass:manifests": (AUTHENTICATED_GROUP,),
}
"""Groups that are bound to the role of that name."""


def default_policy() -> Iterator[tuple[str, Obj]]:
    """Yield each object under its key in the store."""
    roles = [_role(name, rules) for name, rules in ROLES.items()]
    roles += [_role(name, rules, part_of) for name, (rules, part_of) in PARTS.items()]
    for name, part_of in AGGREGATED_ROLES.items():
        selector = {"matchLabels": {f"{AGGREGATE}{name}": "true"}}
        aggregate = _role(name, (), part_of) | {"aggregationRule": {"clusterRoleSelectors": [selector]}}
        roles.append(aggregate | {"rules": aggregated_rules(aggregate, roles)})
    read_settings = rule(READ, "", "configmaps", "extension-apiserver-authentication")
    roles.append(role("extension-apiserver-authentication-reader", [read_settings], SYSTEM))
    bindings = [binding(name, [subject("Group", group) for group in groups]) for name, groups in SUBJECTS.items()]
    leases = rule(f"create delete patch {READ}", "coordination.k8s.io", "leases")
    roles.append(role(INGRESS_USER, [leases], "kube-public"))
    bindings += [binding(INGRESS_USER, [subject("User", INGRESS_USER)], namespace) for namespace in ("", "kube-public")]
    for obj in (*roles, *bindings):
        yield store_key(obj), obj


def former_metrics_reader() -> Obj:
    """Return the retired default role whose name belongs to metrics add-ons."""
    return _role("system:aggregated-metrics-reader", *PARTS[METRICS_READER])


def _role(name: str, rules: Sequence[Obj], part_of: Sequence[str] = ()) -> Obj:
    built = role(name, rules)
    built["metadata"]["labels"] |= {f"{AGGREGATE}{aggregate}": "true" for aggregate in part_of}
    return built


def repaired(found: Obj, default: Obj) -> Obj | None:
    """Return an object with the missing parts of its default restored, or None if it needs no change."""
    metadata = found["metadata"]
    if annotations_of(found).get(AUTOUPDATE) == "false":
        return None
    if found.get("roleRef") != default.get("roleRef") and BOOTSTRAPPING not in labels_of(found):
        return None  # a user's binding that only shares the name: its subjects must not get another role
    wanted = default["metadata"]
    kept = {part: {**wanted[part], **(metadata.get(part) or {})} for part in ("annotations", "labels")}
    new = {**found, "metadata": {**metadata, **kept}}
    if "aggregationRule" in default:
        new.setdefault("aggregationRule", default["aggregationRule"])  # the aggregation controller writes its rules
    elif "rules" in default:
        new["rules"] = [*(found.get("rules") or ()), *missing(RuleSet(found.get("rules") or ()), default["rules"])]
    else:
        present = {_identity(bound) for bound in found.get("subjects") or ()}
        if lost := [bound for bound in default.get("subjects", ()) if _identity(bound) not in present]:
            new["subjects"] = [*(found.get("subjects") or ()), *lost]
        new["roleRef"] = default["roleRef"]
    return None if new == found else new


def _identity(bound: Obj) -> tuple[str, str, str]:
    return bound["kind"], bound.get("namespace") or "", bound["name"]
