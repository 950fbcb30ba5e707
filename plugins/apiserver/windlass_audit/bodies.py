"""Prepares request and response bodies for the log.

The bodies of Secrets and tokens are never read. But a Secret can also be sent to another resource by mistake, or be
part of a custom resource, so every other body is searched for one.
"""

import asyncio
import re
from contextlib import suppress
from typing import Any, NamedTuple

import orjson

from windlass import Obj
from windlass.logs import REDACTED
from windlass.plugin.interfaces.authn import Attributes

SENSITIVE_GROUPS = frozenset({"authentication.k8s.io", "windlass.dev", "cluster.windlass.dev"})
SENSITIVE_SUBRESOURCES = frozenset({"token", "proxy"})
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
MAY_HAVE_SECRET = re.compile(rb'"secret(?:list)?\\?"|stringData', re.IGNORECASE)
MAX_RESPONSE_BYTES = 1024 * 1024
"""Larger responses are left out, so that logging a long list does not stall other requests."""
THREAD_BYTES = 64 * 1024
"""Larger bodies are searched and redacted in a thread, so that they do not block the event loop."""


class LoggedBody(NamedTuple):
    """A body as JSON, or None. `is_complete` is False if it was redacted or left out."""

    encoded: orjson.Fragment | None
    is_complete: bool


LEFT_OUT = LoggedBody(None, is_complete=False)


def is_sensitive(request: Attributes) -> bool:
    """Return whether the bodies of a request are meant to contain Secret data or tokens."""
    return (
        not request.resource
        or (request.group, request.resource) == ("", "secrets")
        or request.group in SENSITIVE_GROUPS
        or request.subresource in SENSITIVE_SUBRESOURCES
    )


async def parsed_response(resp: Any) -> Obj:
    """Return the JSON object of a response, or an empty one."""
    body = await resp.render_body()
    value = None
    if body and len(body) <= MAX_RESPONSE_BYTES:
        with suppress(orjson.JSONDecodeError):
            value = orjson.loads(body)
    return value if isinstance(value, dict) else {}


async def logged_body(value: Any, *, omit_managed_fields: bool) -> LoggedBody:
    """Encode a parsed body without Secret data. It may modify `value`."""
    if not isinstance(value, dict | list):
        return LoggedBody(None, is_complete=value is None)
    if omit_managed_fields:
        _remove_managed_fields(value)
    try:
        encoded = orjson.dumps(value)
    except orjson.JSONEncodeError:  # nested too deeply, for example
        return LEFT_OUT
    clean = (
        await asyncio.to_thread(_without_secrets, encoded) if len(encoded) > THREAD_BYTES else _without_secrets(encoded)
    )
    return LoggedBody(orjson.Fragment(clean), is_complete=clean == encoded)


def _remove_managed_fields(value: Any) -> None:
    items = value.get("items") if isinstance(value, dict) else None
    for obj in (value, *(items if isinstance(items, list) else ())):
        if isinstance(obj, dict) and isinstance(obj.get("metadata"), dict):
            obj["metadata"].pop("managedFields", None)


def _without_secrets(encoded: bytes) -> bytes:
    if not MAY_HAVE_SECRET.search(encoded):
        return encoded
    value = orjson.loads(encoded)
    _redact(value, in_secret=False)
    return orjson.dumps(value)


def _redact(value: Any, *, in_secret: bool) -> None:
    """Replace the data of Secrets, and kubectl's copy of it.

    Only these keys: a client must not be able to hide others.
    """
    if isinstance(value, list):
        for item in value:
            _redact(item, in_secret=in_secret)
    elif isinstance(value, dict):
        in_secret = in_secret or str(value.get("kind")).lower() in ("secret", "secretlist")
        for key, item in value.items():
            is_data = key == "stringData" or (in_secret and key == "data")
            if is_data or (key == LAST_APPLIED and _copies_secret(item)):
                value[key] = REDACTED
            else:
                _redact(item, in_secret=in_secret)


def _copies_secret(annotation: Any) -> bool:
    return isinstance(annotation, str) and re.search(r'"kind":\s*"Secret"|"stringData"', annotation) is not None
