"""Parses a request path into API group, version, resource, namespace, name and subresource."""

import re
from typing import NamedTuple
from urllib.parse import unquote_to_bytes

from windlass.caches import bounded_cache
from windlass.errors import BadRequestError, NotFoundError

MAX_PATH_LENGTH = 4096
NAMESPACE_SUBRESOURCES = frozenset({"status", "finalize"})
CREATED_STREAMS = frozenset({"exec", "attach", "portforward"})
"""Subresources whose verb is `create` even for GET, because `get` alone must not allow running commands."""
PLAIN_PATH = re.compile(rb"/[A-Za-z0-9_./:-]*")
"""The common case: a path without percent-encoding, whose segments need no individual validation."""
UNPRINTABLE = re.compile(r"[\x00-\x1f\x7f]")
PROXIED = re.compile(rb"^/api/v1/(?:nodes/[^/]+|namespaces/[^/]+/(?:pods|services)/[^/]+)/proxy(?=/|$)")
WATCH = re.compile(r"/(?:api|apis/[^/]+)/[^/]+/watch/")
PAGE_NOT_FOUND = "the server could not find the requested resource"


class ParsedPath(NamedTuple):
    """`plural` is '' for a non-resource path. `tail` is the part after `.../proxy`, left undecoded for the backend."""

    text: str
    group: str = ""
    version: str = ""
    plural: str = ""
    namespace: str = ""
    name: str = ""
    subresource: str = ""
    tail: str = ""

    @property
    def is_watch(self) -> bool:
        """Whether this is a legacy watch path, such as `/api/v1/watch/pods`."""
        return "/watch/" in self.text and WATCH.match(self.text) is not None


@bounded_cache(8192, expansion=4)
def parse_path(raw: bytes) -> ParsedPath:
    """Parse an undecoded path. Raises 400 for an invalid segment, 404 for an empty one."""
    if len(raw) > MAX_PATH_LENGTH:
        raise BadRequestError(f"the path is longer than {MAX_PATH_LENGTH} bytes")
    proxied = PROXIED.match(raw)
    if proxied is not None and proxied.end() < len(raw):
        tail = raw[proxied.end() :].decode("latin-1")
        path = parse_path(proxied.group())
        return path._replace(text=path.text + tail, tail=tail)
    parts = _split(raw)
    text = "/" + "/".join(parts)
    if raw.startswith(b"//") or raw.endswith(b"//"):
        raise NotFoundError(PAGE_NOT_FOUND)
    if len(parts) >= 3 and parts[0] == "api":
        return _resource(text, "", parts[1], parts[2:])
    if len(parts) >= 4 and parts[0] == "apis":
        return _resource(text, parts[1], parts[2], parts[3:])
    return ParsedPath(text)


def _split(raw: bytes) -> list[str]:
    if not raw.strip(b"/"):
        return []
    if PLAIN_PATH.fullmatch(raw) and b"/." not in raw and b"//" not in raw:
        return raw.decode("ascii").strip("/").split("/")
    return [_segment(part) for part in raw.strip(b"/").split(b"/")]


def _segment(raw: bytes) -> str:
    if not raw:
        raise NotFoundError(PAGE_NOT_FOUND)
    try:
        text = (unquote_to_bytes(raw) if b"%" in raw else raw).decode("utf-8")
    except UnicodeDecodeError:
        raise BadRequestError("the path is not UTF-8") from None
    if text in (".", "..") or "/" in text or "%" in text or UNPRINTABLE.search(text):
        raise BadRequestError(
            f"invalid path segment {text!r}: it may not be '.' or '..', nor contain '/', '%' or control characters"
        )
    return text


def _resource(text: str, group: str, version: str, rest: list[str]) -> ParsedPath:
    namespace = ""
    if rest[0] == "watch" and len(rest) > 1:
        rest = rest[1:]
    if rest[0] == "namespaces" and len(rest) >= 3 and rest[2] not in NAMESPACE_SUBRESOURCES:
        namespace = rest[1]
        rest = rest[2:]
    plural = rest[0]
    name = rest[1] if len(rest) > 1 else ""
    return ParsedPath(text, group, version, plural, namespace, name, "/".join(rest[2:]))
