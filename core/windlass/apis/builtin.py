"""Define a built-in kind from its resource and its schema."""

from typing import Any

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.schema import ObjectSchema
from windlass.apimachinery.scheme import KindDefinition, Strategy


def builtin_kind(resource: Resource, schema: type[ObjectSchema], strategy: Strategy, **options: Any) -> KindDefinition:
    """Return the definition of a kind that is named after its schema. `options` are fields of `KindDefinition`."""
    group, version, plural, namespaced = resource
    kind = schema.__name__
    return KindDefinition(group, version, kind, plural, kind.lower(), namespaced, schema, strategy, **options)
