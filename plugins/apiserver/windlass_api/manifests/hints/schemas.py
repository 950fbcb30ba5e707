"""Navigate an OpenAPI v3 document."""

from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.openapi.meta_types import INT_OR_STRING, QUANTITY
from windlass.apimachinery.structural.structure import KEEPS_UNKNOWN
from windlass.apimachinery.types import Obj

Path = tuple[str | int, ...]

_NAMED_TYPES = {QUANTITY: "quantity", INT_OR_STRING: "int-or-string"}
_PYTHON_TYPES: dict[str, tuple[type, ...]] = {
    "object": (dict,),
    "array": (list,),
    "string": (str,),
    "integer": (int,),
    "number": (int, float),
    "boolean": (bool,),
    "quantity": (str, int, float),
    "int-or-string": (str, int),
}


@dataclass(frozen=True, slots=True)
class Schema:
    """A schema with its reference resolved. `type` is OpenAPI's, `quantity`, `int-or-string`, or '' for any."""

    type: str
    body: Obj
    definitions: Obj

    @classmethod
    def of_kind(cls, document: Obj, kind: str) -> Schema | None:
        """Return the schema of a kind in the document of its API version, or None."""
        definitions = (document.get("components") or {}).get("schemas") or {}
        for body in definitions.values():
            if any(entry.get("kind") == kind for entry in body.get("x-kubernetes-group-version-kind") or ()):
                return cls("object", body, definitions)
        return None

    @property
    def fields(self) -> list[str]:
        """The names of an object's declared fields, the required ones first."""
        return list(dict.fromkeys((*self.required, *self.body.get("properties", ()))))

    @property
    def required(self) -> list[str]:
        """The names of an object's required fields."""
        return list(self.body.get("required", ()))

    @property
    def item(self) -> Schema:
        """The schema of a list's items."""
        return self._resolved(self.body.get("items"))

    def member(self, name: str) -> Schema | None:
        """Return the schema of an object's field or a map's value, or None if the name is not allowed."""
        declared = self.body.get("properties") or {}
        other = self.body.get("additionalProperties")
        if name in declared or other:
            return self._resolved(declared.get(name, other))
        return None if declared and not self.body.get(KEEPS_UNKNOWN) else self._resolved(None)

    def has_type_of(self, value: Any) -> bool:
        """Return whether a value has this schema's JSON type. Null stands for an absent value."""
        return value is None or self.type not in _PYTHON_TYPES or type(value) in _PYTHON_TYPES[self.type]

    def _resolved(self, body: Any) -> Schema:
        body = body if isinstance(body, dict) else {}
        reference = body.get("$ref") or (body.get("allOf") or [{}])[0].get("$ref") or ""
        name = reference.rpartition("/")[2]
        body = self.definitions.get(name, body)
        if body.get("type") == "object" and not body.keys() & {"properties", "additionalProperties"}:
            return Schema("", body, self.definitions)  # how any JSON value is published, such as a CRD's `default`
        return Schema(_NAMED_TYPES.get(name) or body.get("type", ""), body, self.definitions)


def dotted(path: Path) -> str:
    """Format a path as `spec.containers[0].image`."""
    return "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in path).removeprefix(".")
