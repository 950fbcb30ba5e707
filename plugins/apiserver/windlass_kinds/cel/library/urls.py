"""URLs, parsed by the rules of Go's `net/url`. Python's `urlsplit` accepts and normalizes much more."""

import re
from dataclasses import dataclass
from typing import ClassVar
from urllib.parse import quote, unquote, unquote_plus, unquote_to_bytes

from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.overloads import declare, overload, succeeds

_URL = "kubernetes.URL"
_PARTS = re.compile(r"(?:([a-zA-Z][a-zA-Z0-9+.-]*):)?([^?]*)(?:\?(.*))?", re.DOTALL)
_BAD_ESCAPE = re.compile("%(?![0-9a-fA-F]{2})")
_USER = re.compile(r"[\w.:~!$&'()*+,;=%@-]*", re.ASCII)
_HOST = re.compile(r"""(?:[\w.~!$&'()*+,;=:\[\]<>"-]|[^\x00-\x7f]|%25|%[89a-fA-F][0-9a-fA-F])*""", re.ASCII)
_ESCAPED_PATH = re.compile(r"[\w.~!$&'()*+,;=:@\[\]%/-]*", re.ASCII)


@dataclass(frozen=True, slots=True)
class Url:
    """The parts of a URL. All but the host are still escaped."""

    cel_type: ClassVar[str] = _URL
    scheme: str
    user: str
    host: str
    path: str
    query: str
    fragment: str

    @property
    def steps(self) -> int:
        """What a function on this value costs."""
        return sum(map(len, (self.scheme, self.user, self.host, self.path, self.query, self.fragment)))


def _error(text: str, problem: str) -> EvaluationError:
    return EvaluationError(f'URL parse error during conversion from string: parse "{text}": {problem}')


def _parse(text: str, fragment: str = "", *, is_request: bool) -> Url:
    """Parse a URL. That of a request is absolute or starts with a slash, and has a host only after a scheme."""
    found = _PARTS.fullmatch(text)
    assert found is not None  # every part is optional
    scheme, path, query = found.groups("")
    if re.search(r"[\x00-\x1f\x7f]", text):
        raise _error(text, "invalid control character in URL")
    if not scheme and not path.startswith("/") and text != "*":
        raise _error(text, "invalid URI for request")
    user = host = ""
    if path.startswith("//") and (scheme or not (is_request or path.startswith("///"))):
        authority, slash, path = path[2:].partition("/")
        user, _, host = authority.rpartition("@")
        path = slash + path
    if not _USER.fullmatch(user) or not _is_host(host):
        raise _error(text, "invalid user, host or port")
    if _BAD_ESCAPE.search(f"{user} {path if path.startswith('/') else ''} {fragment}"):
        raise _error(text, "invalid URL escape")
    return Url(scheme.lower(), user, unquote(host), path, query, fragment)


def _is_host(host: str) -> bool:
    if not _HOST.fullmatch(host):
        return False
    if host.startswith("["):
        return re.fullmatch(r"\[[0-9a-fA-F.]*+:[0-9a-fA-F:.]*+(%25.+)?\](:[0-9]*)?", host) is not None
    return ":" not in host or re.fullmatch("[0-9]*", host.rpartition(":")[2]) is not None


def parse_request_url(text: str) -> Url:
    """Parse an absolute URL or path, in which `#` has no meaning. Raises EvaluationError."""
    return _parse(text, is_request=True)


@overload(f"url(string) -> {_URL}")
def _url(text: str) -> Url:
    parse_request_url(text)
    address, _, fragment = text.partition("#")
    return _parse(address, fragment, is_request=False)


def _host_and_port(url: Url) -> tuple[str, str]:
    host, colon, port = url.host.rpartition(":")
    if not colon or port.endswith("]"):
        host = url.host
        port = ""
    return host[1:-1] if host.startswith("[") else host, port


@overload("getEscapedPath() -> string", on=_URL)
def _escaped_path(url: Url) -> str:
    if url.scheme and not url.path.startswith("/"):  # such as mailto:a@b
        return ""
    return url.path if _ESCAPED_PATH.fullmatch(url.path) else quote(unquote_to_bytes(url.path), safe="$&+,/:;=@")


@overload("getQuery() -> map(string, list(string))", on=_URL)
def _query(url: Url) -> dict[str, list[str]]:
    values: dict[str, list[str]] = {}
    for pair in url.query.split("&"):
        if pair and ";" not in pair and not _BAD_ESCAPE.search(pair):
            key, _, value = pair.partition("=")
            values.setdefault(unquote_plus(key), []).append(unquote_plus(value))
    return values


declare("isURL(string) -> bool", succeeds(parse_request_url))
declare("getScheme() -> string", lambda url: url.scheme, on=_URL)
declare("getHost() -> string", lambda url: url.host, on=_URL)
declare("getHostname() -> string", lambda url: _host_and_port(url)[0], on=_URL)
declare("getPort() -> string", lambda url: _host_and_port(url)[1], on=_URL)
