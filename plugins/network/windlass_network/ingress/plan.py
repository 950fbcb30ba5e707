"""Plan the sites that nginx serves: hosts, paths by precedence, TLS and canaries. Pure.

The oldest Ingress wins where two claim the same path or the TLS of the same host. A mistake affects only the rule,
path or certificate that has it, and never makes a route more open than its Ingress specifies. `hosts.py` keeps the
namespaces apart.

Paths are normalized for matching, so no other spelling avoids a restriction, and the backend gets the original. With
regular expressions, longer paths come first, and a restricted path precedes a more general one. Named capture groups
are not supported.

The `defaultBackend` of an Ingress without rules, or with a rule without a host, also gets the other paths of its
namespace's hosts, and the oldest one gets all hosts that nothing names. A host without a usable certificate shows that
of its namespace's entry for rules without a host, or the default one.
"""

from collections.abc import Callable, Container, Mapping
from dataclasses import replace

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass.objects import labels_of
from windlass_kinds.objects.access import wildcard_of
from windlass_network.ingress.annotations.options import read_options
from windlass_network.ingress.annotations.reader import CLOSED
from windlass_network.ingress.annotations.settings import parse_annotations
from windlass_network.ingress.backends import Backends
from windlass_network.ingress.challenges import thumbprint_for
from windlass_network.ingress.config.size import MIN_ENTRY_BYTES, TLS_NAME_BYTES
from windlass_network.ingress.hosts import Host, Hosts, RouteKey
from windlass_network.ingress.model import HOST, Certificate, Cluster, IngressPlan, Problem, Redirect
from windlass_network.ingress.routes import Route, Rules
from windlass_network.ingress.sites import Sites

ReadCertificate = Callable[[ObjView], Certificate]
NO_TLS = "some of its TLS entries have no effect"


