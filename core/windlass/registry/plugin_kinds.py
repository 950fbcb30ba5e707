"""Give plugins' kinds defaults on read, and conversion between their versions.

Kinds with the same group and plural are versions of one resource. The first one without `to_storage` is the storage
version. An object that was stored in another version is converted when it enters the watch cache, so that the rest of
the server sees only the storage version, and the next write stores it that way.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

import orjson

from windlass.apimachinery.decoding.outdated import add_missing, decode_update
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, InternalServerError, PluginError
from windlass.logs import get_logger

CONVERTIBLE_METADATA = ("labels", "annotations")
log = get_logger(__name__)


def served_kinds(kinds: Iterable[KindDefinition]) -> list[KindDefinition]:
    """Return the kinds to serve, in the order of discovery. Raises PluginError."""
    kinds = in_discovery_order(kinds)
    resources: dict[str, list[KindDefinition]] = {}
    for kind in kinds:
        resources.setdefault(kind.storage_prefix, []).append(kind)
    prepared = {
        prefix: iter(_linked(_prepared(versions) if all(version.third_party for version in versions) else versions))
        for prefix, versions in resources.items()
    }
    return [kind for kind in (next(prepared[kind.storage_prefix]) for kind in kinds) if kind.served]


def in_discovery_order(kinds: Iterable[KindDefinition]) -> list[KindDefinition]:
    """Sort the built-in kinds by group and name, whichever plugins registered them. Other kinds keep their places.

    kubectl resolves an ambiguous name to the first match, and the first version of a group is the preferred one.
    """
    kinds = list(kinds)
    built_in = iter(sorted((kind for kind in kinds if not kind.third_party), key=_discovery_key))
    return [kind if kind.third_party else next(built_in) for kind in kinds]


def _discovery_key(kind: KindDefinition) -> tuple[str, str]:
    # Only `v1` is spread over several plugins. The other groups keep their plugin's order, and so their versions'.
    return kind.group, "" if kind.group else kind.kind


def _linked(versions: Sequence[KindDefinition]) -> Sequence[KindDefinition]:
    return [replace(version, versions=versions) for version in versions] if len(versions) > 1 else versions


def _prepared(versions: Sequence[KindDefinition]) -> Sequence[KindDefinition]:
    storage = next((version for version in versions if version.to_storage is None), None)
    if storage is None or (storage.from_storage is not None and len(versions) == 1):
        return versions  # the plugin has a stored form of its own
    for version in versions:
        if version.namespaced != storage.namespaced:
            raise PluginError(f"the versions of {version.resource.qualified} must all be namespaced, or none")
    converting = [version if version is storage else _converting(version, storage) for version in versions]
    readers = {version.api_version: _Reader(version, storage) for version in converting}
    return [replace(version, stored_defaults=readers) for version in converting]


def _converting(kind: KindDefinition, storage: KindDefinition) -> KindDefinition:
    def from_storage(obj: Obj) -> Obj:
        if obj.get("apiVersion") == kind.api_version:  # it could not be converted when it was read
            return obj
        converted = _convert(kind.from_storage, kind, obj)
        add_defaults(kind, converted)
        return converted

    return replace(kind, to_storage=partial(_convert, kind.to_storage, storage), from_storage=from_storage)


def _convert(function: Callable[[Obj], Obj] | None, target: KindDefinition, obj: Obj) -> Obj:
    """Convert a copy. As for a conversion webhook, only labels and annotations of the metadata may change."""
    converted = deep_copy_json(obj) if function is None else function(deep_copy_json(obj))
    if not isinstance(converted, dict):
        raise InternalServerError(f"the conversion of {target.kind} to {target.api_version} returned no object")
    metadata = {key: value for key, value in obj["metadata"].items() if key not in CONVERTIBLE_METADATA}
    chosen = converted.get("metadata") or obj["metadata"]
    metadata |= {key: chosen[key] for key in CONVERTIBLE_METADATA if chosen.get(key)}
    return {**converted, "apiVersion": target.api_version, "kind": target.kind, "metadata": metadata}


def add_defaults(kind: KindDefinition, obj: Obj) -> None:
    """Add what an update would default. No value is changed or removed, and a failure leaves the object readable."""
    with suppress(Exception):
        defaulted = decode_update(kind.schema, obj, obj).obj
        kind.strategy.default(defaulted)
        orjson.dumps(defaulted)
        add_missing(obj, {**defaulted, "metadata": {}})


@dataclass(frozen=True, slots=True)
class _Reader:
    """Defaults and converts the objects that are stored in one version."""

    kind: KindDefinition
    storage: KindDefinition

    def fill(self, value: Obj) -> bool:
        """Default and convert an object in place. Return whether it changed."""
        before = orjson.dumps(value)
        add_defaults(self.kind, value)
        if self.kind.to_storage is not None:
            try:
                converted = orjson.loads(orjson.dumps(self.kind.to_storage(value)))
            except (ApiError, TypeError, AttributeError) as error:
                name = value["metadata"].get("name")
                log.warning("stored_object_not_converted", kind=self.kind.kind, name=name, error=str(error))
            else:
                value.clear()
                value.update(converted)
                add_defaults(self.storage, value)
        return orjson.dumps(value) != before
