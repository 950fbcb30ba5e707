"""Delete what releases have created, after an undo, a rollback or a hook. Data stays."""

from collections.abc import Sequence
from contextlib import suppress

from windlass.apimachinery.resource import Resource
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PODS, RELEASES
from windlass.client.messages import path_of
from windlass.errors import ApiError, NotFoundError
from windlass_api.manifests import removal
from windlass_api.manifests.members import POD_INPUTS, PODS_NEED_IT, Member, MemberSearch
from windlass_api.manifests.options import Options
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests
from windlass_api.releases.plan import Created


async def remove(
    subrequests: Subrequests, options: Options, created: Sequence[Created], *, keeps_inputs: bool, dry_run: bool = False
) -> list[Result]:
    """Return a result for each existing object. `keeps_inputs` keeps what pods use or annotations protect."""
    members = []
    results = []
    for one in created:
        result = Result.of_unlisted(one.resource, one.identity)
        with result.recording_errors(), suppress(NotFoundError):
            member = await read_created(subrequests, options, one)
            if member:
                members.append(member)
            else:
                result.action = "kept"
                result.hint = "another client has created or applied it"
        if result.error or result.hint:
            results.append(result)
    search = MemberSearch(subrequests, (), {member.identity.namespace for member in members} - {""})
    owners_of_data = await search.owners_of_data(members) if members else set()
    deleted: set[str] = set()
    for member in removal.in_deletion_order(members):
        result = Result.of_unlisted(member.resource, member.identity)
        result.uid = member.obj["metadata"]["uid"]
        lost = removal.data_lost_with(member, owners_of_data)
        is_input = keeps_inputs and member.identity.group_kind in POD_INPUTS
        if lost:
            result.hint = f"deleting it would also delete {lost}"
        elif is_input and PODS_NEED_IT in await search.users_of(member, except_of=deleted):
            result.hint = "pods still use it"
        elif keeps_inputs:
            result.hint = removal.why_protected(member)
        if result.hint:
            result.action = "kept"
        else:
            await removal.delete(subrequests, member, result, "pruned", dry_run=dry_run)
            deleted.add(result.uid)
        results.append(result)
    return results


async def read_created(subrequests: Subrequests, options: Options, created: Created) -> Member | None:
    """Return the stored object, or None if it is not the one that was created. Raises ApiError."""
    identity = created.identity
    obj = await subrequests.get(path_of(created.resource, identity.namespace, identity.name))
    member = Member(identity, created.resource, obj)
    is_new_enough = obj["metadata"]["creationTimestamp"] >= created.since
    return member if is_new_enough and removal.is_created_by(member, options) else None


async def is_empty(subrequests: Subrequests, member: Member, *, own_release: str) -> bool:
    """Return whether an object that was created a moment ago certainly has no data yet."""
    spec = member.obj.get("spec") or {}
    try:
        match member.identity.group_kind:
            case "PersistentVolumeClaim":
                return not spec.get("volumeName")
            case "CustomResourceDefinition.apiextensions.k8s.io":
                version = next(version["name"] for version in spec["versions"] if version["served"])
                return not await _names(subrequests, Resource(spec["group"], version, spec["names"]["plural"]), "")
            case "Namespace":
                name = member.identity.name
                found = [await _names(subrequests, kind, name) for kind in (PODS, PERSISTENTVOLUMECLAIMS, RELEASES)]
                return found in ([[], [], []], [[], [], [own_release]])
    except ApiError, StopIteration:
        return False
    return False


async def _names(subrequests: Subrequests, resource: Resource, namespace: str) -> list[str]:
    page = await subrequests.get(path_of(resource, namespace))
    return [obj["metadata"]["name"] for obj in page["items"] if not obj["metadata"].get("deletionTimestamp")]
