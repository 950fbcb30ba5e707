"""Renders objects in the representation that the client requested."""

from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from typing import Any

import orjson

from windlass.aio import yield_to_loop
from windlass.aio.fairness import is_large, offload, slices
from windlass.api.http.negotiation import Representation
from windlass.api.http.response import ApiResponse
from windlass.api.http.rows import RowEncoder, can_keep_rows, row_cost
from windlass.apimachinery import table
from windlass.apimachinery.apply import envelope
from windlass.apimachinery.decoding.decode import struct_of
from windlass.apimachinery.decoding.nulls import with_nulls
from windlass.apimachinery.parsing.scalars import dump_yaml
from windlass.apimachinery.scheme import KindDefinition
from windlass.clock import Clock
from windlass.errors import BadRequestError
from windlass.registry.generic.reading import Listing
from windlass.registry.options import Written
from windlass.store.cache.cached import CachedObject, parse_cost

INCLUDE_OBJECT = ("", "None", "Metadata", "Object")
STREAMED_BYTES = 1 << 20
"""A longer list is rendered while it is sent. Joining and freeing many megabytes would each take milliseconds."""
BYTES_PER_MICROSECOND = 256
"""The estimated speed of sending. It makes a slice, which is one write, about 256 kB."""
SLICES_PER_CONVERSION = 4
Transform = Callable[[Iterable[Mapping[str, Any]]], list[bytes]]


def shown(kind: KindDefinition, cached: CachedObject) -> Mapping[str, Any]:
    """Return a cached object, parsed, as this kind shows it. Never mutate it."""
    return cached.obj if kind.from_storage is None else kind.from_storage(cached.obj)


def send_cost(encoded: bytes) -> int:
    """Estimate the microseconds that it takes to send bytes."""
    return 1 + len(encoded) // BYTES_PER_MICROSECOND


def metadata_only(obj: Mapping[str, Any], version: str = "v1") -> dict[str, Any]:
    """Return an object's PartialObjectMetadata."""
    return {"kind": "PartialObjectMetadata", "apiVersion": f"meta.k8s.io/{version}", "metadata": obj["metadata"]}


