r"""Declare the fields of a kind: marshmallow schemas with the extra metadata that the Kubernetes API needs.

    class ContainerPort(ObjectSchema):
        "A port that a container listens on."

        container_port = Int("Number of the port in the pod's network.", required=True, minimum=1, maximum=65535)
        host_ip = Str("Address of the host to bind to.", data_key="hostIP")
        protocol = Str("Transport protocol.", default="TCP", enum=("TCP", "UDP", "SCTP"))

Attribute names are snake_case and become camelCase on the wire by `camel_case`; give `data_key` where that is not the
wire name. The class docstring's first line is the type's description in OpenAPI. `openapi_name` names the published
definition (`io.k8s.api.core.v1.ContainerPort`); `openapi_prefix` on a module's own base class saves repeating it. A
built-in schema gets its prefix from `OPENAPI_PREFIX` in its module or in the nearest package above it.

`Schema().load` is ordinary marshmallow deserialization. The API server uses `windlass.apimachinery.decoding` instead,
which compiles the same declarations and is faster. It also gives built-in kinds the zero values of their Go types.
`windlass.apimachinery.openapi` publishes the declarations.
"""

import binascii
import copy
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from functools import lru_cache
from types import MappingProxyType
from typing import Any, ClassVar

import marshmallow
from marshmallow import fields, validate

from windlass.apimachinery import field_errors, quantity
from windlass.apimachinery.report import Report
from windlass.apimachinery.structural.structure import Structure, fit
from windlass.apimachinery.types import BUILT_IN_MODULES
from windlass.caches import transient
from windlass.clock import rfc3339, rfc3339_micro
from windlass.errors import FieldError
from windlass.schema_hooks import InheritingSchema

FieldCheck = Callable[[Any, str], Sequence[FieldError]]
"""A check of one value: takes the value and its path, and returns the errors."""

_TIME = re.compile(r"\d{4}-\d\d-\d\d[Tt]\d\d:\d\d:\d\d(\.\d{1,9})?([Zz]|[+-]\d\d:\d\d)", re.ASCII)


def camel_case(name: str) -> str:
    """Turn `host_network` into `hostNetwork`; a trailing underscore (`from_`) is dropped."""
    head, *tail = name.rstrip("_").split("_")
    return head + "".join(part.capitalize() for part in tail)


def _run_checks(checks: Sequence[FieldCheck], value: Any, path: str) -> None:
    messages: dict[str, list[str]] = {}
    for error in (error for check in checks for error in check(value, path)):
        messages.setdefault(error.field, []).append(error.message)
    if messages:
        raise marshmallow.ValidationError(messages)


def _as_check(validator: Callable[[Any], Any]) -> FieldCheck:
    def check(value: Any, path: str) -> list[FieldError]:
        try:
            validator(value)
        except marshmallow.ValidationError as error:
            return [field_errors.invalid(path, value, str(message)) for message in error.messages]
        return []

    return check


