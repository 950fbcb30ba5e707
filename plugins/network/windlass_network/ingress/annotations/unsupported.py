"""Decide what an ingress-nginx annotation that Windlass does not implement does to its Ingress. Pure.

The list below names the annotations that are safe to ignore, not the ones that restrict access. Any other name closes
the routes of its Ingress: it may be a misspelled `whitelist-source-range`, or a restriction that is newer than this
list.
"""

HARMLESS_PREFIXES = (
    "affinity",
    "auth-cache-",
    "auth-keepalive",
    "canary-by-",
    "cors-",
    "influxdb-",
    "mirror-",
    "opentelemetry-",
    "opentracing-",
    "proxy-buffer",
    "proxy-cookie-",
    "proxy-next-upstream",
    "proxy-redirect-",
    "session-cookie-",
    "upstream-",
)
HARMLESS = frozenset(
    {
        "add-base-url",
        "base-url-scheme",
        "client-max-body-size",
        "connection-proxy-header",
        "custom-headers",
        "custom-http-errors",
        "default-backend",
        "disable-proxy-intercept-errors",
        "enable-custom-http-errors",
        "enable-global-auth",
        "enable-influxdb",
        "enable-opentelemetry",
        "enable-opentracing",
        "enable-rewrite-log",
        "fastcgi-index",
        "fastcgi-params-configmap",
        "grpc-backend",
        "http2-push-preload",
        "load-balance",
        "preserve-trailing-slash",
        "relative-redirects",
        "secure-backends",
        "service-upstream",
        "ssl-prefer-server-ciphers",
        "use-port-in-redirects",
        "websocket-services",
    }
)
TURNED_OFF = {
    "auth-tls-verify-client": "off",
    "enable-modsecurity": "false",
    "enable-owasp-core-rules": "false",
    "proxy-ssl-verify": "off",
    "satisfy": "all",
    "ssl-passthrough": "false",
}
"""Restrictions, each with the value that leaves nginx's default in place."""


def is_safe_to_ignore(name: str, value: str) -> bool:
    """Return whether a route is no more open without this annotation. `name` has no prefix."""
    return name in HARMLESS or name.startswith(HARMLESS_PREFIXES) or TURNED_OFF.get(name) == value
