"""Headers: what a backend learns about the client, and CORS.

A client's own `X-Request-ID` is kept, and its `X-Forwarded-For` becomes `X-Original-Forwarded-For`.
"""

import re
from collections.abc import Iterator, Mapping, Sequence

from windlass_network.ingress.config.syntax import block, quote
from windlass_network.ingress.model import Cors

FORWARDED = {
    "Host": "$forwarded_host",
    "X-Request-ID": "$forwarded_id",
    "X-Real-IP": "$remote_addr",
    "X-Forwarded-For": "$remote_addr",
    "X-Forwarded-Host": "$forwarded_host",
    "X-Forwarded-Port": "$forwarded_port",
    "X-Forwarded-Proto": "$forwarded_proto",
    "X-Forwarded-Scheme": "$forwarded_proto",
    "X-Scheme": "$forwarded_proto",
    "X-Original-Forwarded-For": "$http_x_forwarded_for",
    "Proxy": '""',  # CGI turns it into HTTP_PROXY
}
OF_CONNECTION = {"$forwarded_proto": "$scheme", "$forwarded_host": "$own_host", "$forwarded_port": "$server_port"}
UPGRADE = {"Upgrade": "$http_upgrade", "Connection": "$connection_upgrade"}
HSTS = "max-age=31536000; includeSubDomains"


def forwarding(trusted_proxies: Sequence[str], new_id: str) -> Iterator[str]:
    """Yield the variables that describe the client's request, and the headers that pass them on."""
    yield "map $http_upgrade $connection_upgrade { default upgrade; '' ''; }"
    yield f"map $http_x_request_id $forwarded_id {{ default $http_x_request_id; '' {new_id}; }}"
    yield "map $http_host $own_host { default $http_host; '' $host; }"
    direct = {}
    if trusted_proxies:
        yield from _from_trusted(trusted_proxies)
    else:
        yield from (f"map '' {variable} {{ default {own}; }}" for variable, own in OF_CONNECTION.items())
        # Each map that a request evaluates costs about 1% of its CPU time.
        direct = {name: OF_CONNECTION[value] for name, value in FORWARDED.items() if value in OF_CONNECTION}
    yield 'map $forwarded_host $port { "~(:[0-9]+)$" $1; }'
    yield f'map $https$upstream_http_strict_transport_security $hsts {{ on "{HSTS}"; }}'
    yield from request_headers("proxy", direct)
    yield from request_headers("grpc", direct)


def _from_trusted(ranges: Sequence[str]) -> Iterator[str]:
    yield from (f"set_real_ip_from {cidr};" for cidr in ranges)
    yield "real_ip_header X-Forwarded-For;"
    yield "real_ip_recursive on;"
    yield from block("geo $realip_remote_addr $trusted", ("default 0;", *(f"{cidr} 1;" for cidr in ranges)))
    first = "(?:,|$)"  # each proxy of a chain appends a value
    yield f'map $trusted:$http_x_forwarded_proto $forwarded_proto {{ "~^1:(https?){first}" $1; default $scheme; }}'
    yield (
        rf'map $trusted:$http_x_forwarded_host $forwarded_host {{ "~^1:([-\w.:\[\]]+){first}" $1; default $own_host; }}'
    )
    yield from block(
        "map $trusted:$http_x_forwarded_port:$http_x_forwarded_proto $forwarded_port",
        ('"~^1:([0-9]+)[,:]" $1;', '"~^1::https" 443;', '"~^1::http" 80;', "default $server_port;"),
    )


def request_headers(module: str, own: Mapping[str, str]) -> Iterator[str]:
    """Yield every header for a backend, since a location that sets one inherits none. `own` takes precedence."""
    headers = {**FORWARDED, **(UPGRADE if module == "proxy" else {}), **own}
    yield from {name.lower(): f"{module}_set_header {name} {value};" for name, value in headers.items()}.values()


def cors(policy: Cors, module: str) -> Iterator[str]:
    """Yield the directives that add CORS headers for an allowed origin, and respond to its preflight requests."""
    headers = {
        "Allow-Origin": "*" if "*" in policy.origins else "$http_origin",
        "Allow-Credentials": "true" if policy.credentials else "",
        "Allow-Methods": policy.methods,
        "Allow-Headers": policy.headers,
        "Expose-Headers": policy.expose_headers,
        "Max-Age": str(policy.max_age_seconds),
    }
    # nginx omits a header whose value is empty, as these variables are for any other origin.
    variables = {name: f"$cors_{name.lower().replace('-', '_')}" for name, value in headers.items() if value}
    allow = [f"set {variable} {quote(headers[name])};" for name, variable in variables.items()]
    allow.append("set $cors_request $request_method;")
    if "*" in policy.origins:
        yield from allow
    else:
        origins = "|".join(re.escape(origin).replace(r"\*", r"[-\w]+") for origin in policy.origins)
        yield from block(f"if ($http_origin ~* {quote(f'^(?:{origins})$' if origins else '(?!)')})", allow)
        yield "add_header Vary Origin always;"
    yield "if ($cors_request = OPTIONS) { return 204; }"
    for name, variable in variables.items():
        yield f"{module}_hide_header Access-Control-{name};"
        yield f"add_header Access-Control-{name} {variable} always;"
