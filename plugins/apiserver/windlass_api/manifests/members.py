"""Find the members of an ApplySet, and what depends on them, with the caller's permissions."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass

from windlass.aio.fairness import each
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.resources import PODS, REPLICASETS
from windlass.client.messages import path_of
from windlass.errors import ApiError, ForbiddenError, NotFoundError
from windlass_api.manifests.applyset import Identity
from windlass_api.manifests.passes import OBJECT_COST
from windlass_api.manifests.subrequests import Subrequests
from windlass_kinds.rules.pod_references import referenced_names

DATA_KINDS = {
    "Namespace": "everything in it",
    "CustomResourceDefinition.apiextensions.k8s.io": "all objects of its kind",
    "PersistentVolumeClaim": "the data in its volume",
    "PersistentVolume": "the data in it",
    "VolumeSnapshot.snapshot.storage.k8s.io": "the data in it",
    "VolumeSnapshotContent.snapshot.storage.k8s.io": "the data in it",
}
"""What is deleted along with an object of each kind."""
POD_INPUTS = ("ConfigMap", "Secret", "ServiceAccount")
PODS_NEED_IT = "pods"
HISTORY_NEEDS_IT = "history"
PAGE_OBJECTS = 200
"""Decoding a page blocks the event loop."""


@dataclass(frozen=True, slots=True)
class Member:
    """A stored object that has the label of a set."""

    identity: Identity
    resource: Resource
    obj: Obj

    @property
    def path(self) -> str:
        """The object's URL path."""
        return path_of(self.resource, self.identity.namespace, self.identity.name)


@dataclass(frozen=True, slots=True)
class _User:
    """A pod or a ReplicaSet. `lineage` has its UID and those of its owners, also the indirect ones."""

    need: str
    lineage: set[str]


def inputs_of(pod_spec: ObjView) -> set[tuple[str, str]]:
    """Return the kind and the name of each object of `POD_INPUTS` without which a pod cannot start."""
    inputs = {("ConfigMap", name) for name in referenced_names(pod_spec, "configmaps")}
    inputs |= {("Secret", name) for name in referenced_names(pod_spec, "secrets")}
    return inputs | {("ServiceAccount", pod_spec.get("serviceAccountName", ""))}