class _Planner:
    def __init__(self, cluster: Cluster, read: ReadCertificate) -> None:
        self._cluster = cluster
        self._read = read
        self._options, self._problems = read_options(cluster.ingress_class)
        self._backends = Backends(cluster, self._problems)
        self._hosts = Hosts()
        self._certificates: dict[str, Certificate] = {}
        self._passwords: dict[str, bytes] = {}
        self._regex_hosts: set[str] = set()
        self._defaults: dict[str, Route] = {}
        """By namespace: the default backend of the oldest Ingress that is not limited to named hosts."""

    def plan(self) -> IngressPlan:
        self._load_default_certificate()
        everything = [self._rules(ingress) for ingress in self._cluster.ingresses]
        ordinary = [rules for rules in everything if not rules.settings.canary]
        self._regex_hosts.update(name for rules in ordinary for name in rules.regex_hosts())
        for rules in ordinary:
            self._add(rules)
        for rules in ordinary:
            other_names = self._add_other_names(rules)
            self._add_tls(rules, [*rules.hosts, *other_names])
            if rules.budget.is_spent and rules.spec.get("tls"):
                self._require_tls(rules)
        for rules in everything:
            if rules.settings.canary:
                self._add_canary(rules)
        sites = Sites(self._hosts, self._defaults, self._options, self._problems).build()
        problems = list({(id(p.obj), p.reason, p.message): p for p in self._problems}.values())
        upstreams = self._backends.upstreams
        external = frozenset(self._backends.external_names)
        plan = IngressPlan(sites, upstreams, self._certificates, problems, self._passwords, self._options, external)
        return replace(plan, held_until=self._backends.held_until)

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
        rules = Rules(ingress, settings, self._backends, self._problems, rejected=bool(error))
        rules.charge_rules()
        return rules

    def _add(self, rules: Rules) -> None:
        if rules.default and "" in rules.hosts:
            self._add_catch_all(rules, rules.default)
        for name, routes in rules.by_host(self._regex_hosts):
            # Even without routes: the requests for this host must not reach another namespace's wildcard.
            host = self._hosts.add_rule(name, rules)
            host.default = host.default or rules.default
            if rules.settings.app_root and not rules.is_closed:
                host.app_root = host.app_root or rules.redirect(rules.settings.app_root, exact=True)
            for route in routes:
                path = route.location.path
                known = host.routes.setdefault((path, route.location.exact), route)
                if known is not route:
                    message = f"{name or '*'}{path} is already served by Ingress {key_of(known.ingress)}"
                    self._warn(rules.ingress, "DuplicatePath", message)

    def _add_catch_all(self, rules: Rules, default: Route) -> None:
        self._defaults.setdefault(rules.namespace, default)
        host = self._hosts.add_rule("", rules)
        if host.default and not rules.spec.get("rules"):
            owner = key_of(host.default.ingress)
            self._warn(rules.ingress, "DuplicatePath", f"the default backend belongs to the older Ingress {owner}")
        host.default = host.default or default

    def _add_other_names(self, rules: Rules) -> list[str]:
        """Add the aliases and the www redirects of an Ingress. Return their names."""
        own = [name for name in rules.hosts if name in self._hosts.by_name]
        added = [alias for alias in rules.settings.aliases if own and self._claim(rules, alias, own[0])]
        for name in own if rules.settings.www_redirect and not rules.is_closed else ():
            other = name.removeprefix("www.") if name.startswith("www.") else f"www.{name}"
            if not HOST.fullmatch(other) or not rules.charge(MIN_ENTRY_BYTES, "some www redirects are not served"):
                continue
            if host := self._claim(rules, other, name):
                host.default = rules.redirect(Redirect(308, f"$scheme://{name}$port$request_uri"), exact=False)
                added.append(other)
        return added

    def _claim(self, rules: Rules, name: str, source_name: str) -> Host | None:
        """Return a host to stand for another, unless it is taken. The Ingress of an ACME solver does not take it."""
        source = self._hosts.by_name[source_name]
        host = self._hosts.reserve(name, rules)
        if host is not None and host.source is source:
            return host
        if host is None or host is source or host.source or host.is_serving:
            message = f"{name} does not lead to {source_name or '*'}: it is already served"
            self._warn(rules.ingress, "DuplicateHost", message)
            return None
        host.source = source
        return host

    def _add_canary(self, rules: Rules) -> None:
        """Give a canary its share of its namespace's routes. Everything but the backend stays the main Ingress's."""
        entries = rules.spec.get("tls") or ()
        secured = {listed for entry in entries for listed in entry.get("hosts") or ()}
        if not all(entry.get("hosts") for entry in entries):
            secured.update(rules.hosts)
        for name, routes in rules.by_host(self._regex_hosts):
            host = self._hosts.by_name.get(name) or Host()
            for canary in routes:
                key = _main_route(canary, host)
                where = f"{name or '*'}{canary.location.path}"
                if key is None:
                    message = f"{where} has no Ingress in namespace {rules.namespace} other than this canary"
                    self._warn(rules.ingress, "CanaryAlone", message)
                elif _is_stricter(canary, host.routes[key], host, wants_tls=_is_listed(name, secured)):
                    message = f"{where}: the canary gets no requests, because the main Ingress lacks its restrictions"
                    self._warn(rules.ingress, "CanaryRestricted", message)
                elif canary.location.backend is not None:
                    main = host.routes[key]
                    backend = self._backends.like(canary.location.backend, main.location.backend)
                    split = replace(main.location, canary=backend, weight=rules.settings.canary_weight)
                    host.routes[key] = replace(main, location=split)

    def _add_tls(self, rules: Rules, own: list[str]) -> None:
        covered: dict[str, list[str]] = {}
        for name in filter(self._hosts.by_name.__contains__, own):
            for pattern in {name, wildcard_of(name)}:
                covered.setdefault(pattern, []).append(name)
        for entry in rules.spec.get("tls") or ():
            if not rules.charge(TLS_NAME_BYTES, NO_TLS):
                return
            key = self._tls_certificate(rules, entry.get("secretName") or "")
            for listed in entry.get("hosts") or own:
                if not rules.charge(TLS_NAME_BYTES * len(covered.get(listed) or [listed]), NO_TLS):
                    return
                for name in covered.get(listed) or self._add_tls_host(rules, listed):
                    self._secure(rules.ingress, name, key)

    def _require_tls(self, rules: Rules) -> None:
        """Keep the hosts whose TLS entries exceeded the budget from being served over plain HTTP."""
        for name in filter(self._hosts.by_name.__contains__, rules.hosts):
            self._hosts.by_name[name].wants_tls = True

    def _add_tls_host(self, rules: Rules, name: str) -> list[str]:
        """Add a TLS host without a rule, which needs a site at least for ACME challenges. Return it if it is free."""
        if not HOST.fullmatch(name):
            return []
        host = self._hosts.reserve(name, rules)
        if host is None:
            message = (
                f"TLS host {name!r} has no effect: another namespace serves it, and this Ingress has no rule for it"
            )
            self._warn(rules.ingress, "DuplicateTLSHost", message)
            return []
        if not host.has_rule:
            host.fallback_default = host.fallback_default or rules.default
            if not (rules.default or self._hosts.provider(name) or rules.namespace in self._defaults):
                message = f"TLS host {name!r} responds with 404: no rule serves it. Other hosts use plain HTTP"
                self._warn(rules.ingress, "UnusedTLSHost", message)
        return [name]

    def _secure(self, ingress: ObjView, name: str, key: str) -> None:
        host = self._hosts.by_name[name]
        host.wants_tls = True
        host.acme_thumbprint = host.acme_thumbprint or thumbprint_for(ingress, self._cluster.secrets)
        host.certificate = host.certificate or key
        if key and self._certificates[host.certificate] != self._certificates[key]:
            message = f"secret {key} is not used: host {name or '*'} already has the certificate of {host.certificate}"
            self._warn(ingress, "DuplicateTLSHost", message)

    def _tls_certificate(self, rules: Rules, secret_name: str) -> str:
        """Return the key of a TLS entry's Secret if it is usable, or ''."""
        if secret_name:
            return self._load_certificate(rules.ingress, f"{rules.namespace}/{secret_name}")
        message = "a TLS entry has no secretName, so its hosts get the default certificate"
        self._warn(rules.ingress, "BadCertificate", message)
        return ""

    def _load_default_certificate(self) -> None:
        if self._cluster.ingress_class and self._options.default_certificate:
            key = self._load_certificate(self._cluster.ingress_class, self._options.default_certificate)
            self._options = replace(self._options, default_certificate=key)

    def _load_certificate(self, user: ObjView, key: str) -> str:
        """Return the key of a TLS Secret if it is usable, or ''."""
        if key not in self._cluster.secrets:
            self._warn(user, "BadCertificate", f"secret {key} does not exist")
        elif key not in self._certificates:
            try:
                self._certificates[key] = self._read(self._cluster.secrets[key])
            except ValueError as error:
                self._warn(user, "BadCertificate", f"secret {key}: {error}")
        return key if key in self._certificates else ""


