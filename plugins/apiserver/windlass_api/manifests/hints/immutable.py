"""Hints for a change that cannot be made in place. Deletion is advised only where it loses no data. Pure."""

import re
import shlex
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

from windlass.apimachinery.quantity import QuantityError, compare
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, ForbiddenError, InvalidError
from windlass_api.manifests.applyset import Identity
from windlass_api.manifests.surprises import keys_of
from windlass_kinds.objects.volumes import storage_class_of

_IMMUTABLE = re.compile(
    r"is immutable|may not change|may not be changed|cannot change|updates to .* are forbidden|can not be less than"
)
_NOT_RESIZABLE = "can be resized"
AGAIN = "and repeat this command"
RENAME = "give the object another name, or put the earlier value back"
_REPLACEABLE = {
    "Deployment.apps": "its pods are down in between, and its claims stay",
    "DaemonSet.apps": "its pods are down in between, and its claims stay",
    "ReplicaSet.apps": "its pods are down in between, and its claims stay",
    "Pod": "its claims stay, but the files in its containers and `emptyDir` volumes do not",
    "Service": "it is unreachable in between, and gets new addresses and node ports unless the file names them",
    "RoleBinding.rbac.authorization.k8s.io": "if it grants your own access, give it another name instead",
    "ClusterRoleBinding.rbac.authorization.k8s.io": "if it grants your own access, give it another name instead",
    "PriorityClass.scheduling.k8s.io": "running pods keep their priority",
    "RuntimeClass.node.k8s.io": "running pods keep their runtime",
    "IngressClass.networking.k8s.io": "its Ingresses stay",
    "CSIDriver.storage.k8s.io": "its volumes stay",
    "ResourceClaimTemplate.resource.k8s.io": "running pods keep their devices",
    "ResourceQuota": "the namespace is without it in between",
    "EndpointSlice.discovery.k8s.io": "its addresses get no traffic in between",
}
"""The kinds that hold no data, each with the effect of deleting an object and creating it again."""


def is_immutable_change(error: ApiError) -> bool:
    """Return whether an error is about a field that cannot change."""
    if isinstance(error, ForbiddenError):
        return _NOT_RESIZABLE in error.message
    return isinstance(error, InvalidError) and any(_IMMUTABLE.search(cause.message) for cause in error.details.causes)


def immutable_hints(identity: Identity, declared: Obj, stored: Obj) -> list[str]:
    """Return how to make the change. `stored` is {} if the caller may not read it."""
    effect = _REPLACEABLE.get(identity.group_kind)
    if effect:
        return [f"this cannot change in place; run `{_delete(identity)}`, {AGAIN}; {effect}"]
    hints = _BY_KIND.get(identity.group_kind)
    found = list(hints(identity, declared, stored)) if hints and stored else []
    return found or [f"this cannot change in place; {RENAME}"]


def _job(identity: Identity, _declared: Obj, _stored: Obj) -> Iterator[str]:
    yield f"a Job is replaced only once it has finished; wait for that or stop it with `{_delete(identity)}`, {AGAIN}"


def _settings(identity: Identity, declared: Obj, stored: Obj) -> Iterator[str]:
    rename = "this cannot change in place; give it another name, also in the pods that use it"
    if keys_of(stored) <= keys_of(declared):
        yield f"{rename}, or run `{_delete(identity)}`, {AGAIN}"
    else:
        yield f"{rename}, or run `{_delete(identity)}`, {AGAIN}; that deletes the keys that the file does not have"


