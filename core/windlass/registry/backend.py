"""The dependencies that all registries of a process share: store, cache, scheme, clock and admission."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import TYPE_CHECKING, Any

import orjson

from windlass.admission.chain import AdmissionChain
from windlass.aio.fairness import on_loop, spend
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.scheme import KindDefinition, Scheme, Strategy
from windlass.apimachinery.selectors import parse_field_selector
from windlass.apimachinery.types import Obj
from windlass.auth.chain import AuthorizerChain
from windlass.caches import PARSED_JSON, bounded_cache, transient
from windlass.clock import Clock
from windlass.plugin.interfaces.authn import ObjectReader, UserInfo
from windlass.registry.options import Target
from windlass.registry.wrappers import CommitWrappers
from windlass.store.interface import Store

if TYPE_CHECKING:
    from windlass.store.cache.cached import CachedObject
    from windlass.store.cache.watchcache import KindCache, WatchCache

PARSED_COLLECTIONS = 8
KNOWN_RESOURCES = 1024
PARSE_COST = 20
"""The estimated microseconds that it takes to parse one object."""


@bounded_cache(256, max_bytes=16 << 20, size_of=lambda obj: len(orjson.dumps(obj)) * PARSED_JSON)
def _parsed(cached: CachedObject) -> Mapping[str, Any]:
    """Parse an object that most creates read, and cache the result. Callers never modify what a reader returns."""
    return cached.bare


def _all_parsed(cache: KindCache, _changes: int) -> Sequence[Mapping[str, Any]]:
    return tuple(cached.bare for cached in on_loop(cache.select))


def _bare(cached: CachedObject) -> Mapping[str, Any]:
    return cached.bare


class _LazilyParsed(Sequence[Mapping[str, Any]]):
    """Cached objects that are parsed on access, because a search often stops at the first match."""

    def __init__(self, found: Sequence[CachedObject], parse: Callable[[CachedObject], Mapping[str, Any]]) -> None:
        self._found = found
        self._parse = parse

    def __len__(self) -> int:
        return len(self._found)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return _LazilyParsed(self._found[index], self._parse)
        spend(PARSE_COST)
        return self._parse(self._found[index])


class CacheReader:
    """Synchronous reads of the caches, for authorizers and admission. Offloaded code may call `get` and `list`."""

    def __init__(self, cache: WatchCache, scheme: Scheme) -> None:
        self._cache = cache
        self._scheme = scheme
        self._cache_of = transient(lru_cache(KNOWN_RESOURCES)(self._find))
        self._all_parsed = transient(lru_cache(PARSED_COLLECTIONS)(_all_parsed))

    def _find(self, resource: str, _scheme_revision: int) -> tuple[KindCache | None, Strategy]:
        kind = self._scheme.by_name.get(resource)
        if kind is None:
            return None, Strategy()
        return on_loop(self._cache.kind_cache, kind), kind.strategy

    def get(self, resource: str, namespace: str, name: str) -> Mapping[str, Any] | None:
        """Return the newest cached object. Return None if it does not exist or its resource is not served."""
        cache, strategy = self._cache_of(resource, self._scheme.revision)
        cached = None if cache is None else cache.get(namespace, name)
        if cached is None:
            return None
        return _parsed(cached) if strategy.admission_gets_often else cached.bare

    def list(self, resource: str, namespace: str = "", field_selector: str = "") -> Sequence[Mapping[str, Any]]:
        """Return cached objects; '' means all namespaces."""
        cache, strategy = self._cache_of(resource, self._scheme.revision)
        if cache is None or not cache.changes:
            return ()
        if strategy.admission_lists_often and not (namespace or field_selector):
            return self._all_parsed(cache, cache.changes)
        fields = parse_field_selector(field_selector) if field_selector else None
        found = on_loop(cache.select, namespace, None, fields) if len(cache) else ()
        return _LazilyParsed(found, _parsed if strategy.admission_gets_often else _bare)

    def changed(self, resource: str, since: int) -> tuple[int, Iterable[tuple[str, str]] | None]:
        """Return the number of changes so far, and the names of the objects changed after `since`.

        None means list again.
        """
        cache, _ = self._cache_of(resource, self._scheme.revision)
        if cache is None:
            return since, ()
        return cache.changes, () if cache.changes == since else cache.changed_since(since)

    def resource_of(self, api_version: str, kind: str) -> Resource | None:
        """Return the collection of a kind, None when it is not served."""
        found = self._scheme.by_kind(api_version, kind)
        return None if found is None else found.resource

    def versions_of(self, resource: str) -> Sequence[KindDefinition]:
        """Return the versions between which a resource's objects can be converted."""
        kind = self._scheme.by_name.get(resource)
        if kind is None:
            return ()
        candidates = kind.versions or on_loop(lambda: [*self._scheme])
        return [
            candidate for candidate in candidates if candidate.plural == kind.plural and candidate.group == kind.group
        ]


@dataclass(frozen=True, slots=True)
class Backend:
    """The shared dependencies. `reader` reads `cache`.

    `access` authorizes writers, and is None for the server's own controllers.
    """

    store: Store
    cache: WatchCache
    scheme: Scheme
    clock: Clock
    admission: AdmissionChain
    reader: ObjectReader
    barrier_timeout_seconds: float = 10.0
    access: AuthorizerChain | None = None
    writer_checks: dict[str, WriterCheck] = field(default_factory=dict)
    """By API group."""
    wrappers: CommitWrappers = field(default_factory=CommitWrappers)


WriterCheck = Callable[[Backend, UserInfo, Target, Obj, Obj | None], Awaitable[None]]
"""Denies a write, given its new and old object, for which the user lacks a permission.

It precedes validating admission.

A built-in plugin's module returns its checks from `writer_checks()`. They prevent privilege escalation, so they are not
registrations, which can be disabled or replaced. Each applies to a whole API group, whichever plugin serves its kinds.
"""
