"""Turn hosts into sites.

Names that are served alike share one site, so that their locations are rendered once. Pure.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

from windlass_network.ingress.challenges import is_challenge_path
from windlass_network.ingress.config.size import MIN_ENTRY_BYTES
from windlass_network.ingress.hosts import ROOT, Host, Hosts, RouteKey
from windlass_network.ingress.model import Access, Location, Options, Problem, Site
from windlass_network.ingress.paths import in_matching_order, literal_prefix
from windlass_network.ingress.routes import Route


class _Content(NamedTuple):
    """Everything that a site is built from, except its names.

    It has the routes of `own`, those of `provider` that belong to `namespace`, and for the other paths `fallback`.
    """

    own: Host | None
    provider: Host | None
    namespace: str
    fallback: Route | None
    certificate: str
    wants_tls: bool
    acme_thumbprint: str


class Sites:
    """Builds the sites. `defaults` has each namespace's default backend for the hosts that have none."""

    def __init__(self, hosts: Hosts, defaults: Mapping[str, Route], options: Options, problems: list[Problem]) -> None:
        self._hosts = hosts
        self._defaults = defaults
        self._options = options
        self._problems = problems

    def build(self) -> list[Site]:
        """Return the sites, sorted by host."""
        groups: dict[_Content, list[str]] = {}
        by_name = self._hosts.by_name
        for name in sorted(by_name, key=lambda name: (not by_name[name].is_serving, name)):
            groups.setdefault(self._content(name), []).append(name)
        sites = [self._site(names, content) for content, names in groups.items()]
        return sorted(sites, key=lambda site: site.host)

    def _content(self, name: str) -> _Content:
        host = self._hosts.by_name[name]
        if host.owner is None:
            return _Content(host, None, "", None, host.certificate, host.wants_tls, host.acme_thumbprint)
        namespace = host.owner.namespace
        provider = None if host.owner.budget.is_spent else self._hosts.provider(name)
        tls = host if host.wants_tls else (host.source or provider or host)
        certificate = tls.certificate
        if tls is not host and not certificate.startswith(f"{namespace}/"):
            certificate = ""
        own = host if host.routes or host.default else None
        if provider is host:
            provider = None
        elif own is None and provider is not None and provider.namespaces == {namespace}:
            own = provider
            provider = None
        fallback = host.fallback_default or self._defaults.get(namespace)
        return _Content(own, provider, namespace, fallback, certificate, tls.wants_tls, host.acme_thumbprint)

    def _site(self, names: list[str], content: _Content) -> Site:
        name, *aliases = names
        routes = self._routes(self._hosts.by_name[name], content)
        locations = [self._location(name, routes[key], wants_tls=content.wants_tls) for key in sorted(routes)]
        if any(location.pattern for location in locations):
            locations = in_matching_order(locations)
        default_certificate = self._hosts.by_name[""].certificate
        return Site(
            name,
            locations,
            content.certificate,
            content.wants_tls,
            content.acme_thumbprint,
            aliases=aliases,
            shares_certificate=not default_certificate or default_certificate.startswith(f"{content.namespace}/"),
        )

    def _routes(self, host: Host, content: _Content) -> dict[RouteKey, Route]:
        """Return the routes of a site. Its owner pays for those that are copies, and gets none beyond its budget."""
        own = host.all_routes() if content.own is host else {}
        if host.owner is None or host.owner.budget.is_spent:
            return own
        lender = content.provider or content.own
        borrowed = lender.all_routes() if lender is not None and lender is not host else {}
        copies = self._of_namespace(borrowed, content.namespace)
        if content.fallback and ROOT not in own:
            copies.setdefault(ROOT, content.fallback)
        sizes = (max(route.size_bytes, MIN_ENTRY_BYTES) for route in copies.values())
        if copies and not host.owner.charge(sum(sizes), "some of its names are not served"):
            return own
        return copies | own

    def _of_namespace(self, routes: Mapping[RouteKey, Route], namespace: str) -> dict[RouteKey, Route]:
        """Return the routes of a namespace. Close those whose `auth-url` is a path of another one.

        That path is not copied, and whatever responds in its place might admit every request.
        """
        own = {key: route for key, route in routes.items() if route.namespace == namespace}
        missing = tuple(literal_prefix(path) for path, _exact in routes.keys() - own.keys())
        for key, route in own.items():
            auth = route.location.access.external
            if auth and not auth.host and auth.target.startswith(missing):
                message = "its other names respond with 503, because auth-url leads to a path of another namespace"
                self._problems.append(Problem(route.ingress, "InvalidAnnotation", message))
                closed = replace(route.location, backend=None, canary=None, access=Access(closed=True))
                own[key] = replace(route, location=closed)
        return own

    def _location(self, name: str, route: Route, *, wants_tls: bool) -> Location:
        if is_challenge_path(route.location.path) or not route.settings.is_https_only(wants_tls=wants_tls):
            return route.location
        if not wants_tls and not self._options.trusted_proxies:
            message = f"host {name or '*'} requires HTTPS, but has no TLS entry and no trusted proxy in front of it"
            self._problems.append(Problem(route.ingress, "TLSUnavailable", message))
        return replace(route.location, https_only=True)