def _stateful_set(identity: Identity, declared: Obj, stored: Obj) -> Iterator[str]:
    yield f"this cannot change in place; run `{_delete(identity)} --cascade orphan`, {AGAIN}; its pods and claims stay"
    spec = stored["spec"]
    wanted = declared.get("spec") or {}
    if wanted.get("selector", spec["selector"]) != spec["selector"]:
        first = (spec.get("ordinals") or {}).get("start", 0)
        pods = " ".join(f"{identity.name}-{first + index}" for index in range(spec["replicas"]))
        if pods:
            yield f"the new selector may miss the old pods, so then run `{_command(f'delete pod {pods}', identity)}`"
    elif wanted.get("serviceName", "") != spec.get("serviceName", ""):
        restart = _command(f"rollout restart statefulset/{identity.name}", identity)
        yield f"the pods get their new host names when you then run `{restart}`"
    if spec.get("volumeClaimTemplates"):
        move = _command("volumes move CLAIM --storage-class CLASS", identity)
        yield f"a changed template applies only to new claims; expand an existing one itself, or move it with `{move}`"


def _storage_class(_identity: Identity, _declared: Obj, _stored: Obj) -> Iterator[str]:
    yield (
        "a class cannot change; give it another name, and move each claim with "
        "`windlass volumes move CLAIM --storage-class NAME`"
    )


def _claim(identity: Identity, declared: Obj, stored: Obj) -> Iterator[str]:
    if stored["status"].get("phase") == "Pending":
        yield f"the claim has no volume yet; run `{_delete(identity)}`, {AGAIN}"
        return
    spec = stored["spec"]
    wanted = declared.get("spec") or {}
    current_class = storage_class_of(stored)
    wanted_class = wanted.get("storageClassName")
    size = spec["resources"]["requests"]["storage"]
    growth = _growth(wanted, size)
    others = [name for name in wanted if name not in _CHANGEABLE and wanted[name] != spec.get(name)]
    if wanted_class and wanted_class != current_class:
        move = _move(identity, shlex.quote(wanted_class))
        yield f"the volume is in the class {current_class}; move it with `{move}`, {AGAIN}"
    elif growth > 0 and not others:
        yield f"if its class cannot expand volumes, move it with `{_move(identity, 'CLASS')}`, and name that class"
    if growth < 0:
        smaller = shlex.quote(str(wanted["resources"]["requests"]["storage"]))
        backup = _command(f"volumes backup {identity.name}", identity)
        restore = _command(f"volumes restore {identity.name} --to NEW_CLAIM --size {smaller}", identity)
        yield f"a volume cannot shrink; keep {size}, or stop its pods, run `{backup}` and `{restore}`, and use the copy"
    if others:
        source = f"dataSource: {{kind: PersistentVolumeClaim, name: {identity.name}}}"
        yield f"a claim's {others[0]} cannot change; stop its pods, and use a claim with another name and `{source}`"
    if not (wanted_class or others or growth < 0):
        yield f"a claim's fields cannot be removed; if that is its class, name {current_class} again, or a new one"


def _growth(wanted: Obj, size: str) -> int:
    """Compare the size in a claim's spec, which may be missing or invalid, with the stored one."""
    requested: Any = ((wanted.get("resources") or {}).get("requests") or {}).get("storage", size)
    with suppress(QuantityError):
        return compare(str(requested), size)
    return 0


def _move(identity: Identity, storage_class: str) -> str:
    return _command(f"volumes move {identity.name} --storage-class {storage_class}", identity)


def _delete(identity: Identity) -> str:
    return _command(f"delete {identity.kind.lower()} {shlex.quote(identity.name)}", identity)


def _command(arguments: str, identity: Identity) -> str:
    return f"windlass {arguments} -n {identity.namespace}" if identity.namespace else f"windlass {arguments}"


_CHANGEABLE = ("storageClassName", "resources", "volumeAttributesClassName")
"""The fields of a claim's spec that have a way to change."""
_BY_KIND: dict[str, Callable[[Identity, Obj, Obj], Iterator[str]]] = {
    "ConfigMap": _settings,
    "Secret": _settings,
    "Job.batch": _job,
    "StatefulSet.apps": _stateful_set,
    "StorageClass.storage.k8s.io": _storage_class,
    "PersistentVolumeClaim": _claim,
}