class ApiField(fields.Field[Any]):
    """Common part of every field.

    `description`: one sentence for `kubectl explain`. `default`: constant filled in when absent (copied). `checks` and
    marshmallow's `validate`: further checks. `patch_strategy`/`patch_merge_key`: strategic merge (`merge`, `replace`,
    `retainKeys`, combined by comma). `list_type`/`list_map_keys`: server-side apply. `immutable`: may not be changed or
    removed once set. List items and map entries may still be added and removed; items are matched by their merge keys,
    or else by position. An explicit null counts as absent, as in Kubernetes. In a built-in kind so does an empty string
    or list, so `required` rejects it; with `allow_empty`, the field is only published as required.
    """

    openapi_type: ClassVar[str] = "object"
    openapi_format: ClassVar[str] = ""
    json_types: ClassVar[tuple[type, ...]] = ()
    """The Python types of acceptable values; empty for any."""
    zero: ClassVar[Any] = None
    """What a null means as a list item or a map value; None if the item is dropped."""
    keeps_empty = False
    """Set on the few lists and maps of built-in kinds where Kubernetes rejects an empty one but accepts none."""
    origin: fields.Field[Any] | None = None
    """The marshmallow field that this one was translated from; see `windlass.apimachinery.plain`."""
    published: Mapping[str, Any] = MappingProxyType({})
    """The OpenAPI keywords of `origin`."""

    def __init__(  # noqa: PLR0913
        self,
        description: str,
        *,
        data_key: str | None = None,
        required: bool = False,
        default: Any = None,
        checks: Sequence[FieldCheck] = (),
        immutable: bool = False,
        allow_empty: bool = False,
        validate: Callable[[Any], Any] | Sequence[Callable[[Any], Any]] = (),
    ) -> None:
        super().__init__(
            data_key=data_key,
            required=required and default is None,
            allow_none=True,
            load_default=marshmallow.missing if default is None else lambda: copy.deepcopy(default),
            error_messages={"required": "Required value"},
        )
        self.description = description
        self.default_value = default
        # A required field with a default is never missing here, but OpenAPI still publishes it as required.
        self.published_required = required
        self.checks = (*checks, *map(_as_check, [validate] if callable(validate) else validate))
        self.immutable = immutable
        self.allow_empty = allow_empty

    def deserialize(
        self, value: Any, attr: str | None = None, data: Mapping[str, Any] | None = None, **kwargs: Any
    ) -> Any:
        """Load one value. Null counts as absent, and a default object gets its own defaults."""
        if value is None or value is marshmallow.missing:
            default = super().deserialize(marshmallow.missing, attr, data, **kwargs)
            try:
                return self._load(default) if isinstance(default, dict | list) else default
            except marshmallow.ValidationError as error:
                return error.valid_data  # a default may lack required fields: a status update needs no spec
        if self.json_types and type(value) not in self.json_types:
            raise marshmallow.ValidationError(f"Not a valid {self.openapi_format or self.openapi_type}.")
        loaded = super().deserialize(self._load(value), attr, data, **kwargs)
        _run_checks(self.checks, loaded, attr or "")
        return loaded

    def _load(self, value: Any) -> Any:
        return copy.deepcopy(value)


class CanonicalText(ApiField):
    """A string that is stored in a canonical form."""

    def canonical(self, text: str) -> str:
        """Return the canonical form. Raises ValueError with a message for the client."""
        raise NotImplementedError

    def _load(self, value: Any) -> Any:
        try:
            return self.canonical(str(value))
        except ValueError as error:
            raise marshmallow.ValidationError(str(error)) from None


class Str(ApiField):
    """A string. `enum` closes the set of values; `pattern` must match fully; lengths count characters."""

    openapi_type = "string"
    json_types = (str,)
    zero = ""

    def __init__(
        self,
        description: str,
        *,
        enum: Sequence[str] = (),
        pattern: str | None = None,
        min_length: int = 0,
        max_length: int | None = None,
        **kwargs: Any,
    ) -> None:
        super().__init__(description, **kwargs)
        self.enum = tuple(enum)
        self.pattern = re.compile(pattern) if pattern else None
        self.min_length = min_length
        self.max_length = max_length

    def _load(self, value: Any) -> Any:
        validate.Length(self.min_length, self.max_length)(value)
        if value or self.required:  # Kubernetes treats an empty optional string as absent
            if self.enum:
                validate.OneOf(self.enum)(value)
            if self.pattern and not self.pattern.fullmatch(value):
                raise marshmallow.ValidationError(f"Must match {self.pattern.pattern}.")
        return value


class Bytes(CanonicalText, Str):
    """Base64 text (OpenAPI format `byte`)."""

    openapi_format = "byte"

    def canonical(self, text: str) -> str:
        """Remove line breaks."""
        text = text.replace("\n", "").replace("\r", "")
        try:
            if text:
                binascii.a2b_base64(text, strict_mode=True)
        except ValueError as error:
            raise ValueError(f"illegal base64 data: {error}") from None
        return text


class Time(CanonicalText, Str):
    """An RFC 3339 time in whole seconds (`metav1.Time`)."""

    openapi_format = "date-time"

    def canonical(self, text: str) -> str:
        """Convert to UTC and whole seconds."""
        return _canonical_time(text, rfc3339, len("2006-01-02T15:04:05Z"))


class MicroTime(CanonicalText, Str):
    """An RFC 3339 time with microseconds (`metav1.MicroTime`)."""

    openapi_format = "date-time"

    def canonical(self, text: str) -> str:
        """Convert to UTC and six decimals."""
        return _canonical_time(text, rfc3339_micro, len("2006-01-02T15:04:05.000000Z"))


def _canonical_time(text: str, format_time: Callable[[datetime], str], length: int) -> str:
    try:
        if _TIME.fullmatch(text):
            moment = datetime.fromisoformat(text.upper())
            return text if len(text) == length and text[10] == "T" and text[-1] == "Z" else format_time(moment)
    except ValueError, OverflowError:
        pass  # no such day or hour
    raise ValueError(f"Invalid value: {field_errors.shown(text[:100])}: must be a time as 2006-01-02T15:04:05Z")


