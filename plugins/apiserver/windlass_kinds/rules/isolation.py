"""The NetworkPolicy that isolates a user's namespace. Pure.

Policies add up, so one that admits a namespace's own pods would undo every stricter policy there, such as those of a
Compose project's networks. The isolation is therefore a *default policy*: it applies only to the pods whose incoming
traffic no other policy restricts. Another implementation reads it as an ordinary policy, which still keeps other users
out.
"""

from collections.abc import Iterable, Sequence

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.selectors import from_label_selector
from windlass.apimachinery.types import Obj, ObjView

ISOLATION_POLICY = "windlass-isolation"
ISOLATED_FROM = "windlass.dev/isolated-from"
"""The policy's label: `all` for the pods of all other namespaces, or `users` for those of users' namespaces."""
HAS_USERS = "windlass.dev/has-users"
"""A Namespace's label: it was given to a user. It is isolated once, when it gets the label."""
CREATED_FOR = "windlass.dev/created-for-user"
"""The label of an object that `users add` created: the user's name."""
OWN_PODS_ONLY = {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": [{"from": [{"podSelector": {}}]}]}
"""The rules that `users add --isolate` of 0.6.0 wrote. They also shut out the other nodes."""


def isolation_policy(isolated_from: str, other_peers: Sequence[Obj] = ()) -> Obj:
    """Return the policy. A controller supplies `other_peers`: the nodes, the clients outside, and the add-ons."""
    peers: list[Obj] = [{"podSelector": {}}]
    if isolated_from == "users":
        peers.append({"namespaceSelector": {"matchExpressions": [{"key": HAS_USERS, "operator": "DoesNotExist"}]}})
    return {
        "metadata": {"name": ISOLATION_POLICY, "labels": {ISOLATED_FROM: isolated_from}},
        "spec": {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": [{"from": [*peers, *other_peers]}]},
    }


def isolation_of(policy: ObjView) -> str:
    """Return from whom a policy isolates its namespace, or '' if it is not Windlass's own."""
    if policy["metadata"]["name"] != ISOLATION_POLICY:
        return ""
    labels = labels_of(policy)
    if ISOLATED_FROM in labels:
        return "users" if labels[ISOLATED_FROM] == "users" else "all"
    return "all" if CREATED_FOR in labels and policy["spec"] == OWN_PODS_ONLY else ""


def is_default_policy(policy: ObjView) -> bool:
    """Return whether a policy yields to the others of its namespace."""
    return policy["metadata"]["name"] == ISOLATION_POLICY and ISOLATED_FROM in labels_of(policy)


def has_own_policy(pod: ObjView, policies: Iterable[ObjView]) -> bool:
    """Return whether one of its namespace's `policies`, other than the default, restricts a pod's incoming traffic."""
    return any(
        not is_default_policy(policy)
        and "Ingress" in (policy["spec"].get("policyTypes") or ())
        and from_label_selector(policy["spec"].get("podSelector") or {}).matches(labels_of(pod))
        for policy in policies
    )


def is_writers_binding(binding: ObjView) -> bool:
    """Return whether `users add` created a RoleBinding, for a user who may do more than read."""
    return CREATED_FOR in labels_of(binding) and binding["roleRef"]["name"] != "view"


def account_namespaces(bindings: Iterable[ObjView]) -> set[str]:
    """Return the namespaces of the ServiceAccounts that bindings name."""
    subjects = (subject for binding in bindings for subject in binding.get("subjects") or ())
    return {subject["namespace"] for subject in subjects if subject["kind"] == "ServiceAccount"}
