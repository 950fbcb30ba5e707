"""Apply an object for its owner, without taking over one that belongs to a user or to another controller."""

from collections.abc import Mapping
from copy import deepcopy
from dataclasses import KW_ONLY, dataclass

from windlass.apimachinery.meta import OPERATOR_PREFIX, annotations_of, get_controller_of
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjView
from windlass.client.client import Client
from windlass.client.informer import Informer
from windlass.errors import NotFoundError, WindlassError

KEPT_FOR = f"{OPERATOR_PREFIX}kept.for"
"""An annotation that names the owner of an object that outlasts it. No operator's own annotation has a dot."""


class NotOwnedError(WindlassError):
    """The object exists, and the operator has not created it for this owner."""


@dataclass(frozen=True, slots=True)
class Ownership:
    """For whom an operator applies an object. `reference` is to the owner, and `manager` is the field manager."""

    reference: Obj
    manager: str
    _: KW_ONLY
    adopt: bool
    keep: bool

    def marked(self, metadata: ObjView) -> Obj:
        """Return metadata that names the owner. The garbage collector follows only a reference."""
        if self.keep:
            return {**metadata, "annotations": {**metadata.get("annotations", {}), KEPT_FOR: _identity(self.reference)}}
        return {**metadata, "ownerReferences": [*metadata.get("ownerReferences", ()), self.reference]}


class Applied:
    """What was last applied for one owner. A handler that runs often then sends no request while nothing changes."""

    def __init__(self, informers: Mapping[Resource, Informer]) -> None:
        self._informers = informers
        self._last: dict[tuple[Resource, str, str], tuple[Obj, Obj]] = {}

    def unchanged(self, resource: Resource, wanted: Obj) -> Obj | None:
        """Return the last result, if the manifest is the same and the cache shows no later change of the object."""
        key = _key(resource, wanted)
        if key not in self._last:
            return None
        manifest, result = self._last[key]
        cached = self._informers[resource].get(*key[1:])
        is_current = (
            cached is not None and cached["metadata"]["resourceVersion"] == result["metadata"]["resourceVersion"]
        )
        return deepcopy(result) if is_current and manifest == wanted else None

    def record(self, resource: Resource, wanted: Obj, result: Obj) -> None:
        """Remember an apply, and forget the objects that were deleted."""
        self._last = {key: last for key, last in self._last.items() if self._informers[key[0]].get(*key[1:])}
        if resource in self._informers:
            self._last[_key(resource, wanted)] = deepcopy((wanted, result))


def _key(resource: Resource, obj: Obj) -> tuple[Resource, str, str]:
    return resource, obj["metadata"].get("namespace", ""), obj["metadata"]["name"]


async def apply_owned(client: Client, resource: Resource, wanted: Obj, ownership: Ownership, *, once: bool) -> Obj:
    """Apply a manifest that `ownership` has marked. Raises NotOwnedError and ApiError."""
    metadata = wanted["metadata"]
    manager = ownership.manager
    try:
        existing = await client.get(resource, metadata["name"], metadata.get("namespace", ""))
    except NotFoundError:
        return await _create(client, resource, wanted, manager)
    _check_owner(existing, ownership)
    if once:
        return await _renew_mark(client, resource, existing, ownership)
    # The UID keeps the apply from reaching a new object of the same name.
    same_object = {**wanted, "metadata": {**metadata, "uid": existing["metadata"]["uid"]}}
    return await client.apply(resource, same_object, field_manager=manager)


async def _create(client: Client, resource: Resource, wanted: Obj, manager: str) -> Obj:
    """Create an object. An apply cannot require that it is new, so one that meets an existing object is undone."""
    applied = await client.apply(resource, wanted, field_manager=manager, force=False)
    if _writers(applied) <= {manager}:
        return applied
    identity = {key: applied["metadata"][key] for key in ("name", "namespace", "uid") if key in applied["metadata"]}
    nothing = {"apiVersion": applied["apiVersion"], "kind": applied["kind"], "metadata": identity}
    await client.apply(resource, nothing, field_manager=manager)
    raise NotOwnedError(f"{applied['kind']} {identity['name']} was created by somebody else at the same time")


async def _renew_mark(client: Client, resource: Resource, existing: Obj, ownership: Ownership) -> Obj:
    """Change only the owner of an object. With a reference to a deleted owner, it would be deleted too."""
    metadata = existing["metadata"]
    references = metadata.get("ownerReferences") or []
    others = [reference for reference in references if not reference.get("controller")]
    mark = ownership.marked({"ownerReferences": others, "annotations": {KEPT_FOR: None}})
    controller = get_controller_of(existing)
    present = (controller["uid"] if controller else None, annotations_of(existing).get(KEPT_FOR))
    if present == (None if ownership.keep else ownership.reference["uid"], mark["annotations"][KEPT_FOR]):
        return existing
    changes = {"metadata": {**mark, "resourceVersion": metadata["resourceVersion"]}}
    return await client.patch(resource, metadata["name"], changes, metadata.get("namespace", ""))


def _check_owner(existing: Obj, ownership: Ownership) -> None:
    title = f"{existing['kind']} {existing['metadata']['name']}"
    controller = get_controller_of(existing)
    owner = _identity(controller) if controller else annotations_of(existing).get(KEPT_FOR)
    if owner is None:
        # An object that only this operator has written has lost its reference, as in an orphaning delete.
        if not ownership.adopt and _writers(existing) != {ownership.manager}:
            raise NotOwnedError(
                f"{title} already exists, and this operator has not created it. Delete it, choose another name, or let "
                "the handler call own(..., adopt=True)"
            )
    elif owner != _identity(ownership.reference):
        kind_and_name = owner.partition("/")[2].replace("/", " ")
        raise NotOwnedError(f"{title} already exists, and belongs to {kind_and_name}. Choose another name")


def _identity(reference: ObjView) -> str:
    """Return an owner's `GROUP/KIND/NAME`. A deleted owner's successor takes over what it has left."""
    return f"{reference['apiVersion'].rpartition('/')[0]}/{reference['kind']}/{reference['name']}"


def _writers(obj: Obj) -> set[str]:
    """Return the field managers of an object, without those of its status."""
    entries = obj["metadata"].get("managedFields") or ()
    return {entry.get("manager", "") for entry in entries if not entry.get("subresource")}
