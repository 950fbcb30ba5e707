"""Requests, responses and the `Transport` protocol. They are apart from `HttpTransport`, which imports aiohttp."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from typing import Protocol
from urllib.parse import quote

import orjson

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.status import from_status, to_status
from windlass.apimachinery.types import ObjView
from windlass.errors import ApiError, BadRequestError


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """One request. `path` is absolute and already quoted; `params` are not."""

    method: str
    path: str
    params: Sequence[tuple[str, str]] = ()
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes | None = None
    timeout_seconds: float | None = None
    """Replaces the transport's limit on `request`. Streams have none."""


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete response. Header names are in lower case."""

    status: int
    headers: Mapping[str, str]
    body: bytes


@dataclass(frozen=True, slots=True)
class HttpStream:
    """A response whose body is still arriving."""

    status: int
    headers: Mapping[str, str]
    chunks: AsyncIterator[bytes]


class Transport(Protocol):
    """A connection to one API server."""

    async def request(self, request: HttpRequest) -> HttpResponse:
        """Send a request and read the whole response. Raises UnavailableError or RequestTimeoutError."""
        ...

    def stream(self, request: HttpRequest) -> AbstractAsyncContextManager[HttpStream]:
        """Send a request and stream the response until the context exits. Raises the same errors as `request`."""
        ...

    async def close(self) -> None:
        """Close the connections. The transport can still be used afterwards."""
        ...


def path_of(resource: Resource[ObjView], namespace: str = "", name: str = "", subresource: str = "") -> str:
    """Return the URL path of a collection, an object or a subresource. Raises BadRequestError for impossible names."""
    for part in (namespace, name):
        if part in {".", ".."}:
            raise BadRequestError(f'"{part}" is not a valid name')
    root = f"/apis/{resource.group}/{resource.version}" if resource.group else f"/api/{resource.version}"
    parts = [root]
    if namespace and resource.namespaced:
        parts += ["namespaces", quote(namespace, safe="")]
    parts.append(resource.plural)
    if name:
        parts.append(quote(name, safe=""))
    if subresource:
        parts.append(subresource)
    return "/".join(parts)


def response_of(error: ApiError) -> HttpResponse:
    """Return the response that an API server sends for an error, for a `Transport` that stands in for one."""
    return HttpResponse(error.code, {}, orjson.dumps(to_status(error)))


def error_of(response: HttpResponse) -> ApiError:
    """Return the ApiError for a failed response, including its Retry-After."""
    try:
        status = orjson.loads(response.body)
    except orjson.JSONDecodeError:
        status = None
    if not isinstance(status, dict) or status.get("kind") != "Status":
        text = response.body[:200].decode("utf-8", "replace").strip()
        status = {"message": text or f"the server responded with status {response.status}"}
    error = from_status(status, response.status)
    retry_after = response.headers.get("retry-after", "")
    if retry_after.isdecimal() and not error.details.retry_after_seconds:
        error.details.retry_after_seconds = int(retry_after)
    return error
