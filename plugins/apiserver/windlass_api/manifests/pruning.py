"""Delete the objects that files created and no longer contain, and release those that they only configured."""

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress

import orjson

from windlass.apimachinery.names import RETAINED
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.parsing.yamlparse import Position
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.apis.resources import CONFIGMAPS
from windlass.client.client import APPLY_PATCH, JSON
from windlass.client.messages import HttpRequest, path_of
from windlass.errors import ApiError, ConflictError, ForbiddenError, NotFoundError, RequestTimeoutError
from windlass.objects import annotations_of, labels_of
from windlass_api.manifests.applyset import (
    KINDS,
    MARK,
    NAMESPACES,
    PART_OF,
    RECORD_MANAGER,
    Identity,
    is_configured,
    listed,
    listed_in,
    mark_of,
)
from windlass_api.manifests.creation import was_created
from windlass_api.manifests.members import DATA_KINDS, Member, MemberSearch
from windlass_api.manifests.ownership import CONFIRMATION, Ownership
from windlass_api.manifests.releasing import release
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests

HOLDS_DATA = "windlass.dev/holds-data"


class Pruner:
    """Prunes one set for one request. A failure of the set as a whole is returned as the result of its parent."""

    def __init__(self, subrequests: Subrequests, ownership: Ownership, *, dry_run: bool, include_object: bool) -> None:
        self._subrequests = subrequests
        self._ownership = ownership
        self._set = ownership.apply_set
        self._dry_run = dry_run
        self._include_object = include_object
        self._parent_path = path_of(CONFIGMAPS, self._set.namespace, self._set.parent_name)
        self._parent: Obj = {}

    async def check(self) -> None:
        """Raise ApiError if the set cannot be used, or if it is another application's. Call it before any write."""
        with suppress(NotFoundError):
            self._parent = await self._subrequests.get(self._parent_path)
        self._set.check_parent(self._parent)
        if self._ownership.is_recognized:
            return
        ours, others = await self._removed(self._search(self._ownership.wanted), self._ownership.wanted)
        if ours:
            return
        at_risk = self._at_risk(others)
        if at_risk:
            raise ConflictError(
                "nothing was changed, because these files have too little in common with what was applied before "
                f"from the same path or under the same name: {listed(at_risk)}. "
                "If that is another application, give this one its own name, "
                f"with --applyset NAME or a Compose file's `name`. To delete those objects, {CONFIRMATION}"
            )

    async def prune(self, applied: Sequence[Result], deadline: float) -> list[Result]:
        """Delete the members that are not among the applied objects. Without any, delete the whole application."""
        results: list[Result] = []
        try:
            async with asyncio.timeout_at(deadline):
                others = await self._prune({result.identity for result in applied}, results)
        except TimeoutError:
            results.append(self._failure(RequestTimeoutError("the request ran out of time; send it again")))
        except ApiError as error:
            results.append(self._failure(error))
        else:
            if others and (applied or results):
                first_result = applied[0] if applied else results[0]
                first_result.warnings.append(
                    "other objects were not pruned, because they may be another application's: "
                    f"{listed(others)}; --take-over prunes them"
                )
        return results

    async def remaining_members(self) -> dict[Identity, Obj]:
        """Return all members of the set that the files do not contain. Raises ApiError."""
        wanted = self._ownership.wanted
        found = await self._search(wanted).find(f"{PART_OF}={self._set.id}")
        return {member.identity: member.obj for member in found if member.identity not in wanted and _is_member(member)}

    async def shared_namespaces(self) -> dict[Identity, str]:
        """Return the Namespaces that the files share with other files, and with what. Raises ApiError.

        Files with nothing in a Namespace that they list are about that Namespace itself, so it does not count.
        """
        wanted = self._ownership.wanted
        used = {identity.namespace for identity in wanted}
        namespaces = [identity for identity in wanted if identity.group_kind == "Namespace" and identity.name in used]
        if not namespaces:
            return {}
        search = self._search(wanted)
        _, others = await self._removed(search, wanted)
        reasons = {identity: await self._why_shared(search, identity.name, others) for identity in namespaces}
        return {identity: reason for identity, reason in reasons.items() if reason}

    async def remove_parent(self) -> None:
        """Delete the parent of deleted files, if there is one that the caller may delete. Members keep their labels."""
        try:
            if not self._dry_run and self._set.is_parent(await self._subrequests.get(self._parent_path)):
                await self._subrequests.send(HttpRequest("DELETE", self._parent_path))
        except NotFoundError, ForbiddenError:
            return

    async def _prune(self, wanted: Collection[Identity], results: list[Result]) -> list[Identity]:
        """Add a result for each removed member, and return the members of other applications."""
        search = self._search(wanted)
        removed, others = await self._removed(search, wanted)
        if wanted and not self._dry_run:
            await self._write_parent([*wanted, *(member.identity for member in removed)])
        owners_of_data = await search.owners_of_data(removed) if removed and not self._set.delete_data else set()
        for member in sorted(removed, key=_rank):
            result = _result_of(member.resource, member.identity)
            result.uid = member.obj["metadata"]["uid"]
            if MARK in labels_of(member.obj) and not _was_created(member):
                results.append(await self._release(result, member))
                continue
            result.hint = self._why_kept(member, owners_of_data, wanted)
            if member.identity.group_kind == "Namespace" and not result.hint:
                result.hint = await self._why_shared(search, member.identity.name, others)
            if wanted and _is_versioned(member) and not result.hint:
                pruned = {earlier.uid for earlier in results if earlier.action == "pruned"}
                users = await search.users_of(member, except_of=pruned)
                if users == {"ReplicaSet"}:
                    continue  # part of a Deployment's history, which would be reported by every apply
                result.hint = "pods still use it" if users else ""
            if result.hint:
                result.action = "kept"
            else:
                await self._delete(result, member, "pruned" if wanted else "deleted")
            if member.identity.group_kind == "PersistentVolume" and not result.error:
                result.hint = annotations_of(member.obj).get(RETAINED, result.hint)
            results.append(result)
        return self._at_risk(others)

    def _at_risk(self, others: Sequence[Member]) -> list[Identity]:
        """Return which members of other applications a confirmation would prune."""
        return [member.identity for member in others if not self._why_kept(member, (), ())]

    def _namespaces(self, wanted: Collection[Identity]) -> set[str]:
        """Return the namespaces that the files use or declare, and those that they had when they were last pruned."""
        used = {identity.name if identity.group_kind == "Namespace" else identity.namespace for identity in wanted}
        return (used | listed_in(self._parent, NAMESPACES)) - {""}

    def _search(self, wanted: Collection[Identity]) -> MemberSearch:
        kinds = listed_in(self._parent, KINDS) | {identity.group_kind for identity in wanted}
        kinds.discard("Namespace")  # only cluster administrators may list them
        if not self._set.delete_data:
            kinds.discard("PersistentVolume")  # likewise, and they would be kept
        namespaces = listed_in(self._parent, NAMESPACES) | {identity.namespace for identity in wanted}
        return MemberSearch(self._subrequests, kinds, (namespaces | {self._set.namespace}) - {""})

    async def _removed(self, search: MemberSearch, wanted: Collection[Identity]) -> tuple[list[Member], list[Member]]:
        """Return the members that the files do not contain: their own, and those of other applications."""
        found = await search.find(",".join(filter(None, (f"{PART_OF}={self._set.id}", self._set.selector))))
        removed = {member.identity: member for member in found if member.identity not in wanted and _is_member(member)}
        objects = {identity: member.obj for identity, member in removed.items()}
        selected = self._ownership.select(objects, self._namespaces(wanted))
        ours = [member for identity, member in removed.items() if identity in selected]
        others = [member for identity, member in removed.items() if identity not in selected]
        return ours, others

    async def _why_shared(self, search: MemberSearch, namespace: str, others: Sequence[Member]) -> str:
        """Return the hint for a Namespace that contains objects of other files, or ''."""
        of_other_sets = filter(_is_member, await search.find(f"{PART_OF},{PART_OF}!={self._set.id}"))
        unrelated = (member.identity for member in (*others, *of_other_sets))
        inside = [found for found in unrelated if found.namespace == namespace and found not in self._ownership.wanted]
        return f"other files have objects in it: {listed(inside)}" if inside else ""

    async def _release(self, result: Result, member: Member) -> Result:
        params = [("dryRun", "All")] if self._dry_run else []
        try:
            released, result.hint = await release(self._subrequests, member, params, stays_member=False)
        except ApiError as error:
            result.error = error
        else:
            result.action = "kept"
            result.hint += "; `windlass delete` deletes it"
            result.applied = released if self._include_object else None
        return result

    def _why_kept(self, member: Member, owners_of_data: Collection[str], wanted: Collection[Identity]) -> str:
        """Return why a member must not be deleted, or '' if it may be."""
        identity = member.identity
        metadata = member.obj["metadata"]
        if MARK not in labels_of(member.obj):
            return "other files have applied it since; `windlass delete` deletes it"
        owners = metadata.get("ownerReferences")
        if owners:
            return f"it belongs to {owners[0]['kind']} {owners[0]['name']}"
        parent = Identity("", "ConfigMap", self._set.namespace, "")
        if wanted and _contains_any(member, [*wanted, parent]):
            return "these files have objects that would be deleted with it"
        if self._set.delete_data:
            return ""
        lost = DATA_KINDS.get(identity.group_kind) or annotations_of(member.obj).get(HOLDS_DATA)
        if lost:
            return f"--delete-data deletes it and {lost}"
        if metadata["uid"] in owners_of_data or _deletes_its_claims(member):
            return "--delete-data deletes it and the volumes or other data that it owns"
        return ""

    async def _delete(self, result: Result, member: Member, action: str) -> None:
        options = {
            "propagationPolicy": "Background",
            "preconditions": {"uid": result.uid},
            "dryRun": ["All"] if self._dry_run else [],
        }
        path = path_of(member.resource, member.identity.namespace, member.identity.name)
        try:
            await self._subrequests.send(HttpRequest("DELETE", path, (), {"Content-Type": JSON}, orjson.dumps(options)))
        except NotFoundError:
            result.action = "absent"
        except ApiError as error:
            result.error = error
        else:
            result.action = action

    async def _write_parent(self, members: Sequence[Identity]) -> None:
        params = [("fieldManager", RECORD_MANAGER), ("force", "true")]
        body = orjson.dumps(self._set.parent(members))
        await self._subrequests.send(
            HttpRequest("PATCH", self._parent_path, params, {"Content-Type": APPLY_PATCH}, body)
        )

    def _failure(self, error: ApiError) -> Result:
        result = _result_of(CONFIGMAPS, Identity("", "ConfigMap", self._set.namespace, self._set.parent_name))
        result.error = error
        if isinstance(error, ForbiddenError):
            result.hint = "pruning needs permission to list the kinds of the files, and to write this ConfigMap"
        return result


