"""Adjust the operands of a server-side apply, in the order: `stringData`, kubectl's fields, unions."""

from collections.abc import Callable

from windlass.apimachinery.apply.applying import Conflict, Operands, manager_text, with_parents
from windlass.apimachinery.apply.fieldset import (
    LEAF,
    SELF,
    FieldSet,
    difference,
    intersection,
    paths,
    recursive_difference,
    union,
    union_of,
)
from windlass.apimachinery.apply.managers import APPLY, UPDATE, Entry, Writer
from windlass.apimachinery.apply.shapes import compare
from windlass.apimachinery.decoding.decode import decode
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.scheme import KindDefinition
from windlass.objects import annotations_of
from windlass.registry.generic.applying import conflict_error
from windlass.registry.generic.managedfields import shape_for
from windlass.wording import shortened
from windlass_api.manifests.conflicts import MAX_LISTED
from windlass_api.manifests.declared import LAST_APPLIED
from windlass_api.manifests.merging import handover, string_data, unions
from windlass_api.manifests.merging.handover import Claim, is_kubectl_apply, is_manual, is_original

_RECORD: FieldSet = {"f:metadata": {"f:annotations": {f"f:{LAST_APPLIED}": LEAF}}}


class Rules:
    """The `before_merge` of one apply. `warnings` are those of its last attempt.

    Only with `succeeds_kubectl` does the file take over from kubectl and Windlass's other commands.
    """

    def __init__(self, manager: str, *, force: bool, succeeds_kubectl: bool) -> None:
        self._manager = manager
        self._force = force
        self._succeeds_kubectl = succeeds_kubectl
        self.warnings: list[str] = []

    def __call__(self, kind: KindDefinition, operands: Operands) -> Operands:
        """Return what to merge. Raises ConflictError if the file displaces another manager's field."""
        if _is_secret(kind):
            operands = operands._replace(config=string_data.with_data(operands.config))
        if not operands.live:
            return operands
        draft = _Draft(kind, operands, self._manager)
        if _is_secret(kind):
            draft.own_string_data()
        self.warnings = draft.take_over() if self._succeeds_kubectl else []
        draft.resolve_unions(force=self._force)
        if _is_secret(kind):
            draft.remove_last_keys()
        return draft.operands()


