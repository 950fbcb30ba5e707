"""ControllerRevisions: the template snapshots that DaemonSets and StatefulSets use for rollouts and rollbacks. Pure.

A snapshot is a strategic merge patch that restores the template, as `kubectl rollout undo` applies it.
"""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, field

import orjson

from windlass import Obj, ObjView
from windlass.objects import SUFFIX_ALPHABET, annotations_of, labels_of, new_controller_ref
from windlass_kinds.objects.workloads import comparable_template

HASH_LABEL = "controller-revision-hash"
NAME_HASH_LABEL = "controller.kubernetes.io/hash"
"""A StatefulSet's revisions have their hash under this label, because its pods have the revision's name under the
other.
"""
HASH_LENGTH = 10


@dataclass(slots=True)
class RevisionPlan:
    """The current template's revision, whether to create or renumber it, and the revisions to delete."""

    current: Obj
    create: bool = False
    renumber: bool = False
    delete: list[Obj] = field(default_factory=list)


def snapshot(owner: ObjView) -> Obj:
    """Return the revision data for the owner's current template."""
    return {"spec": {"template": {**(owner["spec"].get("template") or {}), "$patch": "replace"}}}


def is_snapshot_of(revision: ObjView, owner: ObjView) -> bool:
    """Return whether a revision has the owner's current template, in whichever form that was stored."""
    template = revision.get("data")
    for key in ("spec", "template"):
        template = template.get(key) if isinstance(template, dict) else None
    wanted = owner["spec"].get("template") or {}
    return isinstance(template, dict) and comparable_template(template) == comparable_template(wanted)


def template_hash(owner: ObjView, collisions: int) -> str:
    """Return a short hash of the current template. `collisions` changes it after a name collision."""
    text = orjson.dumps([snapshot(owner), collisions], option=orjson.OPT_SORT_KEYS)
    number = int.from_bytes(hashlib.sha256(text).digest()[:8], "big")
    letters = ""
    for _ in range(HASH_LENGTH):
        number, place = divmod(number, len(SUFFIX_ALPHABET))
        letters += SUFFIX_ALPHABET[place]
    return letters


def new_revision(owner: ObjView, number: int, collisions: int) -> Obj:
    """Build the ControllerRevision of the current template."""
    name = template_hash(owner, collisions)
    labels = labels_of(owner["spec"].get("template") or {})
    return {
        "apiVersion": "apps/v1",
        "kind": "ControllerRevision",
        "metadata": {
            "name": f"{owner['metadata']['name']}-{name}",
            "namespace": owner["metadata"]["namespace"],
            "labels": {**labels, NAME_HASH_LABEL if owner["kind"] == "StatefulSet" else HASH_LABEL: name},
            "annotations": dict(annotations_of(owner)),
            "ownerReferences": [new_controller_ref(owner)],
        },
        "data": _with_sorted_keys(snapshot(owner)),
        "revision": number,
    }


def _with_sorted_keys(data: Obj) -> Obj:
    """Order keys as Go's encoder does, because kubectl finds the current revision by comparing bytes."""
    ordered: Obj = orjson.loads(orjson.dumps(data, option=orjson.OPT_SORT_KEYS))
    return ordered


def hash_of(revision: ObjView) -> str:
    """Return a revision's hash, or its name if it has no hash label."""
    labels = labels_of(revision)
    return str(labels.get(HASH_LABEL) or labels.get(NAME_HASH_LABEL) or revision["metadata"]["name"])


def plan_revisions(
    owner: ObjView, existing: Sequence[Obj], used: set[str], collisions: int, limit: int
) -> RevisionPlan:
    """Find or create the current template's revision, and drop unused revisions beyond the history limit.

    `used` are the hashes or revision names on pods. A template that is used again gets its old revision with a new
    number.
    """
    history = sorted(existing, key=lambda r: (int(r.get("revision") or 0), r["metadata"]["name"]))
    highest = int(history[-1].get("revision") or 0) if history else 0
    same = [r for r in history if is_snapshot_of(r, owner)]
    if same:
        found = same[-1]
        old = int(found.get("revision") or 0) < highest
        if old:
            found = {**found, "data": _with_sorted_keys(found["data"]), "revision": highest + 1}
        plan = RevisionPlan(found, renumber=old)
    else:
        plan = RevisionPlan(new_revision(owner, highest + 1, collisions), create=True)
    name = plan.current["metadata"]["name"]
    idle = [
        r for r in history if r["metadata"]["name"] != name and used.isdisjoint((hash_of(r), r["metadata"]["name"]))
    ]
    plan.delete = idle[: max(0, len(idle) - limit)]
    return plan
