"""Reads, decompresses and parses a request body. The size limit applies before and after decompression."""

import zlib
from typing import Any

import orjson

from windlass.aio.fairness import is_large, offload
from windlass.api.http.connection import Connection
from windlass.api.http.context import APP
from windlass.api.http.negotiation import YAML_TYPES, check_readable, media_type_of
from windlass.api.http.parsed_bodies import SMALL_BYTES
from windlass.api.http.request import ApiRequest
from windlass.apimachinery import protobuf
from windlass.apimachinery.parsing.jsonparse import parse_object
from windlass.apimachinery.parsing.yamlparse import parse_yaml
from windlass.errors import BadRequestError, UnsupportedMediaTypeError
from windlass.registry.options import Body

GZIP_WINDOW = 31
"""zlib's `wbits` for the gzip format: 16 plus the largest window size, 15."""

# Both are parsed in Python, which takes milliseconds at these sizes.
LARGE_YAML_BYTES = 4096
LARGE_PROTOBUF_BYTES = 16384


async def read_bytes(request: ApiRequest) -> bytes:
    """Return the decompressed body. Raises 413 over the size limit, 415 for an unknown encoding, 400 if truncated."""
    length = _content_length(request)
    request.connection.check_size(length or 0)
    encoding = request.header(b"content-encoding").strip().lower()
    if encoding not in ("", "identity", "gzip"):
        raise UnsupportedMediaTypeError(f"Content-Encoding {encoding!r} is not supported: use gzip or identity")
    received = await request.connection.body()
    if length is not None and len(received) != length:
        raise BadRequestError(f"the body has {len(received)} bytes, but Content-Length is {length}")
    return await offload(_gunzip, received, request.connection) if encoding == "gzip" else received


async def read_body(request: ApiRequest) -> Body:
    """Return the parsed body of a request whose Content-Type is JSON, YAML or protobuf. Raises 400, 413, 415."""
    media_type = media_type_of(request.header(b"content-type"))
    check_readable(media_type)
    raw = await read_bytes(request)
    if not raw.strip():
        raise BadRequestError("the request body is empty")
    return await parse(request, raw, media_type)


async def read_optional(request: ApiRequest) -> Any:
    """Return the parsed body, or None when there is none (DELETE)."""
    media_type = media_type_of(request.header(b"content-type"))
    raw = await read_bytes(request)
    if raw.strip() in (b"", b"null"):
        return None
    check_readable(media_type)
    return (await parse(request, raw, media_type)).value


async def parse(request: ApiRequest, raw: bytes, media_type: str = "") -> Body:
    """Parse a request's body of a media type, JSON by default. Raises 400 with the position of the error."""
    if len(raw) > SMALL_BYTES:
        await _reserve(request, len(raw))
    if media_type == protobuf.MEDIA_TYPE:
        return await offload(_parse_protobuf, raw, when=len(raw) > LARGE_PROTOBUF_BYTES)
    if media_type in YAML_TYPES:
        may_have_aliases = b"&" in raw and b"*" in raw
        return await offload(_parse_yaml, raw, when=may_have_aliases or len(raw) > LARGE_YAML_BYTES)
    large = is_large(raw)
    parsed = await offload(parse_object, raw) if large else parse_object(raw)
    return Body(parsed.value, tuple(parsed.duplicates), large)


async def _reserve(request: ApiRequest, size: int) -> None:
    context = request.context
    if context.parent is None and request.connection.reservation is None:  # a subrequest could wait for its parent
        await request.scope[APP].parsed_bodies.reserve(context.user.name, size)
        request.connection.reservation = (context.user.name, size)


def _parse_protobuf(raw: bytes) -> Body:
    value = protobuf.decode_object(raw)
    return Body(value, (), _is_large_value(value))


def _parse_yaml(raw: bytes) -> Body:
    parsed = parse_yaml(raw)
    return Body(parsed.value, tuple(parsed.duplicates), _is_large_value(parsed.value), parsed.duplicate_lines)


def _is_large_value(value: Any) -> bool:
    try:
        return is_large(orjson.dumps(value))
    except orjson.JSONEncodeError:  # nested too deeply; a later step rejects it
        return True


def _content_length(request: ApiRequest) -> int | None:
    text = request.header(b"content-length").strip()
    if not text:
        return None
    if not (text.isascii() and text.isdecimal()):
        raise BadRequestError(f"Content-Length {text!r} is not a number")
    return int(text[:20])


def _gunzip(packed: bytes, connection: Connection) -> bytes:
    unpacker = zlib.decompressobj(GZIP_WINDOW)
    try:
        plain = unpacker.decompress(packed, connection.limit + 1)
    except zlib.error as error:
        raise BadRequestError(f"the body is not valid gzip: {error}") from error
    connection.check_size(len(plain))
    if not unpacker.eof:
        raise BadRequestError("the gzip body is truncated")
    return plain
