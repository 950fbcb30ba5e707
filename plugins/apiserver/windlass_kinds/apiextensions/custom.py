"""Build `KindDefinition`s from a CustomResourceDefinition."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Any

import orjson

from windlass.aio.fairness import import_off_loop, spend
from windlass.apimachinery import jsonpath
from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.meta import deep_copy_json, is_being_deleted
from windlass.apimachinery.report import Report
from windlass.apimachinery.schema import ObjectSchema, Structured
from windlass.apimachinery.scheme import Column, KindDefinition, ScalePaths, Strategy
from windlass.apimachinery.structural.correlation import ABSENT
from windlass.apimachinery.structural.structure import (
    EMBEDDED,
    KEEPS_UNKNOWN,
    Schema,
    Structure,
    compile_structure,
    fit,
    unlimited_report,
)
from windlass.apimachinery.table import since
from windlass.apimachinery.types import Obj
from windlass.apis.meta.v1 import ApiObject
from windlass.errors import FieldError, MethodNotAllowedError
from windlass_kinds.structural.defaults import Defaults, defaults_of
from windlass_kinds.structural.number_ranges import range_errors
from windlass_kinds.structural.validation import CompiledSchema

if TYPE_CHECKING:
    from windlass_kinds.cel.rules import Ruled

BLOCKING = frozenset({"FieldValueRequired", "FieldValueTooLong", "FieldValueTooMany", "FieldValueTypeInvalid"})
"""After these errors, a value does not have the form that CEL rules rely on."""
IMPLICIT = frozenset({"apiVersion", "kind", "metadata"})
_VERSION = re.compile(r"v(\d+)(?:(alpha|beta)(\d+))?")
_TYPES: dict[str, Callable[[Any], bool]] = {
    "boolean": lambda value: type(value) is bool,
    "integer": lambda value: type(value) is int,
    "number": lambda value: type(value) in (int, float),
}
_MATURITY = {"alpha": 0, "beta": 1, None: 2}


class CustomObject(ApiObject):
    """A custom resource."""

    class Meta(ApiObject.Meta):
        """Keeps schemas that are created at run time out of marshmallow's registry."""

        register = False


def kinds_of(definition: Obj, *, with_unserved: bool = False) -> list[KindDefinition]:
    """Return the kinds of an established definition: one for each served version, the preferred one first.

    Conversion changes only `apiVersion` here. The registry adds the conversion webhook, if there is one.
    """
    versions = [version for version in definition["spec"]["versions"] if version["served"] or with_unserved]
    versions.sort(key=lambda version: version_rank(version["name"]), reverse=True)
    defaults = _stored_defaults(definition)
    return [_kind_of(definition, version, defaults) for version in versions]


def stored_kind(definition: Obj) -> KindDefinition:
    """Return the kind as it is stored, whether it is served or not."""
    return _kind_of(definition, _storage(definition), _stored_defaults(definition))


def _storage(definition: Obj) -> Obj:
    """Return the version that objects are stored in."""
    versions: list[Obj] = definition["spec"]["versions"]
    return next(version for version in versions if version["storage"])


def _stored_defaults(definition: Obj) -> dict[str, Defaults]:
    """Return the defaults of the versions that have some, by apiVersion: objects may be stored in any."""
    spec = definition["spec"]
    found = {version["name"]: defaults_of(_content(version, defaults=True)) for version in spec["versions"]}
    return {f"{spec['group']}/{name}": defaults for name, defaults in found.items() if defaults}


def _content(version: Obj, *, defaults: bool) -> Structure:
    """Compile a version's schema for whole objects. It ignores `apiVersion`, `kind` and `metadata`."""
    schema = version["schema"]["openAPIV3Schema"]
    properties = {key: part for key, part in (schema.get("properties") or {}).items() if key not in IMPLICIT}
    return compile_structure(
        {**schema, "properties": properties, "additionalProperties": None, EMBEDDED: True}, defaults=defaults
    )


def version_rank(name: str) -> tuple[int, int, int, int, str]:
    """Order versions as Kubernetes does: v2, v1, v1beta2, v1beta1, v1alpha1, then others by name."""
    matched = _VERSION.fullmatch(name)
    if matched is None:
        return (0, 0, 0, 0, "".join(chr(0x10FFFF - ord(letter)) for letter in name) + chr(0x10FFFF))
    return (1, _MATURITY[matched[2]], int(matched[1]), int(matched[3] or 0), "")


class _Conversion:
    """Conversion between versions that differ only in their name.

    Defaults of another version are pruned. Otherwise a client would be warned about unknown fields that it never sent.
    """

    def __init__(self, group: str, version: Obj, storage: str, defaults: Mapping[str, Defaults]) -> None:
        self._shown = f"{group}/{version['name']}"
        self._stored = f"{group}/{storage}"
        self._unrecognized = {name for name, found in defaults.items() if found != defaults.get(self._shown)}
        self._pruning = _content(version, defaults=False) if self._unrecognized else None

    def from_storage(self, obj: Obj) -> Obj:
        """Return a stored object as this version shows it."""
        if self._pruning is not None and obj["apiVersion"] in self._unrecognized:
            obj = fit(self._pruning, obj, Report(""), None)
        return {**obj, "apiVersion": self._shown}

    def to_storage(self, obj: Obj) -> Obj:
        """Return an object of this version as it is stored."""
        return {**obj, "apiVersion": self._stored}


