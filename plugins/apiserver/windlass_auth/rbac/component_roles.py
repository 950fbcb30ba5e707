"""The roles and bindings of Kubernetes' own components and add-ons. Pure.

Windlass does not use them. Charts bind to them, and kube-controller-manager and kube-scheduler need them to run here.
"""

from collections.abc import Iterator, Mapping, Sequence

from windlass.apimachinery.names import MANAGER_USER
from windlass.apimachinery.types import Obj
from windlass_auth.rbac.builders import EVENTS, READ, SYSTEM, account, binding, role, rule, subject
from windlass_auth.rbac.controller_roles import CONTROLLER_ROLES

CLUSTER_ROLES: Mapping[str, Sequence[Obj]] = {
    "system:certificates.k8s.io:certificatesigningrequests:nodeclient": (
        rule("create", "certificates.k8s.io", "certificatesigningrequests/nodeclient"),
    ),
    "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient": (
        rule("create", "certificates.k8s.io", "certificatesigningrequests/selfnodeclient"),
    ),
    "system:certificates.k8s.io:kube-apiserver-client-approver": (
        rule("approve", "certificates.k8s.io", "signers", "kubernetes.io/kube-apiserver-client"),
    ),
    "system:certificates.k8s.io:kube-apiserver-client-kubelet-approver": (
        rule("approve", "certificates.k8s.io", "signers", "kubernetes.io/kube-apiserver-client-kubelet"),
    ),
    "system:certificates.k8s.io:kubelet-serving-approver": (
        rule("approve", "certificates.k8s.io", "signers", "kubernetes.io/kubelet-serving"),
    ),
    "system:certificates.k8s.io:legacy-unknown-approver": (
        rule("approve", "certificates.k8s.io", "signers", "kubernetes.io/legacy-unknown"),
    ),
    "system:heapster": (rule(READ, "", "events namespaces nodes pods"), rule(READ, "extensions", "deployments")),
    "system:kube-aggregator": (rule(READ, "", "endpoints services"),),
    MANAGER_USER: (
        EVENTS,
        rule("create", "coordination.k8s.io", "leases"),
        rule("get update", "coordination.k8s.io", "leases", "kube-controller-manager"),
        rule("create", "", "secrets serviceaccounts serviceaccounts/token"),
        rule("delete", "", "secrets"),
        rule("get", "", "configmaps namespaces secrets serviceaccounts"),
        rule("update", "", "secrets serviceaccounts"),
        rule("create", "authentication.k8s.io", "tokenreviews"),
        rule("create", "authorization.k8s.io", "subjectaccessreviews"),
        rule("list watch", "*", "*"),
    ),
    "system:kube-dns": (rule("list watch", "", "endpoints services"),),
    "system:kube-scheduler": (
        EVENTS,
        rule("create", "coordination.k8s.io", "leases"),
        rule("get list update watch", "coordination.k8s.io", "leases", "kube-scheduler"),
        rule("create delete deletecollection get list patch update watch", "coordination.k8s.io", "leasecandidates"),
        rule(READ, "", "nodes replicationcontrollers services persistentvolumeclaims persistentvolumes namespaces"),
        rule("delete get list watch", "", "pods"),
        rule("create", "", "bindings pods/binding"),
        rule("patch update", "", "pods/status"),
        rule(READ, "apps,extensions", "replicasets"),
        rule(READ, "apps", "statefulsets"),
        rule(READ, "policy", "poddisruptionbudgets"),
        rule("create", "authentication.k8s.io", "tokenreviews"),
        rule("create", "authorization.k8s.io", "subjectaccessreviews"),
        rule(READ, "storage.k8s.io", "csinodes volumeattachments csidrivers csistoragecapacities"),
        rule(READ, "resource.k8s.io", "deviceclasses resourceslices"),
        rule("get list patch update watch", "resource.k8s.io", "resourceclaims resourceclaims/status"),
        rule("create delete", "resource.k8s.io", "resourceclaims"),
        rule("patch update", "resource.k8s.io", "resourceclaims/binding"),
        rule("update", "", "pods/finalizers"),
    ),
    "system:kubelet-api-admin": (
        rule(READ, "", "nodes"),
        rule("proxy", "", "nodes"),
        rule("*", "", "nodes/configz nodes/healthz nodes/log nodes/metrics nodes/pods nodes/proxy nodes/stats"),
    ),
    "system:node": (
        rule("create", "authentication.k8s.io", "tokenreviews"),
        rule("create", "authorization.k8s.io", "localsubjectaccessreviews subjectaccessreviews"),
        rule(READ, "", "services pods configmaps secrets"),
        rule("create get list watch", "", "nodes"),
        rule("patch update", "", "nodes/status nodes pods/status"),
        EVENTS,
        rule("create delete", "", "pods"),
        rule("create", "", "pods/eviction serviceaccounts/token"),
        rule("get", "", "persistentvolumeclaims persistentvolumes endpoints serviceaccounts"),
        rule("create get list watch", "certificates.k8s.io", "certificatesigningrequests"),
        rule("create delete get patch update", "coordination.k8s.io", "leases"),
        rule("get", "storage.k8s.io", "volumeattachments"),
        rule("get patch update", "", "persistentvolumeclaims/status"),
        rule(READ, "storage.k8s.io", "csidrivers"),
        rule("create delete get patch update", "storage.k8s.io", "csinodes"),
        rule(READ, "node.k8s.io", "runtimeclasses"),
        rule("get", "resource.k8s.io", "resourceclaims"),
        rule("deletecollection", "resource.k8s.io", "resourceslices"),
    ),
    "system:node-bootstrapper": (rule("create get list watch", "certificates.k8s.io", "certificatesigningrequests"),),
    "system:node-problem-detector": (rule("get", "", "nodes"), rule("patch", "", "nodes/status"), EVENTS),
    "system:node-proxier": (
        rule("list watch", "", "endpoints services"),
        rule(READ, "", "nodes"),
        EVENTS,
        rule("list watch", "discovery.k8s.io", "endpointslices"),
        rule("list watch", "networking.k8s.io", "servicecidrs"),
    ),
    "system:volume-scheduler": (
        rule("get list patch update watch", "", "persistentvolumes persistentvolumeclaims"),
        rule(READ, "storage.k8s.io", "storageclasses"),
    ),
}
ROLES: Mapping[tuple[str, str], Sequence[Obj]] = {
    ("kube-public", "system:controller:bootstrap-signer"): (
        rule(READ, "", "configmaps"),
        rule("update", "", "configmaps", "cluster-info"),
        EVENTS,
    ),
    (SYSTEM, "system::leader-locking-kube-controller-manager"): (
        rule("create get list update watch", "coordination.k8s.io", "leases leasecandidates"),
    ),
    (SYSTEM, "system::leader-locking-kube-scheduler"): (
        rule("create get list update watch", "coordination.k8s.io", "leases leasecandidates"),
    ),
    (SYSTEM, "system:controller:bootstrap-signer"): (rule(READ, "", "secrets"),),
    (SYSTEM, "system:controller:cloud-provider"): (rule("create get list watch", "", "configmaps"),),
    (SYSTEM, "system:controller:token-cleaner"): (rule("delete get list watch", "", "secrets"), EVENTS),
}
MANAGER = subject("User", MANAGER_USER)
SCHEDULER = subject("User", "system:kube-scheduler")
SUBJECTS: Mapping[str, Sequence[Obj]] = {
    MANAGER_USER: (MANAGER,),
    "system:kube-dns": (account("kube-dns"),),
    "system:kube-scheduler": (SCHEDULER,),
    "system:node": (),
    "system:node-proxier": (subject("User", "system:kube-proxy"),),
    "system:volume-scheduler": (SCHEDULER,),
    "system::leader-locking-kube-controller-manager": (
        MANAGER,
        account("kube-controller-manager"),
        account("leader-election-controller"),
    ),
    "system::leader-locking-kube-scheduler": (SCHEDULER, account("kube-scheduler")),
    "system:controller:bootstrap-signer": (account("bootstrap-signer"),),
    "system:controller:cloud-provider": (account("cloud-provider"),),
    "system:controller:token-cleaner": (account("token-cleaner"),),
}
"""The subjects that are bound to each role."""


def component_policy() -> Iterator[Obj]:
    """Yield the roles and their bindings."""
    for name, rules in CLUSTER_ROLES.items():
        yield role(name, rules)
        if name in SUBJECTS:
            yield binding(name, SUBJECTS[name])
    for name, rules in CONTROLLER_ROLES.items():
        yield role(f"system:controller:{name}", rules)
        yield binding(f"system:controller:{name}", [account(name)])
    for (namespace, name), rules in ROLES.items():
        yield role(name, rules, namespace)
        yield binding(name, SUBJECTS[name], namespace)
    reader = "extension-apiserver-authentication-reader"
    yield binding(f"system::{reader}", [MANAGER, SCHEDULER], SYSTEM, role_name=reader)