def _is_listed(name: str, patterns: Container[str]) -> bool:
    return name in patterns or wildcard_of(name) in patterns


def _main_route(canary: Route, host: Host) -> RouteKey | None:
    """Return the key of the route that a canary joins; None if its namespace has none."""
    path = canary.location.path
    exact = canary.location.exact
    for spelling in [path] if exact else [path, path.rstrip("/") or "/", f"{path}/"]:
        main = host.routes.get((spelling, exact))
        if main is not None and main.namespace == canary.namespace:
            return spelling, exact
    return None


def _is_stricter(canary: Route, main: Route, host: Host, *, wants_tls: bool) -> bool:
    """Return whether a canary specifies a restriction that the route it would join does not enforce."""
    mine = canary.settings.access
    theirs = main.settings.access
    pairs = (
        (mine.allow, theirs.allow),
        (mine.deny, theirs.deny),
        (mine.password_file, theirs.password_file),
        (mine.external, theirs.external),
    )
    if any(wanted and wanted != enforced for wanted, enforced in pairs):
        return True
    is_enforced = main.settings.is_https_only(wants_tls=host.wants_tls)
    return canary.settings.is_https_only(wants_tls=wants_tls) and not is_enforced


def plan_ingress(cluster: Cluster, read: ReadCertificate) -> IngressPlan:
    """Plan all sites. `read` checks a TLS Secret and raises ValueError if it is unusable."""
    return _Planner(cluster, read).plan()


def group_slices(slices: Mapping[str, ObjView]) -> dict[str, list[ObjView]]:
    """Return EndpointSlices by their Service's key."""
    found: dict[str, list[ObjView]] = {}
    for endpoint_slice in slices.values():
        name = labels_of(endpoint_slice).get("kubernetes.io/service-name")
        if name:
            found.setdefault(f"{endpoint_slice['metadata']['namespace']}/{name}", []).append(endpoint_slice)
    return found