class Int(ApiField):
    """An integer, not a boolean or a float. `bits` is 32 or 64 and limits its range."""

    openapi_type = "integer"
    json_types = (int,)
    zero = 0

    def __init__(
        self, description: str, *, bits: int = 32, minimum: int | None = None, maximum: int | None = None, **kwargs: Any
    ) -> None:
        super().__init__(description, **kwargs)
        self.bits = bits
        self.minimum = minimum
        self.maximum = maximum
        self.validators += [_range_of_bits(bits), validate.Range(minimum, maximum)]


@lru_cache
def _range_of_bits(bits: int) -> validate.Range:
    return validate.Range(-(2 ** (bits - 1)), 2 ** (bits - 1) - 1)


class Float(ApiField):
    """A JSON number."""

    openapi_type = "number"
    json_types = (int, float)


class Bool(ApiField):
    """A boolean; `"true"` is rejected."""

    openapi_type = "boolean"
    json_types = (bool,)
    zero = False


class Quantity(CanonicalText):
    """A resource quantity: string or number on the wire, kept as a canonical string."""

    openapi_type = "string"
    json_types = (str, int, float)

    def canonical(self, text: str) -> str:
        """Use the largest suffix that loses no precision."""
        try:
            return quantity.canonical(text.strip())
        except quantity.QuantityError as error:
            raise ValueError(f"Invalid value: {field_errors.shown(text[:100])}: {error}") from None


class IntOrString(ApiField):
    """An integer, or a string such as a port name or `25%`."""

    openapi_type = "string"
    openapi_format = "int-or-string"
    json_types = (int, str)

    def _load(self, value: Any) -> Any:
        return value if isinstance(value, str) else _range_of_bits(32)(value)


class Nested(ApiField):
    """An object of another schema; a callable allows self-reference.

    `map_type` "granular" lets server-side apply own the fields one by one, although the schema is atomic.
    """

    json_types = (dict,)

    def __init__(
        self,
        description: str,
        schema: type[ObjectSchema] | Callable[[], type[ObjectSchema]],
        *,
        patch_strategy: str = "",
        map_type: str = "",
        **kwargs: Any,
    ) -> None:
        super().__init__(description, **kwargs)
        self._schema = schema
        self.map_type = map_type
        self.patch_strategy = patch_strategy

    @property
    def nested_schema(self) -> type[ObjectSchema]:
        """The schema, resolved."""
        return self._schema if isinstance(self._schema, type) else self._schema()

    def _load(self, value: Any) -> Any:
        return _instance(self.nested_schema).load(value)


@transient
@lru_cache(maxsize=1024)
def _instance(schema: type[ObjectSchema]) -> ObjectSchema:
    return schema()


def _load_items(declared: type[ObjectSchema] | ApiField, items: Mapping[Any, Any]) -> dict[Any, Any]:
    """Load list items by index, or map values by key."""
    field = Nested("", declared) if isinstance(declared, type) else declared
    loaded = {}
    errors = {}
    for key, item in items.items():
        try:
            if item is not None or field.zero is not None:
                loaded[key] = field.zero if item is None else field.deserialize(item)
        except marshmallow.ValidationError as error:
            errors[key] = error.messages
    if errors:
        raise marshmallow.ValidationError(errors)
    return loaded


class ListOf(ApiField):
    """An array. `item` is a schema (array of objects) or a field (array of scalars)."""

    openapi_type = "array"
    json_types = (list,)

    def __init__(  # noqa: PLR0913
        self,
        description: str,
        item: type[ObjectSchema] | ApiField,
        *,
        min_items: int = 0,
        max_items: int | None = None,
        patch_strategy: str = "",
        patch_merge_key: str = "",
        list_type: str = "atomic",
        list_map_keys: Sequence[str] = (),
        **kwargs: Any,
    ) -> None:
        super().__init__(description, **kwargs)
        self.item = item
        self.min_items = min_items
        self.max_items = max_items
        self.patch_strategy = patch_strategy
        self.patch_merge_key = patch_merge_key
        self.list_type = list_type
        self.list_map_keys = tuple(list_map_keys)

    def _load(self, value: Any) -> Any:
        validate.Length(self.min_items, self.max_items)(value)
        return list(_load_items(self.item, dict(enumerate(value))).values())


