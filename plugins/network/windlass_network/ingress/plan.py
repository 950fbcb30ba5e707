"""Plan the sites that nginx serves: hosts, paths by precedence, TLS and canaries. Pure.

The oldest Ingress wins where two claim the same path or the TLS of the same host. A mistake affects only the rule,
path or certificate that has it, and never makes a route more open than its Ingress specifies.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass_network.ingress.annotations.options import read_options
from windlass_network.ingress.annotations.reader import CLOSED
from windlass_network.ingress.annotations.settings import Settings, parse_annotations
from windlass_network.ingress.backends import Backends
from windlass_network.ingress.challenges import thumbprint_for
from windlass_network.ingress.model import HOST, Certificate, Cluster, IngressPlan, Location, Problem, Redirect, Site
from windlass_network.ingress.paths import in_matching_order
from windlass_network.ingress.routes import Route, Rules

ReadCertificate = Callable[[ObjView], Certificate]
ACME_CHALLENGE = "/.well-known/acme-challenge/"
"""Served over plain HTTP even on a TLS host: a certificate authority requests it before the certificate exists."""


@dataclass(slots=True)
class _Host:
    """`source` is the host that an alias or a www redirect stands for. An alias also serves its routes."""

    routes: dict[tuple[str, bool], Route] = field(default_factory=dict)
    default: Route | None = None
    wants_tls: bool = False
    certificate: str = ""
    app_root: Route | None = None
    source: "_Host | None" = None
    is_alias: bool = False
    acme_thumbprint: str = ""


class _Planner:
    def __init__(self, cluster: Cluster, read: ReadCertificate) -> None:
        self._cluster = cluster
        self._read = read
        self._options, self._problems = read_options(cluster.ingress_class)
        self._backends = Backends(cluster, self._problems)
        self._hosts: dict[str, _Host] = {"": _Host()}
        self._certificates: dict[str, Certificate] = {}
        self._passwords: dict[str, bytes] = {}
        self._regex_hosts: set[str] = set()
        self._default: Route | None = None

    def plan(self) -> IngressPlan:
        everything = [self._rules(ingress) for ingress in self._cluster.ingresses]
        ordinary = [rules for rules in everything if not rules.settings.canary]
        self._regex_hosts.update(name for rules in ordinary for name in rules.regex_hosts())
        for rules in ordinary:
            self._add(rules)
        other_names = [self._add_other_names(rules) for rules in ordinary]
        for rules, names in zip(ordinary, other_names, strict=True):
            self._add_tls(rules.ingress, names)
        for rules in everything:
            if rules.settings.canary:
                self._add_canary(rules)
        sites = [self._site(name, host) for name, host in sorted(self._hosts.items())]
        problems = list({(id(p.obj), p.reason, p.message): p for p in self._problems}.values())
        upstreams, external = self._backends.upstreams, frozenset(self._backends.external_names)
        return IngressPlan(sites, upstreams, self._certificates, problems, self._passwords, self._options, external)

    def _warn(self, ingress: ObjView, reason: str, message: str) -> None:
        self._problems.append(Problem(ingress, reason, message))

    def _rules(self, ingress: ObjView) -> Rules:
        settings, problems = parse_annotations(ingress, self._cluster.secrets)
        self._problems += problems
        if settings.access.password_file:
            self._passwords[settings.access.password_file] = settings.passwords
        error = self._cluster.rejected.get(key_of(ingress))
        if error:
            self._warn(ingress, "Refused", f"nginx rejects the configuration, so {CLOSED}: {error}")
        return Rules(ingress, settings, self._backends, self._problems, rejected=bool(error))

    def _add(self, rules: Rules) -> None:
        default = rules.default()
        by_host = list(rules.by_host(self._regex_hosts))
        if default and self._default and not by_host:
            owner = key_of(self._default.ingress)
            self._warn(rules.ingress, "DuplicatePath", f"the default backend belongs to the older Ingress {owner}")
        self._default = self._default or default
        for name, routes in by_host:
            if not routes and not default:
                continue
            host = self._hosts.setdefault(name, _Host())
            host.default = host.default or default
            if rules.settings.app_root and not rules.is_closed:
                host.app_root = host.app_root or rules.redirect(rules.settings.app_root, exact=True)
            for route in routes:
                path = route.location.path
                known = host.routes.setdefault((path, route.location.exact), route)
                if known is not route:
                    message = f"{name or '*'}{path} is already served by Ingress {key_of(known.ingress)}"
                    self._warn(rules.ingress, "DuplicatePath", message)

    def _add_other_names(self, rules: Rules) -> list[str]:
        """Add the aliases and the www redirects of an Ingress. Return their names."""
        own = [name for name in dict.fromkeys(_rule_hosts(rules.ingress)) if name in self._hosts]
        added = []
        for alias in rules.settings.aliases if own else ():
            if host := self._claim(rules, alias, own[0]):
                host.is_alias = True
                added.append(alias)
        for name in own if rules.settings.www_redirect and not rules.is_closed else ():
            other = name.removeprefix("www.") if name.startswith("www.") else f"www.{name}"
            if HOST.fullmatch(other) and (host := self._claim(rules, other, name)):
                host.default = rules.redirect(Redirect(308, f"$scheme://{name}$port$request_uri"), exact=False)
                added.append(other)
        return added

    def _claim(self, rules: Rules, name: str, source: str) -> _Host | None:
        """Return a host to stand for `source`, unless it is taken. The Ingress of an ACME solver does not take it."""
        host = self._hosts.setdefault(name, _Host())
        if host.source is self._hosts[source]:
            return host
        if host.source or host.default or not all(path.startswith(ACME_CHALLENGE) for path, _ in host.routes):
            self._warn(rules.ingress, "DuplicateHost", f"{name} does not lead to {source or '*'}: it is already served")
            return None
        host.source = self._hosts[source]
        return host

    def _add_canary(self, rules: Rules) -> None:
        """Give a canary its share of routes that exist. Everything but the backend stays the main Ingress's."""
        for name, routes in rules.by_host(self._regex_hosts):
            host = self._hosts.get(name) or _Host()
            for canary in routes:
                path, exact = canary.location.path, canary.location.exact
                spellings = [path] if exact else [path, path.rstrip("/") or "/", f"{path}/"]
                key = next(((one, exact) for one in spellings if (one, exact) in host.routes), None)
                where = f"{name or '*'}{path}"
                if key is None:
                    self._warn(rules.ingress, "CanaryAlone", f"{where} has no Ingress other than this canary")
                elif _is_stricter(canary, host.routes[key], name, host):
                    message = f"{where}: the canary gets no requests, because the main Ingress lacks its restrictions"
                    self._warn(rules.ingress, "CanaryRestricted", message)
                elif canary.location.backend is not None:
                    main = host.routes[key]
                    backend = self._backends.like(canary.location.backend, main.location.backend)
                    split = replace(main.location, canary=backend, weight=rules.settings.canary_weight)
                    host.routes[key] = replace(main, location=split)

    def _add_tls(self, ingress: ObjView, other_names: list[str]) -> None:
        spec = ingress.get("spec") or {}
        own = [*_rule_hosts(ingress), *other_names]
        for entry in spec.get("tls") or ():
            key = self._load_certificate(ingress, entry.get("secretName") or "")
            for listed in entry.get("hosts") or own:
                names = [name for name in own if _covers(listed, name) and name in self._hosts]
                if not names and self._add_tls_host(listed, own, has_default=bool(spec.get("defaultBackend"))):
                    names = [listed]
                if not names:
                    message = f"TLS host {listed!r} has no effect: no rule serves it. Other hosts use plain HTTP"
                    self._warn(ingress, "UnusedTLSHost", message)
                for name in names:
                    self._secure(ingress, name, key)

    def _add_tls_host(self, name: str, own: list[str], *, has_default: bool) -> bool:
        """Give a TLS host without a rule the routes that its requests reach anyway. Return whether it has a site."""
        wider = [one for one in own if _covers(one, name) and one in self._hosts]
        if name not in self._hosts and HOST.fullmatch(name) and (wider or "" in own or has_default):
            wildcards = (one for one in self._hosts if _covers(one, name))
            source = self._hosts[next(wildcards, "")]
            self._hosts[name] = _Host(source=source, is_alias=True)
        return name in self._hosts

    def _secure(self, ingress: ObjView, name: str, key: str) -> None:
        host = self._hosts[name]
        host.wants_tls = True
        host.acme_thumbprint = host.acme_thumbprint or thumbprint_for(ingress, self._cluster.secrets)
        host.certificate = host.certificate or key
        if key and self._certificates[host.certificate] != self._certificates[key]:
            message = f"secret {key} is not used: host {name or '*'} already has the certificate of {host.certificate}"
            self._warn(ingress, "DuplicateTLSHost", message)

    def _load_certificate(self, ingress: ObjView, secret_name: str) -> str:
        """Return the key of a usable TLS Secret, or ''."""
        key = f"{ingress['metadata']['namespace']}/{secret_name}"
        if not secret_name:
            self._warn(
                ingress, "BadCertificate", "a TLS entry has no secretName, so its hosts get the default certificate"
            )
        elif key not in self._cluster.secrets:
            self._warn(ingress, "BadCertificate", f"secret {key} does not exist")
        elif key not in self._certificates:
            try:
                self._certificates[key] = self._read(self._cluster.secrets[key])
            except ValueError as error:
                self._warn(ingress, "BadCertificate", f"secret {key}: {error}")
        return key if key in self._certificates else ""

    def _site(self, name: str, host: _Host) -> Site:
        served = host
        while served.source and served.is_alias:
            served = served.source
        routes = {**served.routes, **host.routes}
        if fallback := served.default or self._default:
            routes.setdefault(("/", False), fallback)
        if served.app_root:
            routes["/", True] = served.app_root
        tls = host.source if host.source and not host.wants_tls else host
        locations = [self._location(name, routes[key], wants_tls=tls.wants_tls) for key in sorted(routes)]
        if any(location.pattern for location in locations):
            locations = in_matching_order(locations)
        return Site(name, locations, tls.certificate, tls.wants_tls, host.acme_thumbprint)

    def _location(self, name: str, route: Route, *, wants_tls: bool) -> Location:
        if route.location.path.startswith(ACME_CHALLENGE) or not _is_https_only(route.settings, wants_tls=wants_tls):
            return route.location
        if not wants_tls and not self._options.trusted_proxies:
            message = f"host {name or '*'} requires HTTPS, but has no TLS entry and no trusted proxy in front of it"
            self._warn(route.ingress, "TLSUnavailable", message)
        return replace(route.location, https_only=True)


