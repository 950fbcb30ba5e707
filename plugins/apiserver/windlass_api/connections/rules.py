"""Which addresses a proxied request may reach, and which headers are forwarded. Pure.

The backend is an untrusted pod. It must not see the caller's credentials, or gain access to the API server's own
network.
"""

import ipaddress
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from windlass.apimachinery.cloud_metadata import is_metadata_address
from windlass.errors import BadRequestError, UnavailableError
from windlass_api.service_address import ready_endpoints

SCHEMES = ("http", "https")
HOP_BY_HOP = frozenset(
    {
        "connection",
        "keep-alive",
        "proxy-authenticate",
        "proxy-authorization",
        "proxy-connection",
        "te",
        "trailer",
        "transfer-encoding",
        "upgrade",
    }
)
SERVER_HEADERS = frozenset({"host", "authorization", "windlass-fence", "expect", "forwarded"})
SERVER_PREFIXES = ("impersonate-", "x-remote-", "x-forwarded-", "sec-websocket-")
NOT_RETURNED = frozenset({"date", "server", "set-cookie", "audit-id", "strict-transport-security", "content-type"})
"""Headers that only this server sets. A browser would send a cookie to every other pod behind this server too."""
Headers = list[tuple[str, str]]


class ProxyName(NamedTuple):
    """`[scheme:]name[:port]` from the request path."""

    scheme: str
    name: str
    port: str


def parse_name(text: str) -> ProxyName:
    """Parse the name in a proxy path. Raises BadRequestError."""
    parts = text.split(":")
    if len(parts) == 1:
        return ProxyName("", text, "")
    if len(parts) == 2 and parts[0]:
        return ProxyName("", parts[0], parts[1])
    if len(parts) == 3 and parts[0] in ("", *SCHEMES) and parts[1]:
        return ProxyName(parts[0], parts[1], parts[2])
    raise BadRequestError(f"invalid proxy target {text!r}: expected name, name:port or scheme:name:port")


def is_proxyable(text: str) -> bool:
    """Return whether an address may be proxied to. Loopback, metadata and other special addresses may not."""
    if "%" in text:
        return False  # an IPv6 zone may be any text, which would end up in the URL
    try:
        address: ipaddress.IPv4Address | ipaddress.IPv6Address = ipaddress.ip_address(text)
    except ValueError:
        return False
    mapped = getattr(address, "ipv4_mapped", None)
    address = mapped or address
    return not (
        address.is_loopback
        or address.is_link_local
        or address.is_multicast
        or address.is_unspecified
        or address.is_reserved
        or is_metadata_address(text)
    )


def pod_origin(pod: Mapping[str, Any], target: ProxyName) -> str:
    """Return the scheme and authority of a pod's port, by default its first declared one, or else the scheme's.

    Raises 400 for an invalid port or a forbidden address, 503 if the pod has no address.
    """
    address = (pod.get("status") or {}).get("podIP") or ""
    if not address:
        raise UnavailableError(f"pod {target.name} has no IP address yet")
    if not is_proxyable(address):
        raise BadRequestError("address not allowed")
    port = target.port or _first_port(pod)
    if port and not (port.isascii() and port.isdecimal() and len(port) <= 5 and 1 <= int(port) <= 65535):
        raise BadRequestError(f"invalid port {port!r}: it must be a number from 1 to 65535")
    host = f"[{address}]" if ":" in address else address
    return f"{target.scheme or 'http'}://{host}" + (f":{int(port)}" if port else "")


def service_origins(
    service: Mapping[str, Any],
    slices: Iterable[Mapping[str, Any]],
    target: ProxyName,
    is_pod: Callable[[Any, str], bool],
) -> list[str]:
    """Return the scheme and authority of every ready endpoint of a Service port, given by name or number.

    `is_pod(targetRef, address)` must confirm each one, so that writing an EndpointSlice cannot direct the API server to
    an arbitrary host. Raises 503 if there is no such port or no endpoint.
    """
    name = target.port
    if name.isascii() and name.isdecimal():
        found = [port for port in service["spec"].get("ports") or () if port["port"] == int(name)]
        if not found:
            raise UnavailableError(f'no service port {int(name)} found for service "{target.name}"')
        name = found[0].get("name") or ""
    origins = []
    for piece in slices:
        for authority, endpoint in ready_endpoints(piece, name):
            address = endpoint["addresses"][0]
            if is_proxyable(address) and is_pod(endpoint.get("targetRef"), address):
                origins.append(f"{target.scheme or 'http'}://{authority}")
    if not origins:
        raise UnavailableError(f'no endpoints available for service "{target.name}"')
    return origins


def _first_port(pod: Mapping[str, Any]) -> str:
    for container in pod["spec"].get("containers") or ():
        for port in container.get("ports") or ():
            return str(port["containerPort"])
    return ""


def request_headers(raw: Iterable[tuple[bytes, bytes]], client: Sequence[Any] | None, path: str) -> Headers:
    """Return the headers to forward: all but hop-by-hop headers, credentials and those that this server sets.

    Underscore variants are dropped too, because WSGI treats `x_remote_user` as `x-remote-user`.
    """
    pairs = [(name.decode("latin-1").lower(), value.decode("latin-1")) for name, value in raw]
    named = _named_by_connection(pairs)
    kept = [
        (name, value)
        for name, value in pairs
        if name not in HOP_BY_HOP
        and name not in SERVER_HEADERS
        and name not in named
        and not name.replace("_", "-").startswith(SERVER_PREFIXES)
    ]
    host = next((value for name, value in pairs if name == "host"), "")
    forwarded = {"x-forwarded-for": str(client[0]) if client else "", "x-forwarded-host": host, "x-forwarded-uri": path}
    return [*kept, ("x-forwarded-proto", "https"), *((name, value) for name, value in forwarded.items() if value)]


def response_headers(pairs: Iterable[tuple[str, str]]) -> Headers:
    """Return the backend's response headers that go to the client. Content-Type is handled separately."""
    lowered = [(name.lower(), value) for name, value in pairs]
    named = _named_by_connection(lowered)
    return [
        (name, value)
        for name, value in lowered
        if name not in HOP_BY_HOP and name not in NOT_RETURNED and name not in named and _is_clean(value)
    ]


def _is_clean(value: str) -> bool:
    return value.isprintable() and value.isascii()


def _named_by_connection(pairs: Iterable[tuple[str, str]]) -> frozenset[str]:
    return frozenset(
        word.strip().lower()
        for name, value in pairs
        if name == "connection"
        for word in value.split(",")
        if word.strip()
    )
