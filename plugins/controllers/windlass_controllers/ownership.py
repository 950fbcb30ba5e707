"""Claims objects by controller reference and selector, for all workload controllers."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from windlass import NotFoundError, Obj, Resource
from windlass.client import Client, Informer, own_key
from windlass.controllers.batches import MANY_OBJECTS, compute
from windlass.objects import (
    Selection,
    from_label_selector,
    get_controller_of,
    is_being_deleted,
    labels_of,
    new_controller_ref,
)

CONTROLLER_INDEX = "controller"
SELECTOR_INDEX = "selector"
FEW_ORPHANS = 16
FEW_PODS = 50
GATHER_SECONDS_PER_POD = 0.0002
MAX_GATHER_SECONDS = 1.0


def controller_index(obj: Mapping[str, Any]) -> list[str]:
    """Index objects by their controller's uid; those without one by `orphan/<namespace>`."""
    reference = get_controller_of(obj)
    return [reference["uid"]] if reference else [orphans_of(str(obj["metadata"].get("namespace") or ""))]


def orphans_of(namespace: str) -> str:
    """Return the index value under which a namespace's objects without a controller are found."""
    return f"orphan/{namespace}"


def gather_seconds(pods: int) -> float:
    """Return how long to batch the changes of a workload with this many pods.

    Each sync reads all its pods. Larger workloads sync less often, so that the cost per pod stays constant.
    """
    return min(MAX_GATHER_SECONDS, max(0, pods - FEW_PODS) * GATHER_SECONDS_PER_POD)


@dataclass(slots=True)
class Claim:
    """The objects that a controller owns, should adopt, and should release."""

    owned: list[Obj] = field(default_factory=list)
    adopt: list[Obj] = field(default_factory=list)
    release: list[Obj] = field(default_factory=list)


def plan_claim(owner: Mapping[str, Any], candidates: Iterable[Obj]) -> Claim:
    """Classify candidates by their controller and by whether the owner's `spec.selector` matches. Pure."""
    selector = from_label_selector(owner["spec"].get("selector"))
    deleting = is_being_deleted(owner)
    claim = Claim()
    for obj in candidates:
        reference = get_controller_of(obj)
        matches = selector.matches(labels_of(obj))
        if reference is not None and reference.get("uid") == owner["metadata"]["uid"]:
            if matches:
                claim.owned.append(obj)
            elif not deleting:
                claim.release.append(obj)
        elif reference is None and matches and not deleting and not is_being_deleted(obj):
            claim.adopt.append(obj)
    return claim


async def claim_dependents(
    client: Client, owner_resource: Resource, resource: Resource, owner: Mapping[str, Any], candidates: list[Obj]
) -> list[Obj]:
    """Adopt and release, and return the candidates that the owner controls now. Idempotent. Raises ApiError."""
    claim = await compute(plan_claim, owner, candidates)
    for obj in claim.release:
        kept = [r for r in obj["metadata"]["ownerReferences"] if r.get("uid") != owner["metadata"]["uid"]]
        await _set_owners(client, resource, obj, kept)
    owned = claim.owned
    if claim.adopt and await _can_adopt(client, owner_resource, owner):
        reference = new_controller_ref(owner)
        for obj in claim.adopt:
            others = [r for r in obj["metadata"].get("ownerReferences") or () if r.get("uid") != reference["uid"]]
            adopted = await _set_owners(client, resource, obj, [*others, reference])
            if adopted is not None:
                owned.append(adopted)
    return owned


async def _can_adopt(client: Client, resource: Resource, owner: Mapping[str, Any]) -> bool:
    """Read the owner from the API server, not the cache, because a terminating owner must not adopt objects."""
    metadata = owner["metadata"]
    try:
        live = await client.get(resource, metadata["name"], metadata.get("namespace", ""))
    except NotFoundError:
        return False
    return bool(live["metadata"]["uid"] == metadata["uid"]) and not is_being_deleted(live)


async def _set_owners(client: Client, resource: Resource, obj: Obj, references: Sequence[Any]) -> Obj | None:
    metadata = obj["metadata"]
    patch = {
        "metadata": {
            "uid": metadata["uid"],
            "resourceVersion": metadata["resourceVersion"],
            "ownerReferences": list(references) or None,
        }
    }
    try:
        return await client.patch(resource, metadata["name"], patch, metadata.get("namespace", ""))
    except NotFoundError:
        return None


def keys_of_owner(kind: str, owners_of_orphan: Callable[[Obj], Iterable[str]]) -> Callable[[Obj], Iterable[str]]:
    """Return the keys to reconcile when a dependent changes: its controller, or the owners that might adopt it."""

    def keys(obj: Obj) -> Iterable[str]:
        reference = get_controller_of(obj)
        if reference is None:
            return owners_of_orphan(obj)
        return [f"{obj['metadata'].get('namespace', '')}/{reference['name']}"] if reference["kind"] == kind else []

    return keys


def own_selection(owner: Mapping[str, Any]) -> Selection:
    """Return what an object's `spec.selector` selects in its namespace."""
    selector = from_label_selector((owner.get("spec") or {}).get("selector"))
    return Selection(selector, (owner["metadata"].get("namespace") or "",))


def matching_owners(owners: Informer, view: Callable[[Any], Obj] = lambda owner: owner) -> Callable[[Obj], list[str]]:
    """Index owners by `spec.selector`, and return a function that finds the keys of those that select an object."""
    owners.add_selector_index(SELECTOR_INDEX, lambda owner: [own_selection(view(owner))])

    def keys(obj: Obj) -> list[str]:
        metadata = obj["metadata"]
        found = owners.selecting(SELECTOR_INDEX, metadata.get("namespace") or "", metadata.get("labels"))
        return [key for owner in found for key in own_key(owner)]

    return keys


def orphans_for(owner: Mapping[str, Any], dependents: Informer) -> list[Obj]:
    """Return objects without a controller, including all that the owner selects. Needs the controller index."""
    orphans = orphans_of(owner["metadata"].get("namespace") or "")
    selects_many = dependents.count(CONTROLLER_INDEX, owner["metadata"]["uid"]) > MANY_OBJECTS
    if selects_many or dependents.count(CONTROLLER_INDEX, orphans) <= FEW_ORPHANS:
        return dependents.by_index(CONTROLLER_INDEX, orphans)
    return without_controller(dependents.select(own_selection(owner)))


def without_controller(objects: Iterable[Obj]) -> list[Obj]:
    """Return the objects that have no controller reference."""
    return [obj for obj in objects if get_controller_of(obj) is None]


def candidates_for(owner: Mapping[str, Any], dependents: Informer) -> list[Obj]:
    """Return the objects that an owner controls or may adopt. Needs the controller index."""
    return dependents.by_index(CONTROLLER_INDEX, owner["metadata"]["uid"]) + orphans_for(owner, dependents)


def is_owned_by(obj: Obj, owner: Mapping[str, Any]) -> bool:
    """Return whether an object has a reference to the owner, which need not be its controller."""
    references = obj["metadata"].get("ownerReferences") or ()
    return any(reference.get("uid") == owner["metadata"]["uid"] for reference in references)
