"""Requests and complete responses. They are apart from the transports, so that using them does not import aiohttp."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import orjson

from windlass.apimachinery.status import from_status
from windlass.errors import ApiError


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """One request. `path` is absolute and already quoted; `params` are not."""

    method: str
    path: str
    params: Sequence[tuple[str, str]] = ()
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes | None = None


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete response. Header names are in lower case."""

    status: int
    headers: Mapping[str, str]
    body: bytes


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