def _rule_hosts(ingress: ObjView) -> list[str]:
    return [rule.get("host") or "" for rule in (ingress.get("spec") or {}).get("rules") or [{}]]


def _covers(pattern: str, name: str) -> bool:
    """Return whether a host, which may be a wildcard for one label, includes another."""
    return pattern == name or (pattern.startswith("*.") and name.partition(".")[2] == pattern[2:])


def _is_https_only(settings: Settings, *, wants_tls: bool) -> bool:
    return settings.force_ssl_redirect or (wants_tls and settings.ssl_redirect)


def _is_stricter(canary: Route, main: Route, name: str, host: _Host) -> bool:
    """Return whether a canary specifies a restriction that the route it would join does not enforce."""
    mine, theirs = canary.settings.access, main.settings.access
    pairs = (
        (mine.allow, theirs.allow),
        (mine.deny, theirs.deny),
        (mine.password_file, theirs.password_file),
        (mine.external, theirs.external),
    )
    if any(wanted and wanted != enforced for wanted, enforced in pairs):
        return True
    entries = (canary.ingress.get("spec") or {}).get("tls") or ()
    wants_tls = any(_covers(listed, name) for entry in entries for listed in entry.get("hosts") or [name])
    return _is_https_only(canary.settings, wants_tls=wants_tls) and not _is_https_only(
        main.settings, wants_tls=host.wants_tls
    )


def plan_ingress(cluster: Cluster, read: ReadCertificate) -> IngressPlan:
    """Plan all sites. `read` checks a TLS Secret and raises ValueError if it is unusable."""
    return _Planner(cluster, read).plan()


def group_slices(slices: Mapping[str, ObjView]) -> dict[str, list[ObjView]]:
    """Return EndpointSlices by their Service's key."""
    found: dict[str, list[ObjView]] = {}
    for one in slices.values():
        name = (one["metadata"].get("labels") or {}).get("kubernetes.io/service-name")
        if name:
            found.setdefault(f"{one['metadata']['namespace']}/{name}", []).append(one)
    return found
