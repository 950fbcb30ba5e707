"""Reads the HTTP routers in a service's labels."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.network.ports import declared_ports
from windlass_compose.translation.traefik.middlewares import Effects, effects_of, local_name
from windlass_compose.translation.traefik.proxy import (
    Options,
    Proxy,
    below,
    check_tls_options,
    has_tls,
    items,
    sections,
)
from windlass_compose.translation.traefik.rules import Match, RouterError, parse_rule

PLACEHOLDER_PORT = 80
PROTOCOLS = {"http": "HTTP", "https": "HTTPS", "h2c": "GRPC"}


@dataclass(slots=True)
class Router:
    """A router. `is_plain` means that it also gets requests without TLS, and `error` why it cannot be translated."""

    draft: Draft
    name: str
    matches: list[Match] = field(default_factory=list)
    is_tls: bool = False
    is_plain: bool = False
    has_resolver: bool = False
    port: int = 0
    effects: Effects = field(default_factory=Effects)
    error: str = ""

    def warn(self, text: str) -> None:
        """Warn about the router."""
        self.draft.warn("labels", f"Traefik router {self.name}: {text}")

    def reject(self, text: str) -> None:
        """Reject the router."""
        self.draft.reject("labels", f"Traefik router {self.name}: {text}")


def read_router(draft: Draft, name: str, labels: Options, proxy: Proxy, middlewares: Mapping[str, Options]) -> Router:
    """Return one of the routers in a service's labels."""
    router = Router(draft, name)
    settings = below(labels, f"http.routers.{name}")
    draft.charge([settings, list(labels)])
    try:
        router.matches = parse_rule(settings.get("rule", ""))
        entries = proxy.entry_points_of(items(settings.get("entrypoints", "").lower()))
        router.is_tls = has_tls(settings) or any(entry.is_tls for entry in entries)
        router.is_plain = not has_tls(settings) and any(not (entry.is_tls or entry.redirects) for entry in entries)
        router.has_resolver = "tls.certresolver" in settings or any(entry.has_resolver for entry in entries)
        check_tls_options(settings)
        names = dict.fromkeys(middleware for entry in entries for middleware in entry.middlewares)
        router.effects = effects_of([*names, *items(settings.get("middlewares", ""))], middlewares)
        router.is_plain = router.is_plain and not router.effects.redirects
        if router.is_tls or router.is_plain:
            _read_service(router, local_name(settings.get("service", "")), sections(below(labels, "http.services")))
    except RouterError as error:
        router.error = str(error)
    if "priority" in settings:
        router.warn("`priority` has no effect; the longest path wins")
    for ignored in router.effects.ignored:
        router.warn(f"its middleware {ignored} has no effect")
    return router


def _read_service(router: Router, name: str, services: Mapping[str, Options]) -> None:
    """Set the router's port, and how to connect to it. Raises RouterError."""
    if name not in services and (name or len(services) > 1):
        raise RouterError("set its `service` to one that the same container's labels define")
    settings = below(services[name] if name else next(iter(services.values()), {}), "loadbalancer")
    port = settings.pop("server.port", "")
    scheme = settings.pop("server.scheme", "http")
    if scheme not in PROTOCOLS or "server.url" in settings:
        raise RouterError("give its service only a `server.port`, and a `server.scheme` of http, https or h2c")
    if scheme != "http":
        router.effects.annotations["backend-protocol"] = PROTOCOLS[scheme]
    ignored = [key for key, text in settings.items() if (key, text) != ("passhostheader", "true")]
    if ignored:
        router.warn(f"these settings of its service have no effect: {', '.join(ignored)}")
    if not port:
        router.port = _default_port(router.draft)
    elif port.isdecimal() and len(port) < 6:
        router.port = int(port)
    if not 0 < router.port < 65536:
        raise RouterError("set `traefik.http.services.NAME.loadbalancer.server.port` to the container's HTTP port")


def _default_port(draft: Draft) -> int:
    """Return the lowest port that a container exposes, as Traefik does, or 0."""
    ports = [number for number, protocol in declared_ports(draft) if protocol == "TCP"]
    facts = draft.project.facts
    if draft.name in facts.images:
        ports += facts.images[draft.name].ports
    return min(ports, default=PLACEHOLDER_PORT if facts.is_preliminary else 0)