def _conversion(definition: Obj, version: Obj, defaults: Mapping[str, Defaults]) -> _Conversion | None:
    """Return a version's conversion, or None if objects have never been stored in another version."""
    storage = _storage(definition)["name"]
    if {version["name"], storage, *(definition["status"].get("storedVersions") or ())} == {storage}:
        return None
    return _Conversion(definition["spec"]["group"], version, storage, defaults)


def _kind_of(definition: Obj, version: Obj, defaults: Mapping[str, Defaults]) -> KindDefinition:
    spec = definition["spec"]
    accepted = definition["status"]["acceptedNames"]
    schema = version["schema"]["openAPIV3Schema"]
    conversion = _conversion(definition, version, defaults)
    subresources = version.get("subresources") or {}
    return KindDefinition(
        group=spec["group"],
        version=version["name"],
        kind=accepted["kind"],
        plural=accepted["plural"],
        singular=accepted.get("singular") or "",
        namespaced=spec["scope"] == "Namespaced",
        schema=object_schema(accepted["kind"], schema),
        strategy=CustomStrategy(spec, version, terminating=is_being_deleted(definition)),
        short_names=tuple(accepted.get("shortNames") or ()),
        categories=tuple(accepted.get("categories") or ()),
        subresources=tuple(name for name in ("scale", "status") if subresources.get(name) is not None),
        from_storage=conversion.from_storage if conversion else None,
        to_storage=conversion.to_storage if conversion else None,
        custom=True,
        served=version["served"],
        stored_defaults=defaults or None,
    )


def object_schema(name: str, schema: Schema) -> type[ObjectSchema]:
    """Create the marshmallow schema of a kind's objects."""
    structure = compile_structure(schema)
    defaults = dict(structure.defaults)
    wanted = schema.get("required") or ()
    fields: dict[str, Any] = {
        key: Structured(part.schema.get("description") or "", part, required=key in wanted, default=defaults.get(key))
        for key, part in structure.properties.items()
        if key not in IMPLICIT
    }
    for key, field in fields.items():
        field.data_key = key
    attributes = {
        **{f"field_{key}": field for key, field in fields.items()},
        "__doc__": schema.get("description"),
        "__module__": __name__,
        "openapi_prefix": "",  # it is published under its own group
        "keeps_unknown": bool(schema.get(KEEPS_UNKNOWN)),
    }
    return type(name, (CustomObject,), attributes)


