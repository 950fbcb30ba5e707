"""Delete objects that files have created, but never data. Pruning, rollbacks and hooks share these rules."""

from collections.abc import Collection, Sequence

from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, NotFoundError
from windlass.objects import annotations_of, labels_of
from windlass_api.manifests.applyset import MARK, PART_OF, mark_of
from windlass_api.manifests.creation import applies_to, is_only_author, was_created
from windlass_api.manifests.members import DATA_KINDS, Member
from windlass_api.manifests.options import Options
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests

HOLDS_DATA = "windlass.dev/holds-data"
KEEPING = {"helm.sh/resource-policy": "keep", "argocd.argoproj.io/sync-options": "Prune=false"}
"""The annotations that keep an object which has left the files, and the item that each must list."""


def is_created_by(member: Member, options: Options) -> bool:
    """Return whether the files have created an object, and no other files have applied it since."""
    obj = member.obj
    if options.apply_set is not None:
        mark = mark_of(options.apply_set.id, member.identity, configured=False)
        return labels_of(obj).get(MARK) == mark and was_created(member.identity, obj)
    entries = [entry for entry in applies_to(obj) if entry["manager"] == options.field_manager]
    return PART_OF not in labels_of(obj) and bool(entries) and is_only_author(member.identity, obj, entries[0])


def why_protected(member: Member) -> str:
    """Return which annotation keeps an object that has left the files, or ''."""
    for annotation, keeping in KEEPING.items():
        items = annotations_of(member.obj).get(annotation, "").split(",")
        if keeping.lower() in (item.strip().lower() for item in items):
            return f"it has {annotation}: {keeping}; `windlass delete` deletes it"
    return ""


def data_lost_with(member: Member, owners_of_data: Collection[str]) -> str:
    """Return what would be deleted along with an object, or ''."""
    lost = DATA_KINDS.get(member.identity.group_kind) or annotations_of(member.obj).get(HOLDS_DATA)
    if lost:
        return lost
    owns_data = member.obj["metadata"]["uid"] in owners_of_data or _deletes_its_claims(member)
    return "the volumes or other data that it owns" if owns_data else ""


def _deletes_its_claims(member: Member) -> bool:
    """Check the policy as well as the claims' owners, since the caller may be unable to list claims."""
    if member.identity.group_kind != "StatefulSet.apps":
        return False
    spec: Obj = member.obj["spec"]
    policy = spec.get("persistentVolumeClaimRetentionPolicy") or {}
    return bool(spec.get("volumeClaimTemplates")) and policy.get("whenDeleted") == "Delete"


def in_deletion_order(members: Collection[Member]) -> Sequence[Member]:
    """Put an object before those that it needs."""
    ranks = {"ConfigMap": 1, "Secret": 1, "ServiceAccount": 1, "CustomResourceDefinition": 2, "Namespace": 3}
    return sorted(members, key=lambda member: ranks.get(member.identity.kind, 0))


async def delete(subrequests: Subrequests, member: Member, result: Result, action: str, *, dry_run: bool) -> None:
    """Delete an object unless it has been replaced, and fill in the result."""
    try:
        await subrequests.delete(member.path, member.obj["metadata"]["uid"], dry_run=dry_run)
    except NotFoundError:
        result.action = "absent"
    except ApiError as error:
        result.error = error
    else:
        result.action = action
