"""Turns schemas into the source of read-only `TypedDict`s.

The types describe an object as the API server returns it. A key is required if the decoder never leaves it out: it is
required in the schema, has a default, or is a Go field that is always written. Lists and maps are `Sequence` and
`Mapping`, so that a write to any part of a cached object is an error.
"""

import json
import keyword
import re
import textwrap
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import marshmallow

from windlass.apimachinery.decoding.absence import filler
from windlass.apimachinery.decoding.decode import field_decoder, struct_of
from windlass.apimachinery.decoding.gotypes import GoField, json_fields, object_struct
from windlass.apimachinery.plain.schemas import translate
from windlass.apimachinery.schema import ApiField, IntOrString, ListOf, MapOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import KindDefinition
from windlass.apis.meta.v1 import ApiObject, Condition, LabelSelector, ObjectMeta

Schema = type[ObjectSchema]

STORED_META = "StoredObjectMeta"
NAMESPACED_META = "NamespacedObjectMeta"
SHARED: Mapping[Schema, str] = {schema: schema.__name__ for schema in (Condition, LabelSelector, ObjectMeta)}
"""The types that a plugin's module imports instead of repeating them."""
_SCALARS = {"string": "str", "integer": "int", "number": "float", "boolean": "bool"}
_CONTAINERS = {"array": "Sequence[Any]", "object": "Mapping[str, Any]"}
_IMPORTS = {
    "collections.abc": ("Mapping", "Sequence"),
    "typing": ("Any", "Literal", "NotRequired", "TypedDict"),
    "windlass.typed": tuple(sorted(["ReadOnly", STORED_META, NAMESPACED_META, *SHARED.values()])),
}
_RESERVED = frozenset(name for names in (*_IMPORTS.values(), _SCALARS.values()) for name in names)
_LINE_LENGTH = 120


class Key(NamedTuple):
    """One key of a type. `annotation` is the source of its value's type."""

    annotation: str
    is_required: bool
    description: str

    def declaration(self) -> str:
        """Return the annotation with its qualifiers."""
        return f"ReadOnly[{self.annotation}]" if self.is_required else f"ReadOnly[NotRequired[{self.annotation}]]"


@dataclass(slots=True)
class Definition:
    """One `TypedDict`."""

    name: str
    description: str
    keys: dict[str, Key] = field(default_factory=dict)

    def require(self, *names: str) -> None:
        """Mark keys as required."""
        for name in names:
            self.keys[name] = self.keys[name]._replace(is_required=True)

    def source(self) -> str:
        """Return a class, or a call if a key cannot be the name of an attribute."""
        if not all(map(_is_attribute, self.keys)):
            items = [f"    {json.dumps(name)}: {key.declaration()},\n" for name, key in self.keys.items()]
            return f'{self.name} = TypedDict("{self.name}", {{\n{"".join(items)}}})\n'
        lines = [f"class {self.name}(TypedDict):", _docstring(self.description or f"A {self.name}."), ""]
        for name, key in self.keys.items():
            lines.append(f"    {name}: {key.declaration()}")
            if key.description:
                lines.append(_docstring(key.description))
        return "\n".join(lines).rstrip() + "\n"


def _is_attribute(name: str) -> bool:
    is_plain = name.isidentifier() and not keyword.iskeyword(name) and not name.startswith("__")
    return is_plain and name not in _RESERVED


def _docstring(text: str) -> str:
    escaped = " ".join(text.split()).replace("\\", "\\\\").replace('"', '\\"')
    indent = " " * 4
    options: dict[str, Any] = {"break_long_words": False, "break_on_hyphens": False}
    return textwrap.fill(f'"""{escaped}"""', _LINE_LENGTH, initial_indent=indent, subsequent_indent=indent, **options)


def _summary(schema: Schema) -> str:
    return (schema.__doc__ or "").strip().partition("\n\n")[0]


