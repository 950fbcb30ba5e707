"""Convert structural schemas for publication: complete in OpenAPI v3, and reduced to what kubectl can read in v2."""

from typing import Any

from windlass.apimachinery.structural.structure import EMBEDDED, INT_OR_STRING, KEEPS_UNKNOWN, Schema

Json = dict[str, Any]
_COMBINATIONS = ("allOf", "anyOf", "oneOf", "not")
_ONLY_IN_V3 = frozenset((*_COMBINATIONS, "nullable", "default"))
_TYPE_AND_METADATA = {"apiVersion": {"type": "string"}, "kind": {"type": "string"}, "metadata": {"type": "object"}}
_CHILDREN = ("items", "additionalProperties")


def published(schema: Schema, *, v3: bool) -> Json:
    """Return a schema node as it is published in OpenAPI v2 or v3.

    Clients validate against version 2, which has no null and no choice of types. As in Kubernetes, a node is left
    untyped there if they would otherwise reject a valid value or, for an array without items, the whole document.
    """
    if not v3 and schema.get(KEEPS_UNKNOWN):
        return {key: schema[key] for key in ("description", KEEPS_UNKNOWN) if key in schema}
    result = {key: value for key, value in schema.items() if v3 or key not in _ONLY_IN_V3}
    if not v3:
        _relax(result, nullable=bool(schema.get("nullable")))
    for key in _CHILDREN:
        if isinstance(result.get(key), dict):
            result[key] = published(result[key], v3=v3)
    if "properties" in result:
        result["properties"] = {name: published(part, v3=v3) for name, part in result["properties"].items()}
    return result


def _relax(node: Json, *, nullable: bool) -> None:
    if nullable or node.get(INT_OR_STRING) or (node.get("type") == "array" and not node.get("items")):
        for key in ("type", "properties", "required", *_CHILDREN):
            node.pop(key, None)
    properties = node.get("properties")
    if not properties:
        node.pop("properties", None)
        return
    if node.get(EMBEDDED):
        node["properties"] = {**properties, **_TYPE_AND_METADATA}
    if "required" in node:
        node["required"] = [name for name in node["required"] if not (properties.get(name) or {}).get("nullable")]
