"""Keep the scheme in sync with the CustomResourceDefinitions in the watch cache.

A built-in kind that is newer than 0.1.0 yields to an established CRD of its name, so that an upgrade keeps the CRD's
objects as they are. Only an earlier release can have established it: the names of built-in kinds are not accepted.
"""

import asyncio
from dataclasses import replace
from typing import NamedTuple

import orjson

from windlass.aio import shielded
from windlass.aio.fairness import each, is_large, offload
from windlass.api.resources.watch import forget_series
from windlass.apimachinery.scheme import KindDefinition, Scheme
from windlass.apimachinery.types import Obj
from windlass.apis.resources import CUSTOMRESOURCEDEFINITIONS
from windlass.apiserver.context import Server
from windlass.logs import get_logger
from windlass.plugin.apiserver import KindTable
from windlass.plugin.loading.reserved import is_reserved
from windlass.registry.backend import CacheReader
from windlass.store.cache.watchcache import CachedObject, WatchCache
from windlass_api.crds.conversion import WebhookConversion
from windlass_kinds.apiextensions.custom import kinds_of
from windlass_kinds.apiextensions.v1.definition import is_built_in, is_established

log = get_logger(__name__)


class _CompiledDefinition(NamedTuple):
    """A definition as it was last synced, with its signature and the kinds that it declares."""

    cached: CachedObject
    signature: bytes
    kinds: list[KindDefinition]