class Types:
    """Collects the types of kinds and of their parts. Each type follows those that it uses.

    `imported` has the names of the types that are defined elsewhere.
    """

    def __init__(self, imported: Mapping[Schema, str]) -> None:
        self.definitions: dict[str, Definition] = {}
        self._names = dict(imported)
        self._unfinished: set[str] = set()

    def name_for(self, schema: Schema) -> str:
        """Return the name of a new type. It gets a number if the schema's name is taken."""
        plain = schema.__name__.removesuffix("Schema") or "Schema"
        name = plain
        number = 1
        while name in _RESERVED or name in self._names.values():
            number += 1
            name = f"{plain}{number}"
        return name

    def add_kind(self, schema: Schema, *, is_namespaced: bool) -> str:
        """Add the type of a kind's stored objects, and return its name."""
        struct = struct_of(schema)
        name = self.add(schema, struct)
        keys = self.definitions[name].keys
        if "metadata" in keys:
            meta = NAMESPACED_META if is_namespaced else STORED_META
            keys["metadata"] = keys["metadata"]._replace(annotation=meta, is_required=True)
        if "status" in keys and not struct:  # a create drops it, with its default
            keys["status"] = keys["status"]._replace(is_required=False)
        return name

    def add(self, schema: Schema, struct: str) -> str:
        """Add the type of a schema whose Go type is `struct` or '', and return the source that refers to it."""
        if schema in self._names:
            name = self._names[schema]
            return f'"{name}"' if name in self._unfinished else name
        name = self._names[schema] = self.name_for(schema)
        self._unfinished.add(name)
        definition = Definition(name, _summary(schema))
        go_fields = json_fields(struct)
        for key, declared in schema.wire_fields().items():
            go = go_fields.get(key)
            annotation = self._annotation(declared, go.type if go else "")
            if _has_empty_choice(declared, go):
                annotation = annotation.replace("Literal[", 'Literal["", ')
            definition.keys[key] = Key(annotation, _is_always_present(key, declared, go), declared.description)
        self._unfinished.remove(name)
        self.definitions[name] = definition
        return name

    def _annotation(self, declared: ApiField, go_type: str) -> str:
        if isinstance(declared, Nested):
            if declared.nested_schema.keeps_unknown:
                return _CONTAINERS["object"]
            return self.add(declared.nested_schema, object_struct(go_type))
        if isinstance(declared, ListOf):
            return f"Sequence[{self._item(declared.item, go_type[1:])}]"
        if isinstance(declared, MapOf):
            return f"Mapping[str, {self._item(declared.value, go_type[1:])}]"
        return _scalar(declared)

    def _item(self, item: Schema | ApiField, go_type: str) -> str:
        if isinstance(item, type):
            return self._annotation(Nested("", item), go_type)
        annotation = self._annotation(item, go_type)
        is_nullable = item.origin is not None and item.origin.allow_none and annotation != "Any"
        if not is_nullable:
            return annotation
        return f'{annotation[:-1]} | None"' if annotation.startswith('"') else f"{annotation} | None"


def _scalar(declared: ApiField) -> str:
    if declared.origin is not None:
        choices = declared.published.get("enum", ())
        json_type = declared.published.get("type", "")
        if choices and json_type == "string":
            return _literal(choices)
        return _SCALARS.get(json_type) or _CONTAINERS.get(json_type, "Any")
    if isinstance(declared, IntOrString):
        return "int | str"
    if isinstance(declared, Str) and declared.enum:
        return _literal(declared.enum)
    return _SCALARS.get(declared.openapi_type, "Any")


def _literal(choices: Iterable[str]) -> str:
    return f"Literal[{', '.join(json.dumps(choice, ensure_ascii=False) for choice in choices)}]"


def _has_empty_choice(declared: ApiField, go: GoField | None) -> bool:
    """Return whether an optional enumeration can be stored as '', which it accepts in place of no value."""
    if not isinstance(declared, Str) or "" in declared.enum or declared.required:
        return False
    return go is None or go.type != "string" or (go.written == "" and declared.default_value is None)


def _is_always_present(key: str, declared: ApiField, go: GoField | None) -> bool:
    origin = declared.origin
    if origin is not None:
        has_default = origin.load_default not in (None, marshmallow.missing)
        return has_default or (origin.required and not origin.allow_none)
    return filler(key, declared, go, field_decoder(declared, go.type if go else "")) is not None


def plugin_module(kinds: Iterable[KindDefinition | type[marshmallow.Schema]]) -> str:
    """Return the source of a module with the types of a plugin's kinds."""
    types = Types(SHARED)
    for kind in kinds:
        schema = kind.schema if isinstance(kind, KindDefinition) else kind
        is_namespaced = isinstance(kind, KindDefinition) and kind.namespaced
        name = types.add_kind(translate(schema, ApiObject).schema, is_namespaced=is_namespaced)
        keys = types.definitions[name].keys
        for key in keys.keys() & ApiObject.wire_fields().keys():
            keys[key] = keys[key]._replace(description="")  # so that a release's new wording does not outdate the file
    definitions = types.definitions.values()
    annotations = " ".join(key.declaration() for definition in definitions for key in definition.keys.values())
    used = {"TypedDict", *re.findall(r"\w+", annotations)}
    lines = ['"""Generated from the schemas by `python -m windlass.typed`. Do not edit."""', "", "# fmt: off"]
    for module, names in _IMPORTS.items():
        if module == "windlass.typed":
            lines.append("")
        if imported := [name for name in names if name in used]:
            lines.append(f"from {module} import {', '.join(imported)}")
    header = "\n".join(lines) + "\n"
    return "\n\n".join([header, *(definition.source() for definition in definitions)])