class CustomStrategy(Strategy):
    """Behaviour of custom resources, as their definition declares it."""

    allow_unconditional_update = False
    has_generation = True

    def __init__(self, spec: Obj, version: Obj, *, terminating: bool) -> None:
        subresources = version.get("subresources") or {}
        self._schema: Schema = _without_type_fields(version["schema"]["openAPIV3Schema"])
        self._whole = CompiledSchema(self._schema)
        self._properties_only = CompiledSchema({"properties": self._schema["properties"]})
        self._has_status = subresources.get("status") is not None
        self._first_status = _default_of(self._schema["properties"].get("status") or {})
        self._terminating = terminating
        encoded = orjson.dumps(self._schema)
        self._has_rules = b'"x-kubernetes-validations"' in encoded
        self._schema_bytes = len(encoded)
        self._has_ranges = b'"int32"' in encoded or b'"float"' in encoded
        self._rules: Ruled | None = None
        self._compares = False
        self._fields = {
            selectable["jsonPath"][1:]: selectable["jsonPath"] for selectable in version.get("selectableFields") or ()
        }
        self.deprecation = _deprecation(spec, version) if version.get("deprecated") else ""
        self.columns: Sequence[Column] = [_column(column) for column in version.get("additionalPrinterColumns") or ()]
        scale = subresources.get("scale")
        if scale is not None:
            self.scale = ScalePaths(
                scale["specReplicasPath"], scale["statusReplicasPath"], scale.get("labelSelectorPath") or ""
            )

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the status if it is a subresource. Raises 405 while the definition is being deleted."""
        if self._terminating:
            raise MethodNotAllowedError("create not allowed while custom resource definition is terminating")
        if self._has_status:
            super().prepare_for_create(obj)
            if self._first_status is not None:
                obj["status"] = deep_copy_json(self._first_status)

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep the status if it is a subresource."""
        if self._has_status:
            super().prepare_for_update(new, old)

    def is_new_generation(self, new: Obj, old: Obj) -> bool:
        """Count changes of everything except the metadata and a status subresource."""
        left_out = {"metadata", "status"} if self._has_status else {"metadata"}
        return any(new.get(key) != old.get(key) for key in (new.keys() | old.keys()) - left_out)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Validate against the schema, and then against the CEL rules if the object has the form that they rely on."""
        return self._all_errors(obj, ABSENT)

    def unsettled(self, found: list[FieldError], new: Obj, old: Obj) -> list[FieldError]:  # noqa: ARG002
        """Ignore the errors of unchanged values. Validates again, because the known errors may have hidden others."""
        return self._all_errors(_with_names_only(new), _with_names_only(old))

    def validate_create(self, obj: Obj) -> list[FieldError]:
        """Evaluate the transition rules that also apply to new objects."""
        return self._rule_errors(obj, ABSENT, changes=True) if self._has_rules else []

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Evaluate the transition rules."""
        return self._rule_errors(new, old, changes=True) if self._has_rules else []

    def _all_errors(self, obj: Obj, old: Obj) -> list[FieldError]:
        found = self._schema_errors(obj, old)
        if self._has_ranges:
            found += range_errors(self._schema, obj, None if old is ABSENT else old)
        return found if _blocks(found) or not self._has_rules else [*found, *self._rule_errors(obj, old, changes=False)]

    def _schema_errors(self, obj: Obj, old: Obj) -> list[FieldError]:
        """Validate against the schema. A status update is not subject to the constraints on the whole object."""
        whole = old is ABSENT or self.is_new_generation(obj, old)
        found = (self._whole if whole else self._properties_only).validate(obj, old=old)
        return [*found, *_scale_errors(self.scale, obj, old)] if self.scale and not found else found

    def _rule_errors(self, obj: Obj, old: Obj, *, changes: bool) -> list[FieldError]:
        import_off_loop("windlass_kinds.cel")
        from windlass_kinds.cel import rules  # noqa: PLC0415 - few schemas have rules

        if self._rules is None:
            spend(self._schema_bytes // 10)
            compiled = rules.compile_rules(self._schema, root=True)
            self._compares = compiled is not None and compiled.compares
            self._rules = compiled  # last, because another thread may be validating
        if self._rules is None or (changes and (not self._compares or _blocks(self._schema_errors(obj, old)))):
            return []
        return rules.evaluate_rules(self._rules, obj, old, changes=changes)

    def selectable_fields(self, obj: Obj) -> Mapping[str, str]:
        """Return the definition's selectable fields."""
        return {name: _text(jsonpath.first(path, obj)) for name, path in self._fields.items()}


def _scale_errors(scale: ScalePaths, obj: Obj, old: Obj) -> Iterator[FieldError]:
    """Check the changed values that the `scale` subresource reads."""
    for path in filter(None, (scale.spec_replicas, scale.status_replicas, scale.selector)):
        value = jsonpath.first(path, obj)
        if value is None or (old is not ABSENT and value == jsonpath.first(path, old)):
            continue
        if path == scale.selector:
            if type(value) is not str:
                yield invalid(path[1:], value, "must be a string")
        elif type(value) is not int or not 0 <= value < 2**31:
            yield invalid(path[1:], value, "should be a non-negative 32-bit integer")


def _default_of(schema: Schema) -> Any:
    return fit(compile_structure(schema), schema["default"], unlimited_report(), None) if "default" in schema else None


def _blocks(found: list[FieldError]) -> bool:
    return any(error.reason in BLOCKING for error in found)


def _with_names_only(obj: Obj) -> Obj:
    """Return an object without the metadata that schemas cannot read, so that a finalizer can always be removed."""
    return {
        **obj,
        "metadata": {key: value for key, value in obj["metadata"].items() if key in ("name", "generateName")},
    }


def _without_type_fields(schema: Schema) -> Schema:
    """Omit the fields that the registry validates for every object. Constraints on the name are kept."""
    properties = {
        key: part for key, part in (schema.get("properties") or {}).items() if key not in ("apiVersion", "kind")
    }
    wanted = [key for key in schema.get("required") or () if key not in IMPLICIT]
    return {**schema, "properties": properties, "required": wanted}


def _deprecation(spec: Obj, version: Obj) -> str:
    default_text = f"{spec['group']}/{version['name']} {spec['names']['kind']} is deprecated"
    return version.get("deprecationWarning") or default_text


def _text(value: Any) -> str:
    if value is None:
        return ""
    return value if isinstance(value, str) else orjson.dumps(value).decode()


def _column(declared: Obj) -> Column:
    return Column(
        declared["name"],
        _cell(declared["jsonPath"], declared["type"]),
        type=declared["type"],
        format=declared.get("format") or "",
        priority=declared.get("priority") or 0,
        description=declared.get("description") or "",
    )


def _cell(path: str, wanted: str) -> Callable[[Obj, datetime], Any]:
    """Return a column's function, which yields a value of the declared type, or None."""

    def cell(obj: Obj, now: datetime) -> Any:
        try:
            found = jsonpath.find(path, obj)
            if not found or found[0] is None:
                return None
            if wanted == "date":
                return since(found[0], now)
        except ValueError, TypeError:
            return None
        if wanted == "string":
            return _text(found[0])  # as in Kubernetes, also if the path has more matches
        return found[0] if _TYPES[wanted](found[0]) else None

    return cell
