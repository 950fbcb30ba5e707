"""Keeps a restore from granting permissions. Pure.

A role or a binding goes back only if that grants nothing beyond its present version. So a mistaken grant is undone, and
a revocation is not. A deleted namespace comes back with its Roles and the bindings of its own ServiceAccounts, whose
earlier tokens stay revoked.
"""

from copy import deepcopy
from functools import partial

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import ObjView
from windlass.apis.resources import CLUSTERROLEBINDINGS, CLUSTERROLES, NAMESPACES, ROLEBINDINGS, ROLES, SERVICEACCOUNTS
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_auth.rbac.builders import BOOTSTRAPPING
from windlass_auth.rbac.rules import RuleSet, TooManyCombinationsError, missing

BINDINGS = (ROLEBINDINGS, CLUSTERROLEBINDINGS)


def keep(restore: Restore) -> None:
    """Leave the roles and the bindings as they are now that would grant more."""
    present = restore.present
    if present is not None:
        for resource in (ROLES, CLUSTERROLES, *BINDINGS):
            names = restore.keep_revoked(resource, partial(_grants_more, present, resource))
            restore.note(f"keep {resource.plural} revoked or reduced (see --allow-revoked-access)", names)
            _warn_of_newer_grants(restore, resource, set(names))
        _keep_bound_roles(restore, present)
        _warn_of_unbound_accounts(restore, present)
    _list_access(restore)


def _grants_more(present: StoredObjects, resource: Resource, former: ObjView) -> bool:
    current = present.counterpart(resource, former)
    if current is None:
        return not _serves_deleted_namespace(present, former)
    if resource in BINDINGS:
        return former["roleRef"] != current["roleRef"] or not _subjects(former) <= _subjects(current)
    # A label can aggregate a ClusterRole into another.
    if resource == CLUSTERROLES and not labels_of(former).items() <= labels_of(current).items():
        return True
    if former.get("aggregationRule") != current.get("aggregationRule"):
        return True
    if former.get("rules") == current.get("rules"):
        return False
    try:
        return any(missing(RuleSet(current.get("rules") or ()), former.get("rules") or ()))
    except TooManyCombinationsError:
        return True


def _serves_deleted_namespace(present: StoredObjects, obj: ObjView) -> bool:
    name = obj["metadata"].get("namespace", "")
    namespace = present.get(NAMESPACES, name)
    if not name or (namespace and not is_being_deleted(namespace)):
        return False
    return all(subject.startswith(f"serviceaccount {name}/") for subject in _subjects(obj))


def _subjects(binding: ObjView) -> set[str]:
    found = set()
    for subject in binding.get("subjects") or ():
        name = subject["name"]
        if subject["kind"] == "ServiceAccount":
            name = f"{subject.get('namespace') or binding['metadata'].get('namespace')}/{name}"
        found.add(f"{subject['kind'].lower()} {name}")
    return found


def _keep_bound_roles(restore: Restore, present: StoredObjects) -> None:
    """Keep the newer roles to which a binding was reduced."""
    for resource in BINDINGS:
        for binding in restore.objects.of(resource):
            if binding == restore.backup.counterpart(resource, binding):
                continue
            roles = ROLES if binding["roleRef"]["kind"] == "Role" else CLUSTERROLES
            namespace = binding["metadata"]["namespace"] if roles.namespaced else ""
            role = present.get(roles, binding["roleRef"]["name"], namespace)
            if role and restore.objects.counterpart(roles, role) is None:
                restore.objects.put(roles, deepcopy(role))


def _warn_of_newer_grants(restore: Restore, resource: Resource, kept: set[str]) -> None:
    """Name the objects that were both reduced and extended since the backup."""
    for obj in restore.objects.of(resource):
        name = restore.name_of(obj)
        if name in kept and _grants_more(restore.backup, resource, obj):
            restore.warnings.append(
                f"{resource.plural.removesuffix('s')} {name} also keeps what was granted after the backup; review it"
            )


def _warn_of_unbound_accounts(restore: Restore, present: StoredObjects) -> None:
    """Name the workloads' accounts that come back without their permissions, as after `helm uninstall`."""
    deleted = (obj for obj in restore.objects.of(SERVICEACCOUNTS) if not present.counterpart(SERVICEACCOUNTS, obj))
    accounts = {f"serviceaccount {restore.name_of(account)}" for account in deleted}
    for resource in BINDINGS:
        for binding in restore.backup.of(resource):
            if restore.objects.counterpart(resource, binding):
                continue
            for account in sorted(accounts & _subjects(binding)):
                restore.warnings.append(
                    f"{account} comes back without the role {binding['roleRef']['name']}; "
                    "if its pods need that, apply their manifests or upgrade their chart again"
                )


def _list_access(restore: Restore) -> None:
    present = restore.present
    for resource in (*BINDINGS, ROLES, CLUSTERROLES) if present else BINDINGS:
        for obj in restore.revived(resource):
            if present and not _grants_more(present, resource, obj):
                continue
            if resource not in BINDINGS:
                restore.access.append(f"the holders of the role {restore.name_of(obj)}, with its earlier rules")
                continue
            scope = f"namespace {obj['metadata']['namespace']}" if resource.namespaced else "the whole cluster"
            subjects = (subject for subject in _subjects(obj) if not _is_built_in(obj, subject))
            restore.access += [f"{subject}, as {obj['roleRef']['name']} in {scope}" for subject in subjects]


def _is_built_in(binding: ObjView, subject: str) -> bool:
    name = subject.partition(" ")[2]
    return BOOTSTRAPPING in labels_of(binding) and name.startswith(("system:", "windlass:", "kube-system/"))
