"""Random schemas: each is refused with the places, or whatever is sent to its kind is judged without a surprise."""

import random

import pytest

from windlass.apimachinery import openapi
from windlass.apimachinery.decoding.decode import decode
from windlass.registry.generic.managedfields import shape_for
from windlass_kinds.apiextensions.custom import kinds_of
from windlass_kinds.apiextensions.v1.definition import DEFINITIONS

ANYTHING = [None, True, 0, -1, 1.5, "", "a", [], {}, [None], {"a": None}, {"a": [1]}]
EXTRAS = {
    "minimum": 1, "maximum": 3, "multipleOf": 0, "minLength": 1, "maxLength": 2, "pattern": "^a", "format": "date-time",
    "nullable": True, "default": 1, "enum": [1, "a"], "minItems": 1, "maxProperties": 1, "required": ["a"],
    "x-kubernetes-preserve-unknown-fields": True, "x-kubernetes-int-or-string": True, "x-kubernetes-embedded-resource": True,
    "x-kubernetes-list-type": "set", "x-kubernetes-map-type": "atomic", "anyOf": [{"required": ["a"]}, {"maximum": 2}],
    "not": {"enum": ["b"]}, "$ref": "#/x",
}  # fmt: skip
RULES = ["self == oldSelf", "has(self.a)", "self.a == 1", "self.size() > 0", "self > 0", "self.all(x, x == 1)", "map"]


def schema(dice, depth=0):
    kind = dice.choice(
        ["object", "array", "string", "integer", "number", "boolean"] if depth < 4 else ["string", "integer"]
    )
    made = {"type": kind}
    if kind == "array":
        made["items"] = schema(dice, depth + 1)
    elif kind == "object" and dice.random() < 0.7:
        made["properties"] = {name: schema(dice, depth + 1) for name in dice.sample("abc", 2)}
    elif kind == "object":
        made["additionalProperties"] = schema(dice, depth + 1)
    made |= {key: EXTRAS[key] for key in dice.sample(sorted(EXTRAS), dice.choice([0, 0, 1, 2]))}
    if dice.random() < 0.1:
        made["x-kubernetes-validations"] = [{"rule": dice.choice(RULES)}]
    return made


def value(dice, node):
    """Mostly what the schema says."""
    if dice.random() < 0.15:
        return dice.choice(ANYTHING)
    if node.get("type") == "object":
        return {
            name: value(dice, part)
            for name, part in (node.get("properties") or {"z": {}}).items()
            if dice.random() < 0.8
        }
    if node.get("type") == "array":
        return [value(dice, node["items"]) for _ in range(dice.randrange(3))]
    return {"string": "a", "integer": 2, "number": 1.5, "boolean": True}.get(node.get("type"), dice.choice(ANYTHING))


def definition(spec):
    version = {"name": "v1", "served": True, "storage": True, "subresources": {"status": {}},
               "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}}  # fmt: skip
    names = {"kind": "A", "plural": "as"}
    return decode(DEFINITIONS.schema, {
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "as.example.org"},
        "spec": {"group": "example.org", "scope": "Namespaced", "names": names, "versions": [version]},
        "status": {"acceptedNames": names},
    }).obj  # fmt: skip


@pytest.mark.parametrize("seed", range(4))
def test_random_schemas(seed):
    dice, accepted = random.Random(seed), 0
    for _ in range(150):
        spec = schema(dice)
        made = definition(spec)
        DEFINITIONS.strategy.default(made)
        errors = DEFINITIONS.strategy.validate(made)
        assert all(error.field.startswith("spec.versions[0].schema") for error in errors)
        if errors:
            continue
        accepted += 1
        (kind,) = kinds_of(made)
        openapi.build_v2([kind])
        before = {}
        for _ in range(3):
            sent = {"apiVersion": "example.org/v1", "kind": "A", "metadata": {"name": "n"}, "spec": value(dice, spec)}
            found = decode(kind.schema, sent)
            assert decode(kind.schema, found.obj) == (found.obj, [], [])
            kind.strategy.validate(found.obj)
            if before:
                kind.strategy.validate_update(found.obj, before)
            shape_for(kind).merge(before, found.obj)
            before = found.obj
    assert accepted > 30
