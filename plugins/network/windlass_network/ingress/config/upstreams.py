"""Load balancing: upstreams, canaries and session affinity.

With nginx's Lua module, an upstream names only the file that lists its endpoints. Without it, the endpoints are part
of the configuration, and each change of them is a reload.
"""

import re
from collections.abc import Iterator, Mapping, Sequence

from windlass_network.ingress.config.layout import ENDPOINTS
from windlass_network.ingress.config.syntax import block, digest, quote
from windlass_network.ingress.model import Affinity, Backend, Location

IDLE_CONNECTIONS = 64
IDLE_SECONDS = 1
"""A POST fails if the backend closes the idle connection at that moment.

gunicorn does so after 2 s, uvicorn after 5 s.
"""
UNUSED_SERVER = "server unix:/nonexistent"
"""nginx requires a server in every upstream."""
SESSION_COOKIE = (
    'map $forwarded_proto $session_secure { https "; Secure"; }',
    # The cookie is set unless the client has sent it as it is.
    'map "$session_received:$session$session_endpoint" $session_cookie {',
    r'  "~^(.+):\1$" "";',
    '  default "$session_name=$session$session_endpoint$session_attributes";',
    "}",
)


def upstreams(locations: Sequence[Location], addresses: Mapping[str, Sequence[str]], *, lua: bool) -> Iterator[str]:
    """Yield what the `http` block needs for the backends of the locations."""
    for backend in dict.fromkeys(backend for location in locations for backend in _backends(location) if backend):
        servers = _from_file(backend) if lua else _listed(backend, addresses[backend.upstream])
        keepalive = (f"keepalive {IDLE_CONNECTIONS};", f"keepalive_timeout {IDLE_SECONDS}s;")
        yield from block(f"upstream {backend.upstream}", (*servers, *keepalive))
    yield from dict.fromkeys(line for location in locations for line in _split(location))
    if any(location.affinity and location.backend for location in locations):
        yield from SESSION_COOKIE


def _backends(location: Location) -> tuple[Backend | None, ...]:
    auth = location.access.external
    return location.backend, location.canary, auth.backend if auth else None


def _from_file(backend: Backend) -> Iterator[str]:
    yield f"{UNUSED_SERVER};"
    arguments = f'"{ENDPOINTS}/{backend.upstream}", "{backend.affinity or "round_robin"}"'
    yield f"balancer_by_lua_block {{ package.loaded.balance({arguments}) }}"


def _listed(backend: Backend, addresses: Sequence[str]) -> Iterator[str]:
    if backend.affinity:
        yield "hash $session consistent;"
    yield from (f"server {address} max_fails=2 fail_timeout=2s;" for address in addresses)
    if not addresses:
        yield f"{UNUSED_SERVER} down;"


def _split_variable(location: Location) -> str:
    return f"$split_{digest(location.backend, location.canary, location.weight)}"


def _split(location: Location) -> Iterator[str]:
    main = location.backend
    canary = location.canary
    weight = location.weight
    if main and canary and weight:
        key = "$session" if location.affinity else "$request_id"
        shares = f"* {canary.upstream};" if weight == 100 else f"{weight}% {canary.upstream}; * {main.upstream};"
        yield f"split_clients {key} {_split_variable(location)} {{ {shares} }}"


def choose_upstream(location: Location, backend: Backend, *, lua: bool) -> Iterator[str]:
    """Yield the directives that set `$upstream` for a request, or respond with 503 if it has no endpoints."""
    if location.affinity:
        yield from _session(location, location.affinity)
    if location.is_split:
        yield f"set $upstream {_split_variable(location)};"
        yield f"if (!-f {ENDPOINTS}/$upstream) {{ set $upstream {backend.upstream}; }}"
    else:
        yield f"set $upstream {backend.upstream};"
    path = f"{ENDPOINTS}/{backend.upstream}"
    if lua and backend.waits and not location.is_split:  # runs after the other checks of access
        yield f'access_by_lua_block {{ package.loaded.wait_while_held("{path}") }}'
    elif lua and not location.is_split:  # saves the system call of `-f`
        yield f'set_by_lua_block $is_unavailable {{ return package.loaded.is_unavailable("{path}") }}'
        yield "if ($is_unavailable) { return 503; }"
    else:
        yield f"if (!-f {ENDPOINTS}/$upstream) {{ return 503; }}"


def _session(location: Location, affinity: Affinity) -> Iterator[str]:
    """Read and set the cookie. Its value is a random key; in persistent mode the balancer appends an endpoint's id."""
    is_plain = not location.pattern and re.fullmatch(r"[-\w./]+", location.path, re.ASCII)
    attributes = {
        "Path": affinity.path or (location.path if is_plain else "/"),
        "Domain": affinity.domain,
        "Max-Age": affinity.max_age_seconds,
        "SameSite": affinity.same_site,
    }
    text = "".join(f"; {name}={value}" for name, value in attributes.items() if value)
    yield f'set $session_attributes "{text}{"; Secure" if affinity.secure else "$session_secure"}; HttpOnly";'
    yield f"set $session_name {affinity.cookie};"
    yield "set $session $request_id;"
    cookie = quote(rf"(?:^|; *){re.escape(affinity.cookie)}=([0-9a-f]{{32}})([0-9a-f]{{16}})?(?:;|$)")
    yield f"if ($http_cookie ~ {cookie}) {{ set $session $1; set $session_endpoint $2; set $session_received $1$2; }}"
    yield "add_header Set-Cookie $session_cookie always;"