class MergedList(ListOf):
    """An array of objects that strategic merge patch and server-side apply both merge by the field `key`."""

    def __init__(self, description: str, item: type[ObjectSchema], key: str, **kwargs: Any) -> None:
        merging: dict[str, Any] = {"patch_strategy": "merge", "patch_merge_key": key, "list_map_keys": (key,)}
        super().__init__(description, item, list_type="map", **merging, **kwargs)


class MapOf(ApiField):
    """An object with free string keys. `value` is a field or a schema; `key_checks` check each key.

    `map_type` "atomic" makes server-side apply own the map as a whole (empty: each key on its own).
    """

    json_types = (dict,)

    def __init__(
        self,
        description: str,
        value: ApiField | type[ObjectSchema],
        *,
        key_checks: Sequence[FieldCheck] = (),
        patch_strategy: str = "",
        map_type: str = "",
        **kwargs: Any,
    ) -> None:
        super().__init__(description, **kwargs)
        self.map_type = map_type
        self.value = value
        self.key_checks = tuple(key_checks)
        self.patch_strategy = patch_strategy

    def _load(self, value: Any) -> Any:
        for key in value:
            _run_checks(self.key_checks, key, key)
        return _load_items(self.value, value)


class AnyValue(ApiField):
    """Any JSON value, kept as it is (`runtime.RawExtension`, managed fields)."""


class Either(ApiField):
    """An object of a schema or, in short, a value of another JSON type (`JSONSchemaPropsOrBool`)."""

    def __init__(self, description: str, schema: Callable[[], type[ObjectSchema]], short: type, **kwargs: Any) -> None:
        super().__init__(description, **kwargs)
        self.nested = Nested(description, schema)
        self.short = short

    def _load(self, value: Any) -> Any:
        return copy.deepcopy(value) if type(value) is self.short else self.nested.deserialize(value)


class Structured(ApiField):
    """A value that a structural schema describes: a field of a custom resource. The kind's strategy checks it."""

    def __init__(self, description: str, structure: Structure, *, required: bool, default: Any) -> None:
        """Declare a field; `required` is published only: the strategy reports a missing value."""
        super().__init__(description, default=default)
        self.published_required = required
        self.structure = structure

    def _load(self, value: Any) -> Any:
        return fit(self.structure, value, Report(""), None)


class ObjectSchema(InheritingSchema):
    """Base of every declared object type. Loaded and dumped keys are the wire's."""

    class Meta:
        """`load` drops unknown fields; the API server's decoder also reports them."""

        unknown = marshmallow.EXCLUDE

    openapi_prefix: ClassVar[str] = ""
    openapi_name: ClassVar[str] = ""
    openapi_map_type: ClassVar[str] = ""
    """"atomic": server-side apply owns the object as a whole (`x-kubernetes-map-type`)."""
    keeps_unknown: ClassVar[bool] = False
    """Whether fields that are not declared are kept, as some custom resources do."""
    often_equal: ClassVar[Sequence[str]] = ()
    """Fields, as named on the wire, that are equal in many objects, so that each distinct value is
    decoded only once.
    """
    object_checks: ClassVar[Sequence[Callable[[Mapping[str, Any], str], Sequence[FieldError]]]] = ()
    """Checks across the fields of this one object; they get the decoded object and its path."""

    def __init_subclass__(cls, **kwargs: Any) -> None:
        super().__init_subclass__(**kwargs)
        module = cls.__module__
        while module.startswith(BUILT_IN_MODULES) and "openapi_prefix" not in vars(cls):
            if prefix := getattr(sys.modules[module], "OPENAPI_PREFIX", ""):
                cls.openapi_prefix = prefix
            module = module.rpartition(".")[0]

    def __init__(self, **kwargs: Any) -> None:
        super().__init__(**{"unknown": marshmallow.INCLUDE if self.keeps_unknown else None, **kwargs})

    def on_bind_field(self, field_name: str, field_obj: fields.Field[Any]) -> None:
        """Give each field its wire name, for loading and dumping alike."""
        field_obj.data_key = field_obj.data_key or camel_case(field_name)
        field_obj.attribute = field_obj.data_key

    @marshmallow.validates_schema(skip_on_field_errors=True)
    def run_object_checks(self, data: Mapping[str, Any], **_kwargs: Any) -> None:
        """Run `object_checks` as part of `load`."""
        _run_checks(self.object_checks, data, "")

    @classmethod
    def wire_fields(cls) -> dict[str, ApiField]:
        """Return the declared fields by wire name, in declared order."""
        return {
            declared.data_key or camel_case(name): declared
            for name, declared in cls._declared_fields.items()
            if isinstance(declared, ApiField)
        }
