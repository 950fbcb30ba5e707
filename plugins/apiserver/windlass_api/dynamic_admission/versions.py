"""Show objects to a policy or webhook in the version that it names, as `matchPolicy: Equivalent` requires.

The synchronous functions use `convert_now`, so call them in a synchronous `validate` or within `with_conversions`.
All raise ApiError if a conversion fails.
"""

from collections.abc import Sequence
from dataclasses import fields

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj, ObjView
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.registry.backend import CacheReader
from windlass.registry.conversion import convert, convert_now, with_changes
from windlass_api.dynamic_admission.matching import ConvertedRequest, matches_rule


def in_version_of(rules: Sequence[ObjView], request: AdmissionRequest) -> AdmissionRequest:
    """Return a write in the first version that a matching rule names, or itself if one names the write's own."""
    if request.kind_api_version or any(matches_rule(rule, request, exact=True) for rule in rules):
        return request
    kinds = _kinds_of(request.reader, Resource(request.group, request.version, request.resource))
    matching = (rule for rule in rules if matches_rule(rule, request, exact=False))
    named = [version for rule in matching for version in rule.get("apiVersions") or () if version in kinds]
    if not named or request.version not in kinds:
        return request
    source = kinds[request.version]
    target = kinds[named[0]]
    converted = ConvertedRequest(**{field.name: getattr(request, field.name) for field in fields(request)})
    converted.version = target.version
    converted.request_version = source.version
    if request.obj is not None:
        (converted.obj,) = convert_now([request.obj], source, target)
    if request.old is not None:
        (converted.old,) = convert_now([request.old], source, target)
    return converted


async def converted_back(changed: Obj, shown: AdmissionRequest, request: AdmissionRequest) -> Obj:
    """Return `request.obj` with the changes from `shown.obj` to `changed`. `shown` is from `in_version_of`."""
    if shown is request or shown.obj is None:
        return changed
    kinds = _kinds_of(request.reader, Resource(request.group, request.version, request.resource))
    before, after = await convert([shown.obj, changed], kinds[shown.version], kinds[request.version])
    result: Obj = deep_copy_json(with_changes(request.obj, before, after))
    return result


def read_as(resource: Resource, stored: Sequence[ObjView], reader: ObjectReader) -> Sequence[ObjView]:
    """Return a reader's objects in the version of `resource`."""
    if all(obj.get("apiVersion") == resource.api_version for obj in stored):
        return stored
    kind = _kinds_of(reader, resource).get(resource.version)
    return stored if kind is None else convert_now([dict(obj) for obj in stored], None, kind)


def kind_of(request: AdmissionRequest) -> KindDefinition | None:
    """Return the kind of `request.obj`, or None if it is a subresource's own, such as Eviction."""
    kind = _kinds_of(request.reader, Resource(request.group, request.version, request.resource)).get(request.version)
    return kind if kind is not None and kind.kind == (request.obj or {}).get("kind") else None


def _kinds_of(reader: ObjectReader, resource: Resource) -> dict[str, KindDefinition]:
    kinds = reader.versions_of(resource.qualified) if isinstance(reader, CacheReader) else ()
    return {kind.version: kind for kind in kinds}
