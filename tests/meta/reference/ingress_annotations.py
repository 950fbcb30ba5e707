"""The tables of docs/reference/ingress.md. The names, values and defaults are recorded while the controller reads an Ingress."""

from unittest import mock

from tests.meta.reference.markdown import table
from windlass_network.ingress.annotations import options, reader, settings
from windlass_network.ingress.annotations.passwords import AUTH_FILE, AUTH_MAP
from windlass_network.ingress.annotations.traffic import read_cors
from windlass_network.ingress.model import Limits, Proxy

GROUPS = {
    "Backends and timeouts": {
        "backend-protocol": "The protocol that the pods speak. gRPC clients must use TLS.",
        "proxy-http-version": "The HTTP version of requests to the pods.",
        "proxy-connect-timeout": "How long to wait for a connection to a pod.",
        "proxy-send-timeout": "How long a pod may pause while it reads a request.",
        "proxy-read-timeout": "How long a pod may stay silent. This also closes an idle WebSocket.",
        "upstream-vhost": "The `Host` header that the pods get instead of the client's.",
        "x-forwarded-prefix": "The `X-Forwarded-Prefix` header that the pods get.",
        "enable-access-log": "Whether the requests are logged.",
    },
    "Sizes and buffers": {
        "proxy-body-size": "The largest request body. `0` means no limit.",
        "proxy-request-buffering": "Whether nginx reads the whole body before it contacts a pod.",
        "client-body-buffer-size": "A larger request body is buffered in a file.",
        "proxy-buffering": "Whether nginx buffers a response, instead of passing it on as it arrives.",
        "proxy-buffer-size": "The limit for the headers of a response. The default of ingress-nginx is `4k`.",
        "proxy-buffers-number": "The number of buffers for a response. The default is also the minimum.",
        "proxy-busy-buffers-size": "How much of those buffers may be in transit to the client. Unset, it is two buffers.",
        "proxy-max-temp-file-size": "How much of a buffered response may be written to a file.",
    },
    "Paths, names and redirects": {
        "use-regex": "Makes the paths regular expressions, which match from the start and ignore case. "
        "Named groups are not supported.",
        "rewrite-target": "The path that the pods get. `$1` to `$9` are the groups of the rule's path. Implies `use-regex`.",
        "app-root": "Redirects `/` to this path.",
        "server-alias": "More names for the first host of the Ingress.",
        "from-to-www-redirect": "Redirects `www.HOST` to `HOST`, or the reverse.",
        "ssl-redirect": "Redirects HTTP to HTTPS if the host has a `tls` entry.",
        "force-ssl-redirect": "Redirects HTTP to HTTPS even without a `tls` entry.",
        "permanent-redirect": "Redirects every request to this URL.",
        "permanent-redirect-code": "The status code of that redirect.",
        "temporal-redirect": "Redirects every request to this URL, temporarily.",
        "temporal-redirect-code": "The status code of that redirect.",
    },
    "Source addresses and passwords": {
        "allowlist-source-range": "Admits only these clients. Others get 403.",
        "whitelist-source-range": "An older name of `allowlist-source-range`.",
        "denylist-source-range": "These clients get 403, even if they are on the allowlist.",
        "auth-type": "Requires a user name and a password.",
        "auth-secret": "The users and their password hashes. The cost of bcrypt may be at most 14.",
        "auth-secret-type": "With `auth-file`, the Secret's key `auth` is an htpasswd file. "
        "With `auth-map`, each key is a user, and its value is a hash.",
        "auth-realm": "The realm in the request for a password.",
    },
    "Authentication services": {
        "auth-url": "Gets the headers of each request. 2xx admits the request, 401 and 403 deny it, and any other "
        "result becomes 500. It cannot be a loopback or link-local address, or a pod's or a Service's.",
        "auth-method": "The method of the request to `auth-url`.",
        "auth-request-redirect": "The `X-Auth-Request-Redirect` header of that request.",
        "auth-response-headers": "The headers of the service's response that the pods get.",
        "auth-always-set-cookie": "Passes the service's `Set-Cookie` on with error responses too.",
        "auth-signin": "Redirects to this login page instead of responding with 401.",
        "auth-signin-redirect-param": "The parameter in which the login page gets the original URL.",
    },
    "Rate limits": {
        "limit-rps": "Requests per second.",
        "limit-rpm": "Requests per minute.",
        "limit-connections": "Connections at the same time.",
        "limit-burst-multiplier": "A burst may be this many times the rate.",
        "limit-allowlist": "The clients to which these limits do not apply.",
        "limit-whitelist": "An older name of `limit-allowlist`.",
        "limit-rate": "Kilobytes per second for one response. Needs `proxy-buffering`.",
        "limit-rate-after": "Kilobytes of a response that are sent before `limit-rate` applies.",
    },
    "Cross-origin requests": {
        "enable-cors": "Responds to preflight requests, and replaces the pods' CORS headers.",
        "cors-allow-origin": "The sites whose scripts may send requests.",
        "cors-allow-methods": "The methods that they may use.",
        "cors-allow-headers": "The headers that they may send.",
        "cors-expose-headers": "The response headers that they may read.",
        "cors-allow-credentials": "Whether they may send cookies and other credentials.",
        "cors-max-age": "Seconds for which a browser may cache a preflight response.",
    },
    "Sessions": {
        "affinity": "Keeps each client with one pod, by means of a cookie.",
        "affinity-mode": "`balanced` moves some sessions to new pods. `persistent` moves none.",
        "session-cookie-name": "The cookie's name.",
        "session-cookie-path": "Its `Path`. Unset, it is the rule's path.",
        "session-cookie-domain": "Its `Domain`.",
        "session-cookie-samesite": "Its `SameSite`.",
        "session-cookie-secure": "Sets `Secure` also over plain HTTP.",
        "session-cookie-max-age": "Its `Max-Age` in seconds. With `0`, it lasts until the browser is closed.",
        "session-cookie-expires": "The same as `session-cookie-max-age`.",
    },
    "Canaries": {
        "canary": "Makes this Ingress a canary.",
        "canary-weight": "The share of the requests that it gets.",
    },
}
NOTES = {
    "Backends and timeouts": "nginx does not verify the certificates of HTTPS backends.",
    "Paths, names and redirects": "A URL starts with `http://` or `https://`. It may contain these variables, and no others: "
    + ", ".join(f"`${name}`" for name in reader.VARIABLES)
    + ".",
    "Source addresses and passwords": "nginx sends redirects and CORS preflight responses before it checks access.",
    "Authentication services": "nginx can ask a service such as oauth2-proxy whether to admit each request. "
    "It does not verify that service's certificate.",
    "Rate limits": "Each node counts for itself, by client address. Excess requests get 503, and `0` means no limit.",
    "Canaries": "A canary is a second Ingress with the same host and path, which sends some requests to another Service. "
    "It inherits everything except its backend from the main Ingress. If it adds a restriction, it gets no requests.",
}
SETTINGS = {
    "trusted-proxies": "The load balancers in front of nginx, whose `X-Forwarded-*` headers it believes.",
    "hsts": "Whether hosts with a certificate send `Strict-Transport-Security`, for a year and for subdomains.",
    "default-certificate": "The TLS Secret for hosts without a usable one.",
    "access-log": "Whether requests are logged.",
    "probe-nodes": "Whether pods on [unreachable nodes](../operate/multi_node.md#when-a-node-fails) are skipped.",
}
RANGES = "addresses or CIDR ranges"
VALUES = {
    "auth-type": "`basic`",
    "auth-secret": "a Secret in the same namespace",
    "auth-secret-type": f"`{AUTH_FILE}`, `{AUTH_MAP}`",
    "auth-realm": "one line of text",
    "cors-allow-origin": "`*`, or a list such as `https://a.example, https://*.b.example`",
    "rewrite-target": "a path or a URL",
    "trusted-proxies": RANGES,
    "default-certificate": "`NAMESPACE/SECRET`",
}
"""For the annotations that the reader passes on unchecked, or describes only in the words of an error."""


