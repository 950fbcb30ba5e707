"""Who submitted a pod.

The server stores an origin when a user creates a pod or a workload, or changes a workload's containers. For what a
controller creates, the origin is a link to the owner. A pod's submitter is found by following these links. They are not
in the objects, so no client can write them, and they outlast a deleted owner.
"""

from collections.abc import Iterable, Sequence

from windlass import Obj, ObjectReader, ObjView, UserInfo
from windlass.apis.resources import (
    CRONJOBS,
    DAEMONSETS,
    DEPLOYMENTS,
    JOBS,
    PODS,
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    STATEFULSETS,
)
from windlass.objects import get_controller_of
from windlass.plugin.apiserver import Write
from windlass.plugin.interfaces.authn import ACCOUNT_PREFIX
from windlass_history.server.tables import Entry, Kind, Tables

RESOURCES = (PODS, JOBS, CRONJOBS, DEPLOYMENTS, REPLICASETS, STATEFULSETS, DAEMONSETS, REPLICATIONCONTROLLERS)
MAX_LINKS = 4
"""A pod has at most two built-in owners. The limit also ends a cycle."""


def _is_controller(user: UserInfo) -> bool:
    return user.name == "system:kube-controller-manager" or user.name.startswith(f"{ACCOUNT_PREFIX}kube-system:")


def owner_of(obj: ObjView) -> Obj | None:
    """Return the kind, name and uid of an object's controller."""
    reference = get_controller_of(obj)
    return {key: reference[key] for key in ("kind", "name", "uid")} if reference else None


def _pod_spec(workload: ObjView) -> object:
    spec = workload["spec"].get("jobTemplate", workload).get("spec") or {}
    return (spec.get("template") or {}).get("spec")


def origin_of(write: Write, now: float) -> Entry | None:
    """Return what a write changes about who submits an object's pods. Pure."""
    new = write.new
    old = write.old
    is_pod = write.kind.resource == PODS
    if new is None:
        return None
    if old is None and not (_is_controller(write.user) and owner_of(new)):
        part = ""
        origin = {"user": write.user.name, "owner": owner_of(new)}
    elif old is None and not is_pod:
        part = ""
        origin = {"owner": owner_of(new)}
    elif old is not None and is_pod and owner_of(new) != owner_of(old):
        part = ""
        origin = {"owner": owner_of(old)}  # anyone who may edit a pod can change its owner
    elif old is not None and not (is_pod or _is_controller(write.user)) and _pod_spec(new) != _pod_spec(old):
        part = f"{now:020.6f}"  # each change is kept, and the padding makes them sort by time
        origin = {"user": write.user.name}
    else:
        return None
    data = {"resource": write.kind.resource.qualified, "name": new["metadata"]["name"], **origin}
    # The first origin with a key stays.
    return Entry(Kind.ORIGIN, new["metadata"]["uid"], part, 0, write.namespace, now, data)


def attribute(tables: Tables, record: Obj) -> Obj:
    """Return a record with its `user`, and with the `owners` of its owner."""
    user = ""
    owners = list[Obj]()
    uid = record["uid"]
    owner = next(iter(record["owners"]), None)
    for _ in range(MAX_LINKS):
        origins = tables.get(Kind.ORIGIN, uid)
        if origins:
            owner = origins[0].data.get("owner", owner)
        user = user or _user_at(origins, record["created"])
        if owner is None:
            break
        owners.append(owner)
        uid = owner["uid"]
        owner = None
    return record | {"user": user, "owners": owners if len(owners) >= len(record["owners"]) else record["owners"]}


def _user_at(origins: Sequence[Entry], created: float) -> str:
    """Return the last user who had changed an object when a pod was created. The API has that time in whole seconds."""
    earlier = [origin for origin in origins if not origin.part or int(origin.time) <= created]
    return str(earlier[-1].data.get("user", "")) if earlier else ""


def unused(origins: Iterable[Entry], reader: ObjectReader) -> set[str]:
    """Return the uids of the origins that no existing object leads to."""
    links = {origin.uid: origin for origin in sorted(origins, key=lambda origin: origin.part, reverse=True)}
    missing = {uid for uid, origin in links.items() if not _exists(origin, reader)}
    namespaces = {links[uid].namespace for uid in missing if links[uid].data["resource"] != PODS.qualified}
    owners = (owner_of(pod) for namespace in namespaces for pod in reader.list(PODS.qualified, namespace))
    used = (links.keys() - missing) | {owner["uid"] for owner in owners if owner}
    for _ in range(MAX_LINKS):
        linked_owners = [links[uid].data.get("owner") for uid in used & links.keys()]
        used |= {owner["uid"] for owner in linked_owners if owner}
    return missing - used


def _exists(origin: Entry, reader: ObjectReader) -> bool:
    obj = reader.get(origin.data["resource"], origin.namespace, origin.data["name"])
    return obj is not None and obj["metadata"]["uid"] == origin.uid
