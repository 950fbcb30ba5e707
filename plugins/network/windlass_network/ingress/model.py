"""The input and the result of planning. Pure."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass.objects import annotations_of

CONTROLLER = "windlass.dev/nginx"
IS_DEFAULT = "ingressclass.kubernetes.io/is-default-class"
HOST = re.compile(r"(\*\.)?([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)*[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")


@dataclass(frozen=True, slots=True)
class Problem:
    """A Warning event for the object whose specification does not take effect."""

    obj: ObjView
    reason: str
    message: str


@dataclass(frozen=True, slots=True)
class Backend:
    """A set of endpoints. `upstream` is its name in the configuration; `protocol` is the scheme of its URL.

    `affinity` is the mode in which sessions stay with an endpoint, or '' for round robin. With `waits`, requests
    wait while the Service is held.
    """

    upstream: str
    protocol: str = "http"
    affinity: str = ""
    waits: bool = False


@dataclass(frozen=True, slots=True)
class ExternalAuth:
    """A service that decides on each request. An empty `host` is the host of the request, which this nginx serves.

    `backend` has the endpoints of `host`. `target`, `request_redirect` and `signin` may contain variables.
    """

    scheme: str
    host: str
    port: int
    target: str
    method: str
    response_headers: tuple[str, ...]
    request_redirect: str
    signin: str
    always_set_cookie: bool
    backend: Backend | None = None


@dataclass(frozen=True, slots=True)
class Access:
    """Who may use a location. An empty `allow` admits every address that `deny` does not list; `closed` admits nobody.

    Both have ranges that spaces separate: a string is hashed once, however many locations share it. `challenges_only`
    admits everybody, but only to the token of an ACME challenge.
    """

    allow: str = ""
    deny: str = ""
    password_file: str = ""
    realm: str = ""
    external: ExternalAuth | None = None
    closed: bool = False
    challenges_only: bool = False

    @property
    def is_restricted(self) -> bool:
        """Whether any client can be denied."""
        return bool(self.allow or self.deny or self.password_file or self.external or self.closed)


@dataclass(frozen=True, slots=True)
class Limits:
    """What one client address may use of an Ingress; 0 is unlimited. The last two apply to each response."""

    connections: int = 0
    per_second: int = 0
    per_minute: int = 0
    burst_multiplier: int = 5
    exempt: str = ""
    kilobytes_per_second: int = 0
    free_kilobytes: int = 0


@dataclass(frozen=True, slots=True)
class Proxy:
    """How a request is passed to the backend. The defaults are those of ingress-nginx, except for `buffer_size`.

    That buffer must hold the response's headers, and the cookies of an OIDC login exceed the 4k of ingress-nginx.
    """

    body_size: str = "1m"
    connect_timeout_seconds: int = 5
    send_timeout_seconds: int = 60
    read_timeout_seconds: int = 60
    request_buffering: str = "on"
    body_buffer_size: str = "8k"
    buffering: str = "off"
    buffer_size: str = "16k"
    buffers: int = 4
    busy_buffers_size: str = ""
    max_temp_file_size: str = "1024m"
    http_version: str = "1.1"
    host: str = ""
    forwarded_prefix: str = ""
    access_log: bool = True


@dataclass(frozen=True, slots=True)
class Cors:
    """A CORS policy. An origin is `*`, or a URL whose first label may be `*`."""

    origins: tuple[str, ...]
    methods: str
    headers: str
    expose_headers: str
    credentials: bool
    max_age_seconds: int


@dataclass(frozen=True, slots=True)
class Affinity:
    """The cookie that keeps a session with one endpoint. An empty `path` stands for the location's."""

    mode: str
    cookie: str
    path: str
    domain: str
    max_age_seconds: int
    same_site: str
    secure: bool


@dataclass(frozen=True, slots=True)
class Redirect:
    """A response that needs no backend. `url` may contain variables."""

    code: int
    url: str


