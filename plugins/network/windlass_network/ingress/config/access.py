"""Access control: source ranges, passwords, an authentication service and limits.

With a password, the backend does not get the header `Authorization`.
"""

from collections.abc import Iterator, Sequence

from windlass.caches import bounded_cache
from windlass_network.ingress.challenges import TOKEN_PATH
from windlass_network.ingress.config.headers import request_headers
from windlass_network.ingress.config.layout import AS_WORKER, password_file
from windlass_network.ingress.config.syntax import block, digest, escape, quote_literal, quote_url
from windlass_network.ingress.listen import Listen
from windlass_network.ingress.model import Access, ExternalAuth, Limits, Location

INTERNAL = "/.windlass/"
SENDER = "nginx-ingress-controller"
"""Authentication services recognize ingress-nginx by this value of X-Sent-From."""
ZONE_SIZE = "1m"
"""Enough for 16,000 client addresses. Beyond that, nginx forgets the oldest request rates."""


def access_variables(locations: Sequence[Location]) -> Iterator[str]:
    """Yield what the `http` block needs for the access control of the locations."""
    yield 'map $server_addr $own_address { "~:" "[$server_addr]"; default $server_addr; }'
    yield from _range_variables(locations)
    for zone, limits in {
        _zone(location): location.limits for location in locations if _is_counted(location.limits)
    }.items():
        key = "$binary_remote_addr"
        if limits.exempt:
            # An empty key is not counted.
            yield f"map {_is_in(limits.exempt)} $client_{zone} {{ '' {key}; }}"
            key = f"$client_{zone}"
        if limits.connections:
            yield f"limit_conn_zone {key} zone={zone}_connections:{ZONE_SIZE};"
        for unit, rate in (("m", limits.per_minute), ("s", limits.per_second)):
            if rate:
                yield f"limit_req_zone {key} zone={zone}_{unit}:{ZONE_SIZE} rate={rate}r/{unit};"


def _is_counted(limits: Limits) -> bool:
    return bool(limits.connections or limits.per_second or limits.per_minute)


def _range_variables(locations: Sequence[Location]) -> Iterator[str]:
    """Yield each list of source ranges once, however many locations use it."""
    lists = (
        ranges
        for location in locations
        for ranges in (location.access.allow, location.access.deny, location.limits.exempt)
    )
    for ranges in dict.fromkeys(filter(None, lists)):
        yield from block(f"geo {_is_in(ranges)}", (f"{cidr} 1;" for cidr in ranges.split()))


@bounded_cache(16)  # the locations that share a long list follow each other
def _is_in(ranges: str) -> str:
    """Return the variable that is 1 for a client in one of the ranges, and otherwise empty."""
    return f"$in_{digest(ranges)}"


def _zone(location: Location) -> str:
    """Counters survive a reload. nginx does not reload if a zone's key changes, so that gives a new zone."""
    return digest(location.ingress, _is_in(location.limits.exempt))


def limits(location: Location) -> Iterator[str]:
    """Yield the limits of a location. All locations of an Ingress share their counters."""
    found = location.limits
    zone = _zone(location)
    if found.connections:
        yield f"limit_conn {zone}_connections {found.connections};"
    for unit, rate in (("m", found.per_minute), ("s", found.per_second)):
        if rate:
            yield f"limit_req zone={zone}_{unit} burst={rate * found.burst_multiplier} nodelay;"
    if found.kilobytes_per_second:
        yield f"limit_rate {found.kilobytes_per_second}k;"
        yield f"limit_rate_after {found.free_kilobytes}k;"


