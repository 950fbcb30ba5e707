"""Generates the types of the built-in kinds: `python -m tests.meta.typed_objects`."""

import textwrap
from collections import defaultdict

from tests.support.repository import ROOT
from windlass.apimachinery.decoding.decode import struct_of
from windlass.apimachinery.openapi.definitions import definition_name
from windlass.apis import resources
from windlass.apis.meta.v1 import Condition, ObjectMeta
from windlass.testing.kinds import builtin_scheme
from windlass.typed.generating import NAMESPACED_META, STORED_META, Definition, Types

PACKAGE = ROOT / "core/windlass/typed"
HEADER = "# Generated from the schemas by `python -m tests.meta.typed_objects`. Do not edit.\n"
STUB_IMPORTS = """
from collections.abc import Mapping, Sequence
from typing import Any, Literal, NotRequired, ReadOnly, TypedDict

from windlass.apimachinery.resource import Resource
"""
MODULE = '''\
"""The run-time side of `built_in.pyi`: the plain constants, and `dict` under the name of each type."""

from windlass.apis import resources

_CONSTANTS = """
{constants}
""".split()
_TYPES = """
{types}
""".split()

__all__ = [*_CONSTANTS, *_TYPES]
globals().update({{name: getattr(resources, name) for name in _CONSTANTS}})
globals().update(dict.fromkeys(_TYPES, dict))
'''
RENAMED = {
    "admissionregistration.v1.ServiceReference": "WebhookServiceReference",
    "apiextensions.v1.ServiceReference": "ConversionServiceReference",
    "apiextensions.v1.WebhookClientConfig": "ConversionClientConfig",
    "apiregistration.v1.ServiceReference": "APIServiceReference",
    "autoscaling.v1.CrossVersionObjectReference": "CrossVersionObjectReferenceV1",
    "autoscaling.v1.HorizontalPodAutoscaler": "HorizontalPodAutoscalerV1",
    "autoscaling.v1.HorizontalPodAutoscalerSpec": "HorizontalPodAutoscalerSpecV1",
    "autoscaling.v1.HorizontalPodAutoscalerStatus": "HorizontalPodAutoscalerStatusV1",
    "core.v1.ResourceClaim": "ContainerResourceClaim",
    "discovery.v1.EndpointPort": "EndpointSlicePort",
    "events.v1.Event": "EventV1",
    "events.v1.EventSeries": "EventSeriesV1",
    "flowcontrol.v1.Subject": "FlowSubject",
}
"""Names for the schemas whose own name is taken. They are public, so they must not depend on the order of the kinds."""


class BuiltInTypes(Types):
    def __init__(self):
        super().__init__({})
        self.schemas = defaultdict(list)

    def name_for(self, schema):
        published = ".".join(definition_name(schema).split(".")[-3:])
        name = RENAMED.get(published, schema.__name__)
        self.schemas[name].append(published)
        return name

    def add_metadata(self):
        """Add the metadata of stored objects. That of a template has no required key."""
        keys = self.definitions[self.add(ObjectMeta, struct_of(ObjectMeta))].keys
        stored = Definition(STORED_META, "Metadata of an object that the API server has stored.", dict(keys))
        stored.require("creationTimestamp", "name", "resourceVersion", "uid")
        namespaced = Definition(NAMESPACED_META, "Metadata of a stored object in a namespace.", dict(stored.keys))
        namespaced.require("namespace")
        self.definitions |= {STORED_META: stored, NAMESPACED_META: namespaced}


def collect():
    """Return the definitions by name, and the name of each constant's type."""
    types = BuiltInTypes()
    types.add_metadata()
    types.add(Condition, struct_of(Condition))
    scheme = builtin_scheme()
    constants = {}
    for name, resource in sorted(vars(resources).items()):
        if name.isupper():
            schema = scheme.by_resource(*resource[:3]).schema
            constants[name] = types.add_kind(schema, is_namespaced=resource.namespaced)
    clashes = [published for published in types.schemas.values() if len(published) > 1]
    assert not clashes, f"these schemas share a name, so add the new ones to RENAMED: {clashes}"
    return types.definitions, constants


def files():
    """Return the text of each generated file, by its name."""
    definitions, constants = collect()
    declarations = "".join(f"{name}: Resource[{kind}]\n" for name, kind in constants.items())
    sources = [definition.source() for definition in definitions.values()]
    names = {"constants": constants, "types": definitions}
    wrapped = {part: textwrap.fill(" ".join(sorted(found)), 120) for part, found in names.items()}
    return {
        "built_in.pyi": "\n".join([HEADER + STUB_IMPORTS, *sources, declarations]),
        "built_in.py": HEADER + MODULE.format(**wrapped),
    }


if __name__ == "__main__":
    for file_name, text in files().items():
        (PACKAGE / file_name).write_text(text, encoding="utf-8")
