"""Builds the default RBAC objects from compact tables. Pure."""

from collections.abc import Sequence

from windlass.apimachinery.types import Obj
from windlass_auth.rbac.v1 import GROUP

AUTOUPDATE = "rbac.authorization.kubernetes.io/autoupdate"
BOOTSTRAPPING = "kubernetes.io/bootstrapping"
SYSTEM = "kube-system"
READ = "get list watch"


def rule(verbs: str, groups: str, resources: str, names: str = "") -> Obj:
    """Return a rule. Groups are separated by commas, because the core group is ''. The rest is separated by spaces."""
    named = {"resourceNames": names.split()} if names else {}
    return {"apiGroups": groups.split(","), "resources": resources.split(), "verbs": verbs.split(), **named}


EVENTS = rule("create patch update", ",events.k8s.io", "events")


def subject(kind: str, name: str) -> Obj:
    """Return a User or a Group."""
    return {"kind": kind, "apiGroup": GROUP, "name": name}


def account(name: str) -> Obj:
    """Return a ServiceAccount of kube-system as a subject."""
    return {"kind": "ServiceAccount", "name": name, "namespace": SYSTEM}


def role(name: str, rules: Sequence[Obj], namespace: str = "") -> Obj:
    """Return a ClusterRole, or with a namespace a Role."""
    return {**_object("Role", name, namespace), "rules": list(rules)}


def binding(name: str, subjects: Sequence[Obj], namespace: str = "", role_name: str = "") -> Obj:
    """Return a ClusterRoleBinding, or with a namespace a RoleBinding. By default the role has the same name."""
    reference = {"apiGroup": GROUP, "kind": "Role" if namespace else "ClusterRole", "name": role_name or name}
    bound = {"subjects": list(subjects)} if subjects else {}
    return {**_object("RoleBinding", name, namespace), "roleRef": reference, **bound}


def store_key(obj: Obj) -> str:
    """Return the key of a role or binding in the store."""
    metadata = obj["metadata"]
    return f"{GROUP}/{obj['kind'].lower()}s/{metadata.get('namespace', '_')}/{metadata['name']}"


def _object(kind: str, name: str, namespace: str) -> Obj:
    metadata = {"name": name, "annotations": {AUTOUPDATE: "true"}, "labels": {BOOTSTRAPPING: "rbac-defaults"}}
    if namespace:
        return {"apiVersion": f"{GROUP}/v1", "kind": kind, "metadata": {**metadata, "namespace": namespace}}
    return {"apiVersion": f"{GROUP}/v1", "kind": f"Cluster{kind}", "metadata": metadata}