class CustomKinds:
    """The `KindSource` of custom resources. `replaceable` are the built-in kinds that yield to a CRD."""

    def __init__(self, scheme: Scheme, cache: WatchCache) -> None:
        self._scheme = scheme
        self._cache = cache
        self._reader = CacheReader(cache, scheme)
        self._definitions = cache.kind_cache(scheme.by_name[CUSTOMRESOURCEDEFINITIONS.qualified])
        self._seen = -1
        self._syncing = asyncio.Lock()
        self._known: dict[str, _CompiledDefinition] = {}
        self.replaceable = [kind for kind in scheme if is_replaceable_by_crd(kind)]

    def declared_by(self, obj: Obj) -> list[KindDefinition]:
        """Return the kinds that a valid CRD would serve once it is established."""
        if (obj["apiVersion"], obj["kind"]) != (CUSTOMRESOURCEDEFINITIONS.api_version, "CustomResourceDefinition"):
            return []
        stored = [version["name"] for version in obj["spec"]["versions"] if version["storage"]]
        return kinds_of({**obj, "status": {"acceptedNames": obj["spec"]["names"], "storedVersions": stored}})

    async def sync(self, table: KindTable) -> None:
        """Sync the table with the cache. Concurrent callers wait, so that none sees a half-applied definition."""
        if self._definitions.changes == self._seen:
            return
        async with self._syncing:
            changes = self._definitions.changes
            if changes != self._seen and self._cache.is_synced:
                present = {cached.name: cached for cached in self._definitions.select()}
                await shielded(self._sync(table, changes, present))

    async def _sync(self, table: KindTable, changes: int, present: dict[str, CachedObject]) -> None:
        try:
            for name in self._known.keys() - present.keys():
                deleted = self._known.pop(name)
                await table.replace(deleted.kinds, [])
                for kind in deleted.kinds:
                    forget_series(kind)
            await self._sync_replaceable(table, present)
            unchanged = {known.cached for known in self._known.values()}
            changed = [cached for cached in present.values() if cached not in unchanged]
            async for cached in each(changed, lambda cached: 200 + len(cached.encoded) // 10):
                await self._sync_definition(table, cached)
        finally:
            self._seen = changes

    async def _sync_replaceable(self, table: KindTable, present: dict[str, CachedObject]) -> None:
        """Remove the built-in kinds that a definition has the name of, and add them again after its deletion."""
        groups = {kind.group for kind in self.replaceable}
        definitions = [cached.bare for name, cached in present.items() if name.partition(".")[2] in groups]
        for kind in self.replaceable:
            served = self._scheme.by_name.get(kind.resource.qualified)
            is_taken = any(_has_name_of(definition, kind) for definition in definitions)
            if is_taken and served is kind:
                log.warning(
                    "built_in_kind_not_served", kind=kind.kind, reason="a CRD has its name; delete that CRD to use it"
                )
                await table.replace([kind], [])
            elif not is_taken and served is None:
                await table.replace([], [kind])

    async def _sync_definition(self, table: KindTable, cached: CachedObject) -> None:
        known = self._known.get(cached.name, _CompiledDefinition(cached, b"", []))
        large = is_large(cached.encoded) or is_large(known.cached.encoded)
        signature, kinds, ends_watches = await offload(self._compile, cached, known, when=large)
        if signature != known.signature:
            kinds = await table.replace(known.kinds, kinds, ends_watches=ends_watches)
            if kinds and known.kinds and kinds[0].stored_defaults != known.kinds[0].stored_defaults:
                # No event reports the new defaults, so clients must list again.
                self._cache.kind_cache(kinds[0]).forget_history(self._cache.revision)
        self._known[cached.name] = _CompiledDefinition(cached, signature, kinds)

    def _compile(self, cached: CachedObject, known: _CompiledDefinition) -> tuple[bytes, list[KindDefinition], bool]:
        """Return a definition's signature, its kinds, and whether the watches of the known kinds must end."""
        definition = cached.bare
        signature = _signature(definition)
        if signature == known.signature:
            return signature, known.kinds, False
        kinds = self._served_kinds(definition)
        ends_watches = bool(known.kinds) and _watch_signature(definition) != _watch_signature(known.cached.bare)
        return signature, kinds, ends_watches

    def _served_kinds(self, definition: Obj) -> list[KindDefinition]:
        spec = definition["spec"]
        if (spec.get("conversion") or {}).get("strategy") != "Webhook":
            return _kinds_of(definition)
        # A version that is no longer served may still own fields.
        versions = [self._converting(kind, spec) for kind in _kinds_of(definition, with_unserved=True)]
        return [replace(kind, versions=versions) for kind in versions if kind.served]

    def _converting(self, kind: KindDefinition, spec: Obj) -> KindDefinition:
        """Return the kind with webhook conversion, unless all objects are stored in its version."""
        if kind.from_storage is None:
            return kind
        stored = next(version["name"] for version in spec["versions"] if version["storage"])
        conversion = WebhookConversion(spec, kind.version, stored, self._reader)
        return replace(
            kind, conversion=conversion, from_storage=conversion.from_storage, to_storage=conversion.to_storage
        )


def is_replaceable_by_crd(kind: KindDefinition) -> bool:
    """Return whether a kind is one of Kubernetes' that a CRD may have declared before it was built in."""
    is_kubernetes = kind.group.endswith(".k8s.io") and not (kind.custom or kind.third_party)
    return is_kubernetes and not is_reserved("kinds", kind.kind)


def _has_name_of(definition: Obj, kind: KindDefinition) -> bool:
    spec = definition.get("spec") or {}
    names = spec.get("names") or {}
    is_same = spec.get("group") == kind.group and (names.get("plural") == kind.plural or names.get("kind") == kind.kind)
    return is_same and is_established(definition)


def _kinds_of(definition: Obj, *, with_unserved: bool = False) -> list[KindDefinition]:
    """Return the kinds that a definition serves. An invalid one, which a restored backup may contain, serves none."""
    try:
        if not is_established(definition) or is_built_in(definition):
            return []
        return kinds_of(definition, with_unserved=with_unserved)
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        log.warning("definition_not_understood", name=definition["metadata"].get("name"), exc_info=error)
        return []


def _watch_signature(definition: Obj) -> tuple[object, ...]:
    """Return the fields whose change ends all watches.

    Deletion is excluded, so that watchers get the DELETED events.
    """
    return definition["spec"], (definition.get("status") or {}).get("acceptedNames"), is_established(definition)


def _signature(definition: Obj) -> bytes:
    """Return what the served kinds depend on, encoded."""
    status = definition.get("status") or {}
    is_terminating = bool(definition["metadata"].get("deletionTimestamp"))
    relevant = [
        definition["spec"],
        status.get("acceptedNames"),
        status.get("storedVersions"),
        is_established(definition),
        is_terminating,
    ]
    return orjson.dumps(relevant)


def build(server: Server) -> CustomKinds:
    """Return the source, and let it take over the built-in kinds that a CRD may replace."""
    source = CustomKinds(server.backend.scheme, server.backend.cache)
    for kind in source.replaceable:
        server.registries.make_dynamic(kind)
    return source
