"""Delete the objects that files created and no longer contain, and release those that they only configured."""

from collections.abc import Collection, Sequence
from contextlib import suppress

import orjson

from windlass.apimachinery.names import RETAINED
from windlass.apimachinery.types import Obj
from windlass.apis.resources import CONFIGMAPS
from windlass.client.client import APPLY_PATCH
from windlass.client.messages import HttpRequest, path_of
from windlass.errors import ApiError, ConflictError, ForbiddenError, NotFoundError
from windlass.objects import annotations_of, labels_of
from windlass_api.manifests import removal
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
from windlass_api.manifests.members import HISTORY_NEEDS_IT, POD_INPUTS, PODS_NEED_IT, Member, MemberSearch
from windlass_api.manifests.options import Options
from windlass_api.manifests.ownership import CONFIRMATION, Ownership
from windlass_api.manifests.passes import run_pass
from windlass_api.manifests.releasing import release
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests


async def read_ownership(subrequests: Subrequests, options: Options, results: Sequence[Result]) -> Ownership | None:
    """Return what the files own, or None if they have no set. `results` have the stored objects."""
    if options.apply_set is None:
        return None
    stored = {result.identity: result.before or {} for result in results}
    ownership = await run_pass(stored, Ownership, options.apply_set, options.origin, stored)
    if ownership.needs_remaining:
        with suppress(ForbiddenError):  # the files then count as a new application, which prunes nothing
            remaining = await Pruner(subrequests, ownership, dry_run=True).remaining_members()
            ownership = await run_pass(stored, Ownership, options.apply_set, options.origin, stored, remaining)
    return ownership


class Pruner:
    """Prunes one set for one request. A failure of the set as a whole is returned as the result of its parent."""

    def __init__(self, subrequests: Subrequests, ownership: Ownership, *, dry_run: bool) -> None:
        self._subrequests = subrequests
        self._ownership = ownership
        self._set = ownership.apply_set
        self._dry_run = dry_run
        self._parent_path = path_of(CONFIGMAPS, self._set.namespace, self._set.parent_name)
        self._parent: Obj = {}

    async def check(self) -> None:
        """Raise ApiError if the set cannot be used, or if it is another application's. Call it before any write."""
        await self._read_parent()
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

    async def prune(self, applied: Sequence[Result], needed: Collection[Identity] = ()) -> list[Result]:
        """Delete the members that are not among the applied objects. Without any, delete the whole application.

        `needed` is what the pods of the previous release read.
        """
        results: list[Result] = []
        try:
            await self._read_parent()
            others = await self._prune({result.identity for result in applied}, needed, results)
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

    async def _read_parent(self) -> None:
        with suppress(NotFoundError):
            self._parent = await self._subrequests.get(self._parent_path)
        self._set.check_parent(self._parent)

    async def _prune(
        self, wanted: Collection[Identity], needed: Collection[Identity], results: list[Result]
    ) -> list[Identity]:
        """Add a result for each removed member, and return the members of other applications."""
        search = self._search(wanted)
        removed, others = await self._removed(search, wanted)
        if wanted and not self._dry_run:
            await self._write_parent([*wanted, *(member.identity for member in removed)])
        owners_of_data = await search.owners_of_data(removed) if removed and not self._set.delete_data else set()
        pruned: set[str] = set()
        for member in removal.in_deletion_order(removed):
            result = Result.of_unlisted(member.resource, member.identity)
            result.uid = member.obj["metadata"]["uid"]
            if MARK in labels_of(member.obj) and not _was_created(member):
                results.append(await self._release(result, member))
                continue
            result.hint = self._why_kept(member, owners_of_data, wanted)
            if member.identity.group_kind == "Namespace" and not result.hint:
                result.hint = await self._why_shared(search, member.identity.name, others)
            if wanted and member.identity.group_kind in POD_INPUTS and not result.hint:
                users = await search.users_of(member, except_of=pruned)
                if users == {HISTORY_NEEDS_IT} and _is_versioned(member):
                    continue  # part of a Deployment's history, which would be reported by every apply
                result.hint = _why_needed(member, users, needed)
            if result.hint:
                result.action = "kept"
            else:
                action = "pruned" if wanted else "deleted"
                await removal.delete(self._subrequests, member, result, action, dry_run=self._dry_run)
            if result.action == "pruned":
                pruned.add(result.uid)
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
            result.applied = released
        return result

    def _why_kept(self, member: Member, owners_of_data: Collection[str], wanted: Collection[Identity]) -> str:
        """Return why a member must not be deleted, or '' if it may be."""
        metadata = member.obj["metadata"]
        if MARK not in labels_of(member.obj):
            return "other files have applied it since; `windlass delete` deletes it"
        owners = metadata.get("ownerReferences")
        if owners:
            return f"it belongs to {owners[0]['kind']} {owners[0]['name']}"
        parent = Identity("", "ConfigMap", self._set.namespace, "")
        if wanted and _contains_any(member, [*wanted, parent]):
            return "these files have objects that would be deleted with it"
        protection = removal.why_protected(member)
        if protection or self._set.delete_data:
            return protection
        lost = removal.data_lost_with(member, owners_of_data)
        return lost and f"--delete-data deletes it and {lost}"

    async def _write_parent(self, members: Sequence[Identity]) -> None:
        params = [("fieldManager", RECORD_MANAGER), ("force", "true")]
        body = orjson.dumps(self._set.parent(members))
        await self._subrequests.send(
            HttpRequest("PATCH", self._parent_path, params, {"Content-Type": APPLY_PATCH}, body)
        )

    def _failure(self, error: ApiError) -> Result:
        result = Result.of_unlisted(CONFIGMAPS, Identity("", "ConfigMap", self._set.namespace, self._set.parent_name))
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


def _why_needed(member: Member, users: Collection[str], needed: Collection[Identity]) -> str:
    if PODS_NEED_IT in users:
        return "pods still use it"
    return "the previous release uses it" if member.identity in needed else ""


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
