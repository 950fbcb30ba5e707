"""Track field ownership across the versions of a kind.

An entry of `managedFields` names fields in the version that its manager wrote. As in Kubernetes, entries are never
rewritten. Instead, the object is converted to the entry's version before and after a write, and compared there.
Entries of an unknown version, or of a custom resource without a conversion webhook, are compared by their paths.
"""

from collections.abc import Callable, Sequence

from windlass.apimachinery.apply.fieldset import SELF, FieldSet, intersection, recursive_difference, union
from windlass.apimachinery.apply.managers import Entry
from windlass.apimachinery.apply.shapes import Comparison, FieldsShape, compare
from windlass.apimachinery.apply.steps import FIELD, KEY
from windlass.apimachinery.decoding.outdated import decode_update
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, ConflictError
from windlass.registry.conversion import convert_now, with_changes


class Versions:
    """The versions of a kind, for a write in one of them. `shape_of` returns the fields that the write can own."""

    def __init__(self, kind: KindDefinition, shape_of: Callable[[KindDefinition], FieldsShape]) -> None:
        self._kind = kind
        self._kinds = {version.api_version: version for version in kind.versions}
        self._shape_of = shape_of
        # A webhook's error may be an outage, so it does not show that a version cannot represent the object.
        self._has_webhook = any(version.conversion is not None for version in kind.versions)

    def differences(self, old: Obj, new: Obj, entries: Sequence[Entry], *, force: bool) -> dict[str, Comparison]:
        """Return how a write changes an object in each other version that has an owner.

        A version that cannot represent the object is omitted. Without `force`, raises ConflictError if this write
        causes that, because it may overwrite the owner's fields.
        """
        found: dict[str, Comparison] = {}
        others = self._others(self._kind, entries)
        if not others or old == new or _has_new_errors(self._kind, new, old):  # validation rejects such a write
            return found
        for other in others:
            before = None
            try:
                before = _convert(old, self._kind, other)
                found[other.api_version] = compare(self._shape_of(other), before, _convert(new, self._kind, other))
            except ApiError as error:
                if (before is not None or self._has_webhook) and not force:
                    raise ConflictError(
                        f"cannot check for conflicts with the managers that use {other.api_version}: {error}. "
                        "Force the apply to skip the check"
                    ) from error
        return found

    def prune(self, obj: Obj, fields: FieldSet, api_version: str, owners: Sequence[Entry]) -> Obj:
        """Remove `fields`, which are paths in `api_version`, except those that an owner's fields are converted from."""
        source = self._kinds.get(api_version, self._kind)
        shape = self._shape_of(source)
        others = self._others(source, owners)
        if not others and source.api_version == self._kind.api_version:
            return dict(shape.prune(obj, fields))
        try:
            whole = _convert(obj, self._kind, source)
            views = [(other, _convert(whole, source, other)) for other in others]
        except ApiError:
            if self._has_webhook:
                raise
            return obj

        def can_remove(candidate: FieldSet) -> bool:
            pruned = shape.prune(whole, candidate)
            try:
                return not _has_new_errors(source, pruned, whole) and not any(
                    self._affects(owners, other, before, _convert(pruned, source, other)) for other, before in views
                )
            except ApiError:
                return False

        pruned = shape.prune(whole, _largest_part(fields, can_remove))
        before, after = (_convert(variant, source, self._kind) for variant in (whole, pruned))
        return dict(with_changes(obj, before, after))

    def _others(self, kind: KindDefinition, entries: Sequence[Entry]) -> list[KindDefinition]:
        used = {entry["apiVersion"] for entry in entries} - {kind.api_version}
        return [kind for name, kind in self._kinds.items() if name in used]

    def _affects(self, owners: Sequence[Entry], kind: KindDefinition, old: Obj, new: Obj) -> bool:
        """Return whether a field that is owned in the version of `kind` differs between two objects."""
        changed, removed = compare(self._shape_of(kind), old, new)
        owned = (entry["fieldsV1"] for entry in owners if entry["apiVersion"] == kind.api_version)
        return any(
            intersection(field_set, changed or {}) or recursive_difference(field_set, removed or {}) != field_set
            for field_set in owned
        )


def _convert(obj: Obj, source: KindDefinition, target: KindDefinition) -> Obj:
    """Return an object in another version. Raises ApiError."""
    if source.api_version == target.api_version:
        return obj
    return convert_now([obj], source, target)[0]


def _has_new_errors(kind: KindDefinition, new: Obj, old: Obj) -> bool:
    errors = decode_update(kind.schema, new, old).errors
    return bool(errors) and not set(errors) <= set(decode_update(kind.schema, old, old).errors)


def _largest_part(fields: FieldSet, is_allowed: Callable[[FieldSet], bool]) -> FieldSet:
    """Return as much of a set as is allowed.

    A part that is not is halved, because each check converts the whole object.
    """
    allowed: FieldSet = {}
    pending: list[tuple[tuple[str, ...], list[tuple[str, FieldSet]]]] = [((), list(fields.items()))]
    for path, nodes in pending:
        part = dict(nodes)
        for step in reversed(path):
            part = {step: part}
        if is_allowed(union(allowed, part)):
            allowed = union(allowed, part)
        elif half := len(nodes) // 2:
            pending += [(path, nodes[:half]), (path, nodes[half:])]
        else:
            for parent, node in nodes:
                if children := [(step, child) for step, child in node.items() if not _identifies(step, parent)]:
                    pending.append(((*path, parent), children))
    return allowed


def _identifies(step: str, parent: str) -> bool:
    """Return whether a step leads to its parent itself, or to a key of that list item."""
    return step == SELF or (parent.startswith(KEY) and f'"{step.removeprefix(FIELD)}":' in parent)