@dataclass(frozen=True, slots=True)
class Location:
    """A path of a host. Without `backend` and `redirect` it responds with 503. `canary` gets `weight` percent.

    `pattern`, if set, is the regular expression that is matched instead of `path`. `rewrite` replaces the request's
    path. `ingress` is the key of the Ingress that it comes from.
    """

    path: str
    exact: bool
    backend: Backend | None
    canary: Backend | None = None
    weight: int = 0
    proxy: Proxy = Proxy()
    access: Access = Access()
    limits: Limits = Limits()
    cors: Cors | None = None
    affinity: Affinity | None = None
    redirect: Redirect | None = None
    pattern: str = ""
    rewrite: str = ""
    https_only: bool = False
    ingress: str = ""

    @property
    def is_split(self) -> bool:
        """Whether a canary gets a share of the requests."""
        return bool(self.canary and self.weight)


@dataclass(frozen=True, slots=True)
class Site:
    """One host, or '' for every other host. `certificate` is a Secret's key, or '' for the default certificate.

    `acme_thumbprint`, if set, identifies the ACME account whose HTTP-01 challenges the host responds to.
    `aliases` are served alike. Without a certificate, the site shows that of the site '' if it `shares_certificate`.
    """

    host: str
    locations: Sequence[Location]
    certificate: str = ""
    wants_tls: bool = False
    acme_thumbprint: str = ""
    aliases: Sequence[str] = ()
    shares_certificate: bool = True


@dataclass(frozen=True, slots=True)
class Certificate:
    """A certificate chain with its key, both PEM."""

    chain: bytes
    key: bytes


@dataclass(frozen=True, slots=True)
class Options:
    """The settings that apply to every Ingress. `default_certificate` is a Secret's key, or '' for a placeholder."""

    trusted_proxies: tuple[str, ...] = ()
    hsts: bool = True
    access_log: bool = True
    probe_nodes: bool = True
    default_certificate: str = ""


@dataclass(frozen=True, slots=True)
class IngressPlan:
    """Everything that nginx serves. `external_names` are the DNS names whose addresses the plan depends on.

    `held_until` has the Unix time until which the requests for an upstream wait.
    """

    sites: Sequence[Site]
    upstreams: Mapping[str, Sequence[str]]
    certificates: Mapping[str, Certificate]
    problems: Sequence[Problem] = ()
    password_files: Mapping[str, bytes] = field(default_factory=dict)
    options: Options = Options()
    external_names: frozenset[str] = frozenset()
    held_until: Mapping[str, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Cluster:
    """The input of a plan. Keys are namespace/name; slices are listed under their Service's key.

    `rejected` has nginx's error for each Ingress whose configuration it does not accept. `addresses` has the result
    for each DNS name that has been looked up. `held_until` has the Unix time at which the hold of a Service ends.
    `node_addresses` are those that the Nodes list, and all of this host.
    """

    ingresses: Sequence[ObjView]
    services: Mapping[str, ObjView] = field(default_factory=dict)
    slices: Mapping[str, Sequence[ObjView]] = field(default_factory=dict)
    secrets: Mapping[str, ObjView] = field(default_factory=dict)
    rejected: Mapping[str, str] = field(default_factory=dict)
    addresses: Mapping[str, Sequence[str]] = field(default_factory=dict)
    ingress_class: ObjView | None = None
    held_until: Mapping[str, int] = field(default_factory=dict)
    pod_cidrs: Sequence[str] = ()
    node_addresses: frozenset[str] = frozenset()
    user_namespaces: frozenset[str] = frozenset()


def default_class(classes: Sequence[ObjView]) -> str:
    """Return the name of the class for Ingresses that name none, '' when there is none."""
    marked = (ingress_class for ingress_class in classes if annotations_of(ingress_class).get(IS_DEFAULT) == "true")
    return max((ingress_class["metadata"]["name"] for ingress_class in marked), default="")


def served_by_us(ingresses: Sequence[ObjView], classes: Sequence[ObjView]) -> list[ObjView]:
    """Return the Ingresses whose class is ours, oldest first; without a class, those of the default one."""
    ours = {
        ingress_class["metadata"]["name"]
        for ingress_class in classes
        if (ingress_class.get("spec") or {}).get("controller") == CONTROLLER
    }
    default = default_class(classes)
    found = []
    for ingress in ingresses:
        named = (ingress.get("spec") or {}).get("ingressClassName")
        legacy = annotations_of(ingress).get("kubernetes.io/ingress.class")
        if (named or legacy or default) in ours and not ingress["metadata"].get("deletionTimestamp"):
            found.append(ingress)
    return sorted(found, key=lambda obj: (str(obj["metadata"].get("creationTimestamp") or ""), key_of(obj)))