class Renderer:
    """Renders objects, lists and watch events of one kind in one representation."""

    def __init__(
        self, kind: KindDefinition, representation: Representation, clock: Clock, *, include: str = ""
    ) -> None:
        if include not in INCLUDE_OBJECT:
            raise BadRequestError(
                f'includeObject: Unsupported value: "{include}": supported values: "None", "Metadata", "Object"'
            )
        self.kind = kind
        self.representation = representation
        self._clock = clock
        self._include = include
        self.plain = not representation.form and not representation.yaml and kind.from_storage is None
        """Whether cached bytes can be sent as they are."""

    async def written(self, written: Written) -> ApiResponse:
        """Render the outcome of a write."""
        status = 201 if written.created else 200
        if self.plain:
            return ApiResponse(written.encoded, status)
        return await offload(self.single, written.obj, status, when=self._is_slow(written.encoded))

    async def cached(self, cached: CachedObject) -> ApiResponse:
        """Render one cached object."""
        if self.plain:
            return ApiResponse(cached.encoded)
        return await offload(self.single, shown(self.kind, cached), when=self._is_slow(cached.encoded))

    def single(self, obj: Mapping[str, Any], status: int = 200) -> ApiResponse:
        """Render one object."""
        return self._response(self.view(obj), status)

    def view(self, obj: Mapping[str, Any], *, with_columns: bool = True) -> Mapping[str, Any]:
        """Return one object in the requested form. A watched Table omits its columns after the first event."""
        if self.representation.form == "Table":
            empty = self.empty_list({"resourceVersion": obj["metadata"].get("resourceVersion", "")})
            return empty | {"rows": [self._row_builder()(obj)]} | ({} if with_columns else {"columnDefinitions": None})
        if self.representation.form:
            return metadata_only(obj, self.representation.version)
        return with_nulls(dict(obj))

    async def listing(self, listing: Listing, *, pretty: bool = False) -> ApiResponse:
        """Render a list of cached objects."""
        metadata: dict[str, Any] = {"resourceVersion": str(listing.revision)}
        if listing.continue_:
            metadata["continue"] = listing.continue_
        if listing.remaining is not None:
            metadata["remainingItemCount"] = listing.remaining
        if self.plain and not pretty:
            parts = slices(listing.items, lambda cached: send_cost(cached.encoded))
            items: AsyncIterator[list[bytes]] = ([cached.encoded for cached in part] async for part in parts)
        elif self._keeps_rows() and not pretty:
            items = self._kept_rows(listing.items)
        else:
            encode = self._item_encoder(pretty=pretty)
            items = self.transformed(listing.items, lambda objects: [*map(encode, objects)])
        return await self._list_response(self._chunks(items, metadata, pretty=pretty))

    async def objects(
        self, sources: Sequence[Any], metadata: dict[str, Any], build: Callable[[Sequence[Any]], list[Any]] = list
    ) -> ApiResponse:
        """Render a list of small parsed objects. `build` computes them from a slice of `sources`, and may drop some."""
        encode = self._item_encoder(pretty=False)
        is_slow = self.representation.yaml
        parts = (build(part) async for part in slices(sources, 30))
        items = (await offload(list, map(encode, part), when=is_slow) async for part in parts if part)
        return await self._list_response(self._chunks(items, metadata, pretty=False))

    async def transformed(self, items: Sequence[CachedObject], transform: Transform) -> AsyncIterator[list[bytes]]:
        """Parse cached objects as this kind shows them, and yield what `transform` returns for each slice."""
        conversion = self.kind.conversion
        cost = parse_cost if conversion is None else lambda cached: parse_cost(cached) // SLICES_PER_CONVERSION
        async for part in slices(items, cost):
            objects: Iterable[Mapping[str, Any]] = map(self._parsed, part)
            if conversion is not None:
                await conversion.prepare([cached.bare for cached in part])
                objects = [*objects]  # before other requests replace what was prepared
            largest = max((cached.encoded for cached in part), key=len)
            yield await offload(transform, objects, when=self._is_slow(largest))

    def empty_list(self, metadata: dict[str, Any]) -> dict[str, Any]:
        """Return a list without items. The key for them is the last one."""
        form = self.representation.form
        version = f"meta.k8s.io/{self.representation.version}"
        if form == "Table":
            columns = table.column_definitions(self.kind)
            return {
                "kind": "Table",
                "apiVersion": version,
                "metadata": metadata,
                "columnDefinitions": columns,
                "rows": [],
            }
        kind, version = (form, version) if form else (self.kind.kind, self.kind.api_version)
        return {"kind": f"{kind}List", "apiVersion": version, "metadata": metadata, "items": []}

    def _keeps_rows(self) -> bool:
        is_json_table = self.representation.form == "Table" and not self.representation.yaml
        return is_json_table and self._include in ("", "Metadata") and can_keep_rows(self.kind)

    async def _kept_rows(self, items: Sequence[CachedObject]) -> AsyncIterator[list[bytes]]:
        encoder = RowEncoder(self.kind, self.representation.version, self._clock.now())
        async for part in slices(items, row_cost):
            largest = max([cached.encoded for cached in part], key=len)
            yield await offload(encoder.encode_all, part, when=is_large(largest))

    def _is_slow(self, encoded: bytes) -> bool:
        return self.representation.yaml or is_large(encoded)

    def _parsed(self, cached: CachedObject) -> Mapping[str, Any]:
        """Return an object to be encoded again. Its managed fields stay encoded unless a column might read them.

        A built-in object keeps its nulls, which its columns treat as absent. Dropping them would cost a table 5%.
        """
        if self.kind.from_storage is not None or (
            self.representation.form == "Table" and not struct_of(self.kind.schema)
        ):
            return shown(self.kind, cached)
        obj, managed = envelope.parse_as_sent(cached.encoded)
        if managed:
            obj["metadata"]["managedFields"] = orjson.Fragment(managed)
        return obj

    def _item_encoder(self, *, pretty: bool) -> Callable[[Mapping[str, Any]], bytes]:
        """Return the function that encodes one item of a list."""
        view = self._row_builder() if self.representation.form == "Table" else self.view
        if self.representation.yaml:
            return lambda obj: _yaml([view(obj)])
        if pretty:
            return lambda obj: b"\n    " + indented(orjson.dumps(view(obj))).replace(b"\n", b"\n    ")
        return lambda obj: orjson.dumps(view(obj))

    async def _chunks(
        self, items: AsyncIterator[list[bytes]], metadata: dict[str, Any], *, pretty: bool
    ) -> AsyncIterator[bytes]:
        """Yield a list with these encoded items, a slice at a time."""
        if self.representation.yaml:
            empty = _yaml(self.empty_list(metadata))
            head = empty.removesuffix(b" []\n") + b"\n"
            separator = b""
            tail = b""
        else:
            empty = orjson.dumps(self.empty_list(metadata), option=orjson.OPT_INDENT_2 if pretty else 0)
            head = empty[: empty.rindex(b"]")]
            separator = b","
            tail = b"\n  ]\n}" if pretty else b"]}"
        has_items = False
        async for part in items:
            part[0] = (separator if has_items else head) + part[0]
            has_items = True
            yield separator.join(part)
        yield tail if has_items else empty

    async def _list_response(self, chunks: AsyncIterator[bytes]) -> ApiResponse:
        """Return a list in one piece, or its beginning and the rest if it is long."""
        if self.kind.from_storage is not None or self.kind.third_party:  # an error must precede the status line
            chunks = _taken(deque([chunk async for chunk in chunks]))
        rendered: deque[bytes] = deque()
        size = 0
        async for chunk in chunks:
            rendered.append(chunk)
            size += len(chunk)
            if size > STREAMED_BYTES:  # not joined, because a TLS connection keeps a buffer for its largest write
                first = rendered.popleft()
                return ApiResponse(first, 200, self.representation.content_type, rest=_chained(rendered, chunks))
        return ApiResponse(b"".join(rendered), 200, self.representation.content_type)

    def _row_builder(self) -> Callable[[Mapping[str, Any]], dict[str, Any]]:
        values = [column.value for column in table.columns_of(self.kind)]
        now = self._clock.now()

        def row(obj: Any) -> dict[str, Any]:
            cells = [value(obj, now) for value in values]
            return {"cells": cells, **table.row_conditions(self.kind, obj), "object": self._row_object(obj)}

        return row

    def _row_object(self, obj: Mapping[str, Any]) -> Mapping[str, Any] | None:
        if self._include == "None":
            return None
        if self._include == "Object":
            return with_nulls(dict(obj))
        return metadata_only(obj, self.representation.version)

    def _response(self, value: Mapping[str, Any], status: int) -> ApiResponse:
        body = _yaml(value) if self.representation.yaml else orjson.dumps(value)
        return ApiResponse(body, status, self.representation.content_type)


async def _taken(chunks: deque[bytes]) -> AsyncIterator[bytes]:
    """Yield and free the chunks one at a time."""
    while chunks:
        yield chunks.popleft()
        if chunks:
            await yield_to_loop()


async def _chained(rendered: deque[bytes], rest: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    """Yield the chunks that are already rendered, and then the others."""
    async for chunk in _taken(rendered):
        yield chunk
    async for chunk in rest:
        yield chunk


def indented(encoded: bytes) -> bytes:
    """Return JSON as `pretty=true` formats it."""
    return orjson.dumps(orjson.loads(encoded), option=orjson.OPT_INDENT_2)


def _yaml(value: Any) -> bytes:
    return dump_yaml(orjson.loads(orjson.dumps(value))).encode()