def _is_member(member: Member) -> bool:
    """Leave out what is being deleted already, and what has only copied a member's labels."""
    labels = labels_of(member.obj)
    marks = [mark_of(labels[PART_OF], member.identity, configured=configured) for configured in (False, True)]
    return labels.get(MARK) in (None, *marks) and not member.obj["metadata"].get("deletionTimestamp")


def _was_created(member: Member) -> bool:
    return not is_configured(member.identity, member.obj) and was_created(member.identity, member.obj)


def _rank(member: Member) -> int:
    """Delete an object before those that it needs."""
    return {"ConfigMap": 1, "Secret": 1, "CustomResourceDefinition": 2, "Namespace": 3}.get(member.identity.kind, 0)


def _is_versioned(member: Member) -> bool:
    """Return whether a change replaces the object with one of another name. Earlier revisions then need the old one."""
    return member.identity.group_kind in ("ConfigMap", "Secret") and bool(member.obj.get("immutable"))


def _contains_any(member: Member, identities: Sequence[Identity]) -> bool:
    """Return whether a member is the namespace or the CRD of one of the objects."""
    if member.identity.group_kind == "Namespace":
        return any(identity.namespace == member.identity.name for identity in identities)
    if member.identity.group_kind == "CustomResourceDefinition.apiextensions.k8s.io":
        spec = member.obj["spec"]
        return any((identity.group, identity.kind) == (spec["group"], spec["names"]["kind"]) for identity in identities)
    return False


def _deletes_its_claims(member: Member) -> bool:
    """Check the policy as well as the claims' owners, since the caller may be unable to list claims."""
    if member.identity.group_kind != "StatefulSet.apps":
        return False
    spec = member.obj["spec"]
    policy = spec.get("persistentVolumeClaimRetentionPolicy") or {}
    return bool(spec.get("volumeClaimTemplates")) and policy.get("whenDeleted") == "Delete"


def _result_of(resource: Resource, identity: Identity) -> Result:
    """Return the result of an object that is in no file."""
    obj = {"apiVersion": resource.api_version, "kind": identity.kind, "metadata": {"name": identity.name}}
    return Result(Manifest(obj, "", 0, Position(0)), resource, identity.namespace)
