"""Get and list from the watch cache, with Kubernetes' resourceVersion semantics.

Unset: a consistent read, behind a barrier. 0: any cached version. N: not older than N, waiting for it if necessary.
Exactly N, which a `limit` implies: the later changes in the cache's history are undone; 410 if it no longer has them.
"""

import bisect
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.selectors import FieldSelector, LabelSelector, parse_field_selector, parse_label_selector
from windlass.errors import BadRequestError, CompactedError, FieldError, StoreUnavailableError
from windlass.registry.backend import Backend
from windlass.registry.errors import expired, invalid_option, too_large_resource_version
from windlass.registry.generic.continuation import INCONSISTENT, Snapshots, Token, decode_token
from windlass.registry.generic.converted_selectors import ConvertedSelectors
from windlass.registry.options import ListOptions
from windlass.store.cache.ordered import position_of

if TYPE_CHECKING:
    from windlass.store.cache.watchcache import CachedObject

FUTURE_TIMEOUT_SECONDS = 3.0
"""How long a read waits for a resourceVersion that the cache has not reached, as in Kubernetes."""
MAX_SELECTOR_LENGTH = 64 * 1024
TOO_OLD = "The resourceVersion for the provided list is too old"
COMPACTED = (
    "The provided continue parameter is too old to display a consistent list result. You can start a new list without "
    "the continue parameter, or use the continue token in this response to retrieve the remainder of the results. "
    "Continuing with the provided token results in an inconsistent list - objects that were created, modified, or "
    "deleted between the time the first chunk was returned and now may show up in the list."
)


@dataclass(frozen=True, slots=True)
class Listing:
    """A page. `remaining` is None on the last page, and for lists with selectors."""

    items: Sequence[CachedObject]
    revision: int
    continue_: str = ""
    remaining: int | None = None


@dataclass(frozen=True, slots=True)
class Selection:
    """The selectors of a request, parsed; None selects everything."""

    namespace: str
    labels: LabelSelector | None
    fields: FieldSelector | None
    converted: ConvertedSelectors | None = None
    """Further selectors, for the objects that the others have selected."""

    def for_cache(self, kind: KindDefinition) -> Selection:
        """Move the selectors that the watch cache cannot evaluate in this version to `converted`."""
        is_converted_by_plugin = kind.third_party and kind.versions and kind.from_storage is not None
        if kind.conversion is None and not is_converted_by_plugin:
            return self
        requirements = self.fields.requirements if self.fields else ()
        names = tuple(
            requirement for requirement in requirements if requirement[0] in ("metadata.name", "metadata.namespace")
        )
        others = tuple(
            requirement for requirement in requirements if requirement[0] not in ("metadata.name", "metadata.namespace")
        )
        if self.labels is None and not others:
            return self
        converted = ConvertedSelectors(kind, self.labels, FieldSelector(others))
        return Selection(self.namespace, None, FieldSelector(names), converted)


def parse_revision(text: str) -> int:
    """Read a resourceVersion. Raises 400."""
    if not (text.isascii() and text.isdecimal() and len(text) <= 19):  # the digits of a 64-bit integer
        raise BadRequestError(
            f'Invalid value: "{text}": resourceVersion must be a decimal number as the server gave it'
        )
    return int(text)


def parse_selection(kind: KindDefinition, namespace: str, options: ListOptions) -> Selection:
    """Parse both selectors. Raises 400 for bad syntax, and for a field that the kind does not offer."""
    if max(len(options.label_selector), len(options.field_selector)) > MAX_SELECTOR_LENGTH:
        raise BadRequestError(f"a selector may have at most {MAX_SELECTOR_LENGTH} characters")
    labels = parse_label_selector(options.label_selector) if options.label_selector else None
    fields = parse_field_selector(options.field_selector) if options.field_selector else None
    if fields is not None:
        known = {
            "metadata.name",
            *(["metadata.namespace"] if _selects_by_namespace(kind) else []),
            *kind.strategy.selectable_fields({"metadata": {}, "spec": {}, "status": {}}),
        }
        for name, _, _ in fields.requirements:
            if name not in known:
                raise BadRequestError(
                    f'Unable to find "{kind.resource.qualified}" that match label selector "{options.label_selector}", '
                    f'field selector "{options.field_selector}": "{name}" is not a known field selector: '
                    f"only {', '.join(sorted(known))}"
                )
    return Selection(namespace, labels, fields)


def _selects_by_namespace(kind: KindDefinition) -> bool:
    return kind.namespaced or (kind.strategy.accepts_namespace_selector and not kind.custom)


async def wait_for_version(backend: Backend, resource_version: str) -> None:
    """Wait until the cache has the requested resourceVersion. Raises 504 if it does not arrive in time."""
    if not resource_version:
        await backend.cache.read_barrier(backend.barrier_timeout_seconds)
        return
    revision = parse_revision(resource_version)
    if revision > backend.cache.revision:
        try:
            await backend.cache.wait_revision(revision, FUTURE_TIMEOUT_SECONDS)
        except TimeoutError, StoreUnavailableError:
            raise too_large_resource_version(revision, backend.cache.revision) from None
    elif not backend.cache.is_synced:  # any version is acceptable, but not a partly loaded cache
        await backend.cache.read_barrier(backend.barrier_timeout_seconds)


