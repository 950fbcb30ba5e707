"""The configuration file as a whole, down to its servers."""

from collections.abc import Iterator, Sequence

from windlass_network.ingress.config import layout
from windlass_network.ingress.config.access import INTERNAL, access_variables
from windlass_network.ingress.config.headers import forwarding
from windlass_network.ingress.config.locations import Locations, proxy_settings
from windlass_network.ingress.config.syntax import block, lua_source, quote
from windlass_network.ingress.config.upstreams import upstreams
from windlass_network.ingress.listen import Listen
from windlass_network.ingress.model import IngressPlan, Proxy, Site

MAIN = (
    "daemon off;",
    "pid nginx.pid;",
    "worker_processes 2;",
    "worker_cpu_affinity auto;",  # otherwise the workers often share one core, and a small machine serves 7% less
    "worker_rlimit_nofile 8192;",
    "error_log stderr error;",
    "pcre_jit on;",
    "events { worker_connections 4096; }",
)
HTTP = (
    "server_tokens off;",
    "server_names_hash_bucket_size 512;",
    "server_names_hash_max_size 16384;",
    "variables_hash_bucket_size 256;",
    "variables_hash_max_size 16384;",
    "proxy_headers_hash_bucket_size 256;",
    "uninitialized_variable_warn off;",
    'geo $dollar { default "$"; }',
    "keepalive_requests 10000;",
    "request_pool_size 16k;",  # one allocation instead of several
    "absolute_redirect off;",
    "proxy_redirect off;",
    # The version is negotiated before the server name is known, so it has no effect in a named server.
    "ssl_protocols TLSv1.2 TLSv1.3;",
    "ssl_ciphers ECDHE+AESGCM:ECDHE+CHACHA20;",
    "ssl_buffer_size 4k;",
    f"client_body_temp_path {layout.AS_WORKER}/requests;",
    f"proxy_temp_path {layout.AS_WORKER}/responses;",
    *(f"{unused}_temp_path temp/{unused};" for unused in ("fastcgi", "uwsgi", "scgi")),
)
LOG_FORMAT = (
    '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent" '
    "$request_length $request_time [$ingress] [$upstream] $upstream_addr $upstream_response_length "
    "$upstream_response_time $upstream_status $forwarded_id"
)
"""The fields of ingress-nginx, so that its log parsers work."""
REVISION_FILE = f"{layout.CURRENT_REVISION}/{layout.REVISION}"
ARRIVAL = f"if (!-f {REVISION_FILE}) {{ set $is_draining 1; }}"
ARRIVAL_WITH_LUA = f'set_by_lua_block $new_id {{ return package.loaded.arrive("{REVISION_FILE}") }}'
DRAIN = (
    "if ($is_draining) {",
    f'  rewrite "^(?!{INTERNAL})" {INTERNAL}drain$uri last;',
    "}",
    f"location ^~ {INTERNAL}drain/ {{",
    "  internal;",
    "  keepalive_timeout 0;",
    "  client_max_body_size 0;",
    f'  rewrite "(?s)^{INTERNAL}drain(.*)" $1 last;',
    "}",
)
"""Once a newer configuration waits, every response ends its connection with `Connection: close`; see `workers.py`.

`keepalive_timeout` is not allowed in an `if`, so the request passes through a location that has it.
"""


def render(plan: IngressPlan, listen: Listen, lua_modules: Sequence[str] = (), *, http2_directive: bool = False) -> str:
    """Return the configuration. Without `lua_modules`, the paths of nginx's Lua support, it lists the endpoints."""
    modules = (f"load_module {quote(path)};" for path in lua_modules)
    http = _http(plan, listen, lua=bool(lua_modules), http2_directive=http2_directive)
    return "\n".join([*modules, *MAIN, *block("http", http), ""])


def _http(plan: IngressPlan, listen: Listen, *, lua: bool, http2_directive: bool) -> Iterator[str]:
    locations = [location for site in plan.sites for location in site.locations]
    yield from HTTP
    if lua:
        yield "lua_malloc_trim 0;"  # the next requests would only fault the pages in again
        yield from block("init_by_lua_block", (*lua_source("arrival.lua"), *lua_source("balancer.lua")))
    yield from dict.fromkeys(line for module in ("proxy", "grpc") for line in proxy_settings(Proxy(), module))
    yield from (f"map '' ${name} {{ default ''; }}" for name in ("ingress", "upstream"))
    yield f"log_format requests '{LOG_FORMAT}';"
    yield (
        f"access_log {layout.ACCESS_LOG} requests buffer=64k flush=1s;"
        if plan.options.access_log
        else "access_log off;"
    )
    yield from forwarding(plan.options.trusted_proxies, "$new_id" if lua else "$request_id")
    yield from access_variables(locations)
    yield from upstreams(locations, plan.upstreams, lua=lua)
    addresses = listen.on(listen.http_port)
    # Until something needs the HTTPS port, another program may have it.
    if any(site.wants_tls for site in plan.sites) and not listen.is_https_taken:
        if http2_directive:
            yield "http2 on;"
        parameters = "ssl" if http2_directive else "ssl http2"
        addresses += [f"{address} {parameters}" for address in listen.on(listen.https_port)]
    arrival = ("set $is_draining '';", ARRIVAL_WITH_LUA if lua else ARRIVAL)
    for site in plan.sites:
        body = Locations(site, listen, plan.options, lua).render()
        yield from block("server", (*_identity(site, plan, addresses), *arrival, *DRAIN, *body))


def _identity(site: Site, plan: IngressPlan, addresses: Sequence[str]) -> Iterator[str]:
    """Yield a server's addresses, name and certificate. Without one, it shows that of the default server."""
    yield from (f"listen {address}{'' if site.host else ' default_server'};" for address in addresses)
    yield from (f"server_name {_server_name(name)};" for name in (site.host, *site.aliases))
    if site.certificate or not site.host or not site.shares_certificate:
        key = site.certificate or plan.options.default_certificate
        stem = layout.certificate_stem(plan.certificates[key]) if key else layout.PLACEHOLDER
        yield f"ssl_certificate {stem}.crt;"
        yield f"ssl_certificate_key {stem}.key;"


def _server_name(host: str) -> str:
    """Return a host as a `server_name`. A wildcard matches exactly one label, as in Kubernetes."""
    if host.startswith("*."):
        return '"~^[^.]+\\.' + host[2:].replace(".", "\\.") + '$"'
    return f'"{host}"'