class _Draft:
    """The operands while they are adjusted.

    Others keep the fields that they share with the file, so that releasing the object leaves what they have set.
    """

    def __init__(self, kind: KindDefinition, operands: Operands, manager: str) -> None:
        self._kind = kind
        self._shape = shape_for(kind)
        self._live, self._config, entries = operands
        self._entries = [dict(entry) for entry in entries]
        self._writer = Writer(manager, APPLY, kind.api_version)
        self._mine = next(filter(self._writer.owns, self._entries), None)
        self._others = [entry for entry in self._entries if entry is not self._mine]
        self._claimed: FieldSet = self._mine["fieldsV1"] if self._mine else {}
        self._applied = self._shape.extract(self._config, added=False) or {}
        self._claim = Claim.PATCH

    def operands(self) -> Operands:
        """Return the result. The apply removes the claimed fields that the file lacks and that nobody else owns."""
        if self._mine:
            self._mine["fieldsV1"] = self._claimed
        elif difference(self._claimed, self._applied):
            self._entries.append(self._writer.entry(self._claimed, ""))
        return Operands(self._live, self._config, self._entries)

    def own_string_data(self) -> None:
        """Own the keys that the file had in `stringData`. As in any apply, those that it has overwrite `data`."""
        self._claimed = union(self._claimed, string_data.written_keys(self._claimed))
        if self._others:
            self._disown(lambda _entry: True, intersection(string_data.written_keys(self._applied), self._changed()))

    def remove_last_keys(self) -> None:
        """Remove the last keys of the file one by one. The apply would remove all of `data`, also unowned keys."""
        if "f:data" not in self._claimed or "f:data" in self._applied:
            return
        theirs = union_of(map(self._fields_of, self._others)).get("f:data", {})
        keys = {step: LEAF for step in self._claimed["f:data"] if step != SELF and step not in theirs}
        if keys:
            self._live = self._shape.prune(self._live, {"f:data": keys})
        self._claimed = recursive_difference(self._claimed, {"f:data": LEAF})

    def take_over(self) -> list[str]:
        """Let the file change what kubectl has applied, and remove what leaves it. Return warnings."""
        manual = [entry for entry in self._others if is_manual(entry) and self._is_comparable(entry)]
        if not manual or (self._mine and not self._is_comparable(self._mine)):
            return []
        if self._claimed == self._applied and not self._changes_any(manual) and not self._has_recorded_secret():
            return []
        changed = self._changed(with_defaults=True)
        recorded = self._recorded()
        original = union_of([recorded, *map(self._fields_of, filter(is_original, manual))])
        all_manual = union_of([original, *map(self._fields_of, manual)])
        fields = handover.Fields(original, all_manual, union(self._claimed, self._applied), changed)
        self._claim = handover.claim_of(self._kind, self._live, self._config, fields)
        return [] if self._claim is Claim.PATCH else self._succeed(manual, recorded, changed)

    def _succeed(self, manual: list[Entry], recorded: FieldSet, changed: FieldSet) -> list[str]:
        for entry in manual:
            entry["fieldsV1"] = self._fields_of(entry)
        appliers = list(filter(is_kubectl_apply, manual))
        # A client-side apply also owns the defaults, so only its record shows what its file had.
        their_file = union_of([recorded, *(entry["fieldsV1"] for entry in appliers if entry["operation"] == APPLY)])
        their_file = difference(their_file, _RECORD) if appliers else {}
        warnings = self._overwrite_warnings(appliers, intersection(their_file, changed))
        # Only at the first apply. Later, they have been in use beside the file, and may never have been in it.
        if self._claim is Claim.WHOLE and not self._mine:
            unedited = union_of(entry["fieldsV1"] for entry in manual if is_original(entry))
            self._claimed = intersection(their_file, with_parents(unedited))
        leaving = handover.leaving_fields(self._claimed, self._applied)
        for entry in manual:
            entry["fieldsV1"] = handover.without_leaving(self._shape, entry["fieldsV1"], self._claimed, leaving)
        self._disown(is_kubectl_apply, self._changed())
        # `kubectl apply` leaves the values that it does not change with `kubectl create`.
        self._disown(is_original, intersection(their_file, changed))
        if intersection(recorded, union(changed, leaving)) or self._records_other_secret():
            self._drop_record()
        return warnings

    def resolve_unions(self, *, force: bool) -> None:
        """Remove the fields that the file's exclude. Raises ConflictError if they are another manager's."""
        is_same = self._claimed == self._applied
        leaving = {} if is_same else handover.leaving_fields(self._claimed, self._applied)
        displaced = unions.displaced_fields(self._kind, self._shape, unions.Part(self._live, self._config, leaving))
        if not displaced:
            return
        fields = union_of(one.fields for one in displaced)
        defaults = union_of(one.fields for one in displaced if one.is_default)
        for entry in self._others:
            if is_kubectl_apply(entry) and self._claim is not Claim.PATCH:
                entry["fieldsV1"] = recursive_difference(entry["fieldsV1"], fields)
            elif is_original(entry) and entry["operation"] == UPDATE:
                entry["fieldsV1"] = recursive_difference(entry["fieldsV1"], defaults)
        if not force and self._conflicts(fields):
            # The caller decides by the list whether to force the apply, so it must be complete.
            raise conflict_error(self._conflicts(union(fields, self._changed(with_defaults=True))))
        for entry in self._others:
            entry["fieldsV1"] = recursive_difference(entry["fieldsV1"], fields)
        self._live = self._shape.prune(self._live, fields)

    def _changed(self, *, with_defaults: bool = False) -> FieldSet:
        """Return the fields that the file changes. Without its defaults, an atomic value such as `fieldRef` differs."""
        merged = self._shape.merge(self._live, self._config)
        if with_defaults and merged != self._live:
            decoded = decode(self._kind.schema, deep_copy_json(merged))
            if not decoded.errors:
                merged = decoded.obj
                self._kind.strategy.default(merged)
        changed = compare(self._shape, self._live, merged).changed or {}
        return {step: node for step, node in changed.items() if step != "f:stringData" or not _is_secret(self._kind)}

    def _changes_any(self, entries: list[Entry]) -> bool:
        changed = self._changed()
        return any(intersection(changed, entry["fieldsV1"]) for entry in entries)

    def _conflicts(self, fields: FieldSet) -> list[Conflict]:
        return [
            Conflict(manager_text(entry), path)
            for entry in self._others
            for path in paths(intersection(with_parents(entry["fieldsV1"]), fields))
        ]

    def _disown(self, applies_to: Callable[[Entry], bool], fields: FieldSet) -> None:
        for entry in filter(applies_to, self._others):
            entry["fieldsV1"] = difference(entry["fieldsV1"], fields)

    def _is_comparable(self, entry: Entry) -> bool:
        """Return whether an entry's paths are those of the file's version."""
        return bool(entry["apiVersion"] == self._kind.api_version)

    def _fields_of(self, entry: Entry) -> FieldSet:
        fields: FieldSet = entry["fieldsV1"]
        return string_data.as_stored(fields) if _is_secret(self._kind) else fields

    def _overwrite_warnings(self, appliers: list[Entry], fields: FieldSet) -> list[str]:
        """Warn about the values that kubectl has changed since the file was last applied."""
        theirs = union_of(entry["fieldsV1"] for entry in appliers)
        overwritten = intersection(difference(theirs, self._claimed), fields) if self._mine else {}
        listed = shortened([path.removeprefix(".") for path in paths(overwritten)], MAX_LISTED)
        return [f"the file replaces what `kubectl apply` had set: {listed}"] if overwritten else []

    def _recorded(self) -> FieldSet:
        """Return the fields of the file in kubectl's last-applied annotation."""
        last = handover.last_applied(self._kind, self._live)
        fields = self._shape.extract(last, added=False) or {}
        fields = difference(fields, {"f:metadata": {"f:annotations": LEAF}})  # kubectl records an empty map
        return string_data.as_stored(fields) if _is_secret(self._kind) else fields

    def _has_recorded_secret(self) -> bool:
        return _is_secret(self._kind) and LAST_APPLIED in annotations_of(self._live)

    def _records_other_secret(self) -> bool:
        """Return whether the annotation has a value that the Secret no longer has."""
        if not self._has_recorded_secret():
            return False
        recorded = string_data.with_data(handover.last_applied(self._kind, self._live)).get("data") or {}
        return not recorded.items() <= (self._live.get("data") or {}).items()

    def _drop_record(self) -> None:
        """Remove kubectl's last-applied annotation, unless a tool such as Argo CD maintains it."""
        if all(is_manual(entry) for entry in self._others if intersection(entry["fieldsV1"], _RECORD)):
            self._disown(is_manual, _RECORD)
            self._live = self._shape.prune(self._live, _RECORD)


def _is_secret(kind: KindDefinition) -> bool:
    return (kind.group, kind.kind) == ("", "Secret")