def _exact_revision(selection: Selection, options: ListOptions) -> int | None:
    """Return the revision that a list must show, or None if the current one will do.

    Clients that are older than `resourceVersionMatch` ask for an exact one with a limit, except in a list of one name.
    """
    if not options.resource_version:
        return None
    requirements = selection.fields.requirements if selection.fields else ()
    is_named = any((name, operator) == ("metadata.name", "=") for name, operator, _ in requirements)
    match = options.resource_version_match or ("Exact" if options.limit and not is_named else "")
    return parse_revision(options.resource_version) if match == "Exact" else None


class Lister:
    """Lists of one kind, whole or in pages."""

    def __init__(self, kind: KindDefinition, backend: Backend, snapshots: Snapshots) -> None:
        self._kind = kind
        self._backend = backend
        self._snapshots = snapshots

    async def list(self, namespace: str, options: ListOptions) -> Listing:
        """Return a page, or everything when no limit is set. Raises 400, 410, 504."""
        self._check(options)
        selection = parse_selection(self._kind, namespace, options).for_cache(self._kind)
        await self._backend.cache.kind_cache(self._kind).build_indexes(selection.fields)
        if options.continue_:
            return await self._continue(selection, options, decode_token(options.continue_))
        await wait_for_version(self._backend, options.resource_version)
        if options.resource_version == "0":  # as in Kubernetes, whose informers then get everything at once
            options = replace(options, limit=0)
        try:
            return await self._first(selection, options, _exact_revision(selection, options), after="")
        except CompactedError:
            raise expired(f"{TOO_OLD}: {options.resource_version}, current: {self._backend.cache.revision}") from None

    async def _first(self, selection: Selection, options: ListOptions, revision: int | None, *, after: str) -> Listing:
        """List the objects after `after` at a revision, or the current ones. Raises CompactedError.

        If they exceed one page, keep a snapshot. It has the whole list, so all clients that read it at this revision
        share it.
        """
        cache = self._backend.cache
        selectors = (selection.namespace, selection.labels, selection.fields)
        is_rebuilt = revision not in (None, cache.revision)
        if revision is None or not is_rebuilt:
            revision = cache.revision
            items = await cache.kind_cache(self._kind).snapshot(*selectors)()
        elif cache.expired_revision <= revision < cache.revision:
            items = await cache.kind_cache(self._kind).select_at(revision, *selectors)
        else:
            raise CompactedError(f"revision {revision} is not in the history")
        if selection.converted is not None:
            items = await selection.converted.select(items)
        start = bisect.bisect_right(items, after, key=position_of) if after else 0
        if not options.limit or len(items) - start <= options.limit:
            return Listing(items[start:] if start else items, revision)
        self._snapshots.keep(self._key(selection, options, revision), items, is_rebuilt=is_rebuilt)
        return self._page(items, start, revision, options)

    async def _continue(self, selection: Selection, options: ListOptions, token: Token) -> Listing:
        key = self._key(selection, options, token.revision)
        items = self._snapshots.find(key)
        if items is not None:
            page = self._page(items, bisect.bisect_right(items, token.start, key=position_of), token.revision, options)
            if not page.continue_:
                self._snapshots.finish(key)
            return page
        await wait_for_version(self._backend, "")  # the token may be from an API server that is ahead of this one
        revision = None if token.revision == INCONSISTENT else token.revision
        try:
            return await self._first(selection, options, revision, after=token.start)
        except CompactedError:
            raise expired(COMPACTED, Token(INCONSISTENT, token.start).encode()) from None

    def _page(self, items: Sequence[CachedObject], start: int, revision: int, options: ListOptions) -> Listing:
        end = start + options.limit if options.limit else len(items)
        page = items[start:end]
        if end >= len(items):
            return Listing(page, revision)
        selective = bool(options.label_selector or options.field_selector)
        return Listing(
            page, revision, Token(revision, page[-1].position).encode(), None if selective else len(items) - end
        )

    def _key(self, selection: Selection, options: ListOptions, revision: int) -> tuple[str, str, str, str, int]:
        return (
            self._kind.storage_prefix + (self._kind.version if selection.converted else ""),
            selection.namespace,
            options.label_selector,
            options.field_selector,
            revision,
        )

    def _check(self, options: ListOptions) -> None:
        match = options.resource_version_match
        version = options.resource_version
        problem = ""
        if match and options.continue_:
            problem = "Forbidden: resourceVersionMatch is forbidden for continue"
        elif match and not version:
            problem = "Forbidden: resourceVersionMatch is forbidden unless resourceVersion is provided"
        elif match not in ("", "Exact", "NotOlderThan"):
            problem = f'Unsupported value: "{match}": supported values: "Exact", "NotOlderThan"'
        elif match == "Exact" and version == "0":
            problem = 'Forbidden: resourceVersionMatch "Exact" is forbidden for resourceVersion "0"'
        if problem:
            raise invalid_option("ListOptions", FieldError("resourceVersionMatch", problem, "FieldValueForbidden"))
        if options.continue_ and version not in ("", "0"):
            raise BadRequestError("specifying resource version is not allowed when using continue")