def restrictions(access: Access) -> Iterator[str]:
    """Yield the checks of a location. A request must pass all of them."""
    if access.challenges_only:
        # The backend gets the path as the client spelled it, and might read /admin/../TOKEN_PATH as /admin.
        yield f'if ($request_uri !~ "^{TOKEN_PATH.pattern}$") {{ return 404; }}'
    if access.deny:
        yield f"if ({_is_in(access.deny)}) {{ return 403; }}"
    if access.allow:
        yield f"if ({_is_in(access.allow)} = '') {{ return 403; }}"
    if access.password_file:
        yield f"auth_basic {_realm(access.realm)};"
        yield f"auth_basic_user_file {AS_WORKER}/{password_file(access.password_file)};"
    if auth := access.external:
        yield f"auth_request {INTERNAL}auth/{digest(auth)};"
        yield "auth_request_set $auth_cookie $upstream_http_set_cookie;"
        yield f"add_header Set-Cookie $auth_cookie{' always' if auth.always_set_cookie else ''};"
        for number, name in enumerate(auth.response_headers):
            yield f"auth_request_set $auth_header_{number} $upstream_http_{name.lower().replace('-', '_')};"
        if auth.signin:
            yield f"error_page 401 = @signin_{digest(auth)};"


def identity_headers(access: Access) -> dict[str, str]:
    """Return the request headers that authentication replaces. What the client has sent in them is never passed on."""
    headers = {"Authorization": '""'} if access.password_file else {}
    names = access.external.response_headers if access.external else ()
    return headers | {name: f"$auth_header_{number}" for number, name in enumerate(names)}


def _realm(realm: str) -> str:
    """Quote a realm for the WWW-Authenticate header and for nginx, to which the realm `off` means no authentication."""
    return quote_literal(escape("Off" if realm == "off" else realm))


def auth_locations(locations: Sequence[Location], listen: Listen, *, lua: bool) -> Iterator[str]:
    """Yield the internal locations that query the authentication services of a site, and redirect to sign in."""
    for auth, proxy in {location.access.external: location.proxy for location in locations}.items():
        if auth is None:
            continue
        buffers = (f"proxy_buffer_size {proxy.buffer_size};", f"proxy_buffers {proxy.buffers} {proxy.buffer_size};")
        query = (*escaped_request_uri(auth.target + auth.request_redirect, lua=lua), *_query(auth, listen))
        yield from block(f"location = {INTERNAL}auth/{digest(auth)}", ("internal;", *buffers, *query))
        if auth.signin:
            redirect = ("add_header Set-Cookie $auth_cookie;", f"return 302 {quote_url(auth.signin)};")
            yield from block(
                f"location @signin_{digest(auth)}", (*escaped_request_uri(auth.signin, lua=lua), *redirect)
            )


def escaped_request_uri(url: str, *, lua: bool) -> Iterator[str]:
    """Yield the definition of that variable, if a URL uses it. nginx alone cannot escape text."""
    if "escaped_request_uri" in url and lua:
        yield "set_by_lua_block $escaped_request_uri { return ngx.escape_uri(ngx.var.request_uri) }"
    elif "escaped_request_uri" in url:
        yield "set $escaped_request_uri $request_uri;"


def _query(auth: ExternalAuth, listen: Listen) -> Iterator[str]:
    headers = {
        "Host": auth.host or "$host",
        "Connection": '""',
        "Upgrade": '""',
        "Content-Length": '""',
        "X-Original-URL": "$forwarded_proto://$forwarded_host$request_uri",
        "X-Original-URI": "$request_uri",
        "X-Original-Method": "$request_method",
        "X-Forwarded-URI": "$request_uri",
        "X-Forwarded-Method": "$request_method",
        "X-Auth-Request-Redirect": quote_url(auth.request_redirect),
        "X-Sent-From": SENDER,
    }
    if auth.backend:
        server = auth.backend.upstream
    else:
        server = f"$own_address:{listen.https_port if auth.scheme == 'https' else listen.http_port}"
        yield f"if ($http_x_sent_from = {SENDER}) {{ return 500; }}"  # the URL itself requires authentication
    yield "client_max_body_size 0;"
    yield "proxy_pass_request_body off;"
    if auth.method:
        yield f"proxy_method {auth.method};"
    yield from request_headers("proxy", headers)
    yield "proxy_ssl_server_name on;"
    yield f"proxy_ssl_name {headers['Host']};"
    # With a variable, nginx sends the target as it is and ignores the name of this location.
    yield f"set $auth_target {quote_url(auth.target)};"
    yield f"proxy_pass {auth.scheme}://{server}$auth_target;"