def _object(*names):
    return {"metadata": {"namespace": "default", "annotations": {reader.PREFIX + name: "" for name in names}}}


def _record():
    """Return the value and the default of every annotation that the controller reads."""
    found = {}

    class Recorder(reader.Reader):
        def take(self, name):
            found.setdefault(name, ("", ""))
            return super().take(name)

        def text(self, name, pattern, expected, default="", **more):
            found[name] = (expected.replace(reader.A_URL, "a URL"), default)
            return super().text(name, pattern, expected, default, **more)

        def choice(self, name, *choices):
            value = super().choice(name, *choices)
            found[name] = (", ".join(f"`{one}`" for one in choices if one), value)
            return value

        def ranges(self, name):
            found[name] = (RANGES, "")
            return super().ranges(name)

    with mock.patch.object(settings, "Reader", Recorder), mock.patch.object(options, "Reader", Recorder):
        # These are read, or lead to others, only if they are present.
        present = ("auth-url", "auth-type", "allowlist-source-range", "whitelist-source-range")
        settings.parse_annotations(_object(*present), {})
        options.read_options(_object())
    cors = read_cors(reader.Reader({"metadata": {"annotations": {f"{reader.PREFIX}enable-cors": "true"}}}))
    applied_later = {
        "proxy-buffers-number": Proxy().buffers,
        "limit-burst-multiplier": Limits().burst_multiplier,
        "auth-secret-type": AUTH_FILE,
        "cors-allow-origin": ", ".join(cors.origins),
    }
    return {
        name: (VALUES[name] if name in VALUES or not value else value, str(applied_later.get(name, default)))
        for name, (value, default) in found.items()
    }


def render():
    """Return a section for each group of annotations, and one for those of the IngressClass."""
    found = _record()
    described = {name for meanings in (*GROUPS.values(), SETTINGS) for name in meanings}
    assert described == set(found), f"describe or remove in {__name__}: {sorted(described ^ set(found))}"

    def rows(meanings, prefix=""):
        for name, meaning in meanings.items():
            value, default = found[name]
            items = (f"`{item.strip()}`" for item in default.split(",") if item)
            yield f"`{prefix}{name}`", meaning, value, ", ".join(items)

    header = ("Annotation", "Meaning", "Value", "Default")
    blocks = []
    for heading, meanings in GROUPS.items():
        blocks += [f"### {heading}", NOTES.get(heading), table(header, rows(meanings))]
    introduction = (
        "These annotations of the IngressClass `nginx` apply to all Ingresses, on every node and without a restart:"
    )
    return [*blocks, "## Settings", introduction, table(header, rows(SETTINGS, options.PREFIX))]
