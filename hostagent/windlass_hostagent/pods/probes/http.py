"""HTTP GET for probes and hooks: one connection, a limited response, no redirects to other hosts, no certificate check.

docs/reference/architecture.md gives the reason why it does not use aiohttp.
"""

import re
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any
from urllib.parse import quote, urljoin, urlsplit

import httptools

from windlass.tls import unverified_context
from windlass.version import KUBERNETES_LEVEL
from windlass_hostagent.pods.probes.dial import DIAL_ERRORS, dial_failure, exchange, host_text, target_host
from windlass_hostagent.pods.probes.results import Outcome, Result
from windlass_hostagent.pods.probes.spec import ProbeError, http_headers, resolve_port
from windlass_hostagent.pods.probes.timeout import probe_timeout

MAX_RESPONSE_BYTES = 64 * 1024
MAX_BODY_BYTES = 10 * 1024
"""The kubelet reads no more of a probe's response."""
MAX_REDIRECTS = 10
MAX_SHOWN_LENGTH = 700
"""More than a diagnosis shows, so that it can still recognize a credential at its own cut."""
_MARKUP = re.compile(r"<(style|script)\b.*?(?:</\1>|$)|<[a-zA-Z/!][^<>]*>", re.DOTALL)
DEFAULTS = {"User-Agent": f"kube-probe/{KUBERNETES_LEVEL}", "Accept": "*/*"}
SAFE = "/%?&=:;,+~@!$'()*#[]-._"


@dataclass(frozen=True, slots=True)
class HttpTarget:
    """The target of a request. `headers` are those from the pod spec."""

    scheme: str
    host: str
    port: int
    path: str
    headers: Sequence[tuple[str, str]] = ()

    @property
    def url(self) -> str:
        """The address as messages show it."""
        return f"{self.scheme}://{host_text(self.host)}:{self.port}{self.path}"


class Response:
    """The status, Location and first bytes of a response. The `on_*` methods are httptools' callbacks."""

    def __init__(self) -> None:
        self.status = 0
        self.location = ""
        self.body = b""
        self.complete = False
        self.received = 0
        self.parser = httptools.HttpResponseParser(self)
        # Go accepts header lines that end in a bare LF. The connection is not reused, so nothing can be smuggled.
        self.parser.set_dangerous_leniencies(lenient_optional_cr_before_lf=True)

    def feed(self, data: bytes) -> bool:
        """Parse more of the response, and return whether to read on. Raises HttpParserError."""
        self.received += len(data)
        self.parser.feed_data(data)
        return not self.complete and self.received < MAX_RESPONSE_BYTES

    def on_header(self, name: bytes, value: bytes) -> None:
        """Keep the Location."""
        if name.lower() == b"location":
            self.location = value.decode("latin-1")

    def on_headers_complete(self) -> None:
        """Keep the status."""
        self.status = self.parser.get_status_code()

    def on_body(self, body: bytes) -> None:
        """Keep the body up to its limit."""
        self.body += body[: MAX_BODY_BYTES - len(self.body)]
        self.complete = len(self.body) >= MAX_BODY_BYTES

    def on_message_complete(self) -> None:
        """Finish, unless the response was informational."""
        self.complete = self.status >= 200


def http_target(action: Mapping[str, Any], container: Mapping[str, Any], ip: str) -> HttpTarget:
    """Read an httpGet action. Raises ProbeError."""
    path = str(action.get("path") or "/")
    return HttpTarget(
        scheme="https" if str(action.get("scheme") or "HTTP").upper() == "HTTPS" else "http",
        host=target_host(action, ip),
        port=resolve_port(container, action.get("port")),
        path=quote(path if path.startswith("/") else "/" + path, safe=SAFE),
        headers=http_headers(action),
    )


def request_bytes(target: HttpTarget) -> bytes:
    """Encode the request. Raises ProbeError for a header with a line break or NUL. Pure."""
    given = {name.lower() for name, _ in target.headers}
    # An empty value removes one of the default headers.
    headers = [(n, v) for n, v in target.headers if n.lower() != "connection" and (v or n.title() not in DEFAULTS)]
    if "host" not in given:
        headers.insert(0, ("Host", f"{host_text(target.host)}:{target.port}"))
    for name, value in DEFAULTS.items():
        if name.lower() not in given:
            headers.append((name, value))
    headers.append(("Connection", "close"))
    if any(c in part for header in headers for part in header for c in "\r\n\0"):
        raise ProbeError("invalid header")
    lines = [f"GET {target.path.partition('#')[0]} HTTP/1.1", *(f"{name}: {value}" for name, value in headers)]
    return ("\r\n".join(lines) + "\r\n\r\n").encode("latin-1", "replace")


@cache
def _tls() -> ssl.SSLContext:
    """Return a context that accepts any certificate: a probe checks that a server responds, not its identity."""
    return unverified_context()


async def get(target: HttpTarget) -> Response:
    """Send one GET and read the response. The caller sets the timeout. Raises ProbeError and OSError."""
    request = request_bytes(target)
    response = Response()
    try:
        await exchange(target.host, target.port, _tls() if target.scheme == "https" else None, request, response.feed)
    except httptools.HttpParserError as error:
        if not response.complete:
            raise ProbeError(f"malformed HTTP response: {error}") from error
    except OSError:
        if not response.status:
            raise
    if not response.status:
        too_large = response.received >= MAX_RESPONSE_BYTES
        raise ProbeError("malformed HTTP response: headers are too large" if too_large else "EOF")
    return response


def redirected(target: HttpTarget, response: Response) -> HttpTarget | None:
    """Return the target of a redirect to the same host, or None for any other response. Raises ProbeError."""
    if response.status not in (301, 302, 303, 307, 308) or not response.location:
        return None
    try:
        new = urlsplit(urljoin(target.url, response.location))
        port = new.port or (443 if new.scheme == "https" else 80)
    except ValueError as error:
        raise ProbeError(f"malformed redirect: {error}") from error
    if new.scheme not in ("http", "https") or (new.hostname or "") != target.host:
        return None
    path = quote((new.path or "/") + (f"?{new.query}" if new.query else ""), safe=SAFE)
    return HttpTarget(new.scheme, target.host, port, path, target.headers)


async def _probe(target: HttpTarget) -> Outcome:
    for _ in range(MAX_REDIRECTS):
        response = await get(target)
        following = redirected(target, response)
        if following is None:
            break
        target = following
    else:
        return Outcome(Result.FAILURE, f'Get "{target.url}": stopped after {MAX_REDIRECTS} redirects')
    if 300 <= response.status < 400:
        body = bytes(response.body[:256]).decode(errors="replace")
        return Outcome(Result.WARNING, f"Probe terminated redirects, Response body: {body}")
    if 200 <= response.status < 400:
        return Outcome(Result.SUCCESS)
    text = " ".join(_MARKUP.sub(" ", response.body[:2048].decode(errors="replace")).split())[:MAX_SHOWN_LENGTH]
    shown = f"status {response.status}: {text}" if text else ""
    return Outcome(Result.FAILURE, f"HTTP probe failed with statuscode: {response.status}", shown)


async def probe_http(target: HttpTarget, timeout_seconds: float) -> Outcome:
    """Probe once, within the timeout. Errors of the server are returned, not raised."""
    try:
        async with probe_timeout(timeout_seconds):
            return await _probe(target)
    except DIAL_ERRORS as error:
        return Outcome(Result.FAILURE, f'Get "{target.url}": {dial_failure(error, target.host, target.port)}')
    except ProbeError as error:
        return Outcome(Result.FAILURE, f'Get "{target.url}": {error}')