class MemberSearch:
    """Searches every kind, because an apply without `prune` does not add its kinds to the parent.

    A kind that cannot be listed is skipped, unless it is one of `known_kinds`. `namespaces` are searched if the caller
    may not list all namespaces.
    """

    def __init__(self, subrequests: Subrequests, known_kinds: Collection[str], namespaces: Collection[str]) -> None:
        self._subrequests = subrequests
        self._known_kinds = known_kinds
        self._namespaces = namespaces
        self._resources: dict[str, tuple[str, Resource]] = {}
        """Each kind and its resource, by `Kind.group`."""
        self._users: dict[str, dict[tuple[str, str], list[_User]]] = {}

    async def find(self, selector: str) -> list[Member]:
        """Return the objects that match a label selector. Raises ApiError."""
        await self._discover()
        members = []
        for group_kind, (kind, resource) in self._resources.items():
            try:
                objects = await self._list(resource, selector)
            except ApiError:
                if group_kind in self._known_kinds:
                    raise
                continue
            for obj in objects:
                identity = Identity(resource.group, kind, obj["metadata"].get("namespace", ""), obj["metadata"]["name"])
                members.append(Member(identity, resource, obj))
        return members

    async def owners_of_data(self, members: Collection[Member]) -> set[str]:
        """Return the UIDs of the members whose deletion the garbage collector would extend to data.

        It follows the owner references upwards from each object of `DATA_KINDS`.
        """
        await self._discover()
        uids = {member.obj["metadata"]["uid"]: member.identity.namespace for member in members}
        namespaces = set(uids.values())
        pending: list[Obj] = []
        for group_kind in DATA_KINDS.keys() & self._resources.keys():
            with suppress(ForbiddenError):
                pending += await self._list(self._resources[group_kind][1], "")
        seen: set[tuple[str, ...]] = set()
        owners: set[str] = set()
        while pending:
            metadata = pending.pop()["metadata"]
            namespace = metadata.get("namespace", "")
            if namespace and not namespaces & {"", namespace}:
                continue  # no member can own an object in this namespace
            for reference in metadata.get("ownerReferences") or ():
                key = (namespace, *(reference[name] for name in ("apiVersion", "kind", "name", "uid")))
                # The claim of a pod is an ephemeral volume, which no rollout keeps.
                if key not in seen and reference["kind"] != "Pod":
                    seen.add(key)
                    # An object in a namespace is owned only from there, or by a cluster-scoped object.
                    if not namespace or uids.get(reference["uid"]) in ("", namespace):
                        owners.add(reference["uid"])
                    pending += await self._read_owner(reference, namespace, is_needed=namespace in namespaces)
        return owners

    async def users_of(self, member: Member, *, except_of: Collection[str]) -> set[str]:
        """Return what needs a member of `POD_INPUTS`, except the dependents of some UIDs.

        `PODS_NEED_IT` stands for pods and the ReplicaSets that create them, and `HISTORY_NEEDS_IT` for other ones.
        """
        namespace = member.identity.namespace
        if namespace not in self._users:
            self._users[namespace] = await _users_by_input(await self._list_workloads(namespace))
        users = self._users[namespace].get((member.identity.kind, member.identity.name), ())
        return {user.need for user in users if user.lineage.isdisjoint(except_of)}

    async def _list_workloads(self, namespace: str) -> list[tuple[str, Obj]]:
        """Return the ReplicaSets, then the pods, so that an owner comes before its dependents."""
        workloads = []
        for kind, resource in (("ReplicaSet", REPLICASETS), ("Pod", PODS)):
            with suppress(ForbiddenError, NotFoundError):
                workloads += [(kind, obj) for obj in await self._read_pages(path_of(resource, namespace))]
        return workloads

    async def _read_owner(self, reference: Obj, namespace: str, *, is_needed: bool) -> list[Obj]:
        """Return the owner if there is one. A reference may have any name, and one elsewhere must not stop pruning."""
        group = reference["apiVersion"].rpartition("/")[0]
        found = self._resources.get(Identity(group, reference["kind"], "", "").group_kind)
        if found is None:
            return []
        _, resource = found
        try:
            return [await self._subrequests.get(path_of(resource, namespace, reference["name"]))]
        except ApiError as error:
            # Ignoring an overloaded or failing server could hide an owner, whose data would then be pruned.
            if is_needed and error.code >= 429:
                raise
            return []

    async def _list(self, resource: Resource, selector: str) -> list[Obj]:
        try:
            return await self._read_pages(path_of(resource), selector)
        except ForbiddenError:
            lists = [await self._read_pages(path_of(resource, name), selector) for name in sorted(self._namespaces)]
            return [obj for objects in lists for obj in objects]

    async def _read_pages(self, path: str, selector: str = "") -> list[Obj]:
        objects: list[Obj] = []
        token = ""
        while True:
            params = [("labelSelector", selector), ("limit", str(PAGE_OBJECTS)), ("continue", token)]
            page = await self._subrequests.get(path, params)
            objects += page.get("items") or ()
            token = (page.get("metadata") or {}).get("continue", "")
            if not token:
                return objects

    async def _discover(self) -> None:
        if self._resources:
            return
        groups = (await self._subrequests.get("/apis"))["groups"]
        versions = [("", "v1"), *((group["name"], entry["version"]) for group in groups for entry in group["versions"])]
        known_groups = {group_kind.partition(".")[2] for group_kind in self._known_kinds}
        for group, version in versions:
            try:
                entries = await self._subrequests.discover(f"{group}/{version}".removeprefix("/"))
            except ApiError:
                if group in known_groups:
                    raise
                continue
            for entry in entries:
                # Events are served in two groups, so the files' own would look like members that they do not contain.
                if {"list", "delete"} <= set(entry.get("verbs") or ()) and entry["kind"] != "Event":
                    resource = Resource(group, version, entry["name"], entry["namespaced"])
                    group_kind = Identity(group, entry["kind"], "", "").group_kind
                    self._resources.setdefault(group_kind, (entry["kind"], resource))


async def _users_by_input(workloads: Sequence[tuple[str, Obj]]) -> dict[tuple[str, str], list[_User]]:
    """Index the ReplicaSets and the pods that have not exited by the kind and the name of what they need."""
    users: dict[tuple[str, str], list[_User]] = {}
    lineages: dict[str, set[str]] = {}
    async for kind, obj in each(workloads, OBJECT_COST):
        if obj.get("status", {}).get("phase") in ("Succeeded", "Failed"):
            continue
        metadata = obj["metadata"]
        lineage = {metadata["uid"]}
        for reference in metadata.get("ownerReferences") or ():
            lineage |= lineages.get(reference["uid"], {reference["uid"]})
        lineages[metadata["uid"]] = lineage
        user = _User(PODS_NEED_IT if obj["spec"].get("replicas", 1) else HISTORY_NEEDS_IT, lineage)
        pod = obj if kind == "Pod" else obj["spec"]["template"]
        for needed in inputs_of(pod["spec"]):
            users.setdefault(needed, []).append(user)
    return users
