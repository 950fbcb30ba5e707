"""The names that nginx serves, and which namespaces may affect each. Pure.

A rule gives its namespace a share of the host that it names. Every other way to name a host (an alias, a www redirect,
a TLS entry) yields to the rules of other namespaces, and leads only to routes of its own namespace.
"""

from dataclasses import dataclass, field

from windlass_kinds.objects.access import wildcard_of
from windlass_network.ingress.challenges import is_challenge_path
from windlass_network.ingress.routes import Route, Rules

RouteKey = tuple[str, bool]
"""A path, and whether it is exact."""
ROOT: RouteKey = ("/", False)


@dataclass(slots=True, eq=False)
class Host:
    """`owner` is the oldest Ingress that names the host.

    `source` is the host that an alias or a www redirect stands for.

    `fallback_default` is the default backend of an Ingress that lists the host under `tls` only.
    """

    owner: Rules | None = None
    namespaces: set[str] = field(default_factory=set)
    has_rule: bool = False
    routes: dict[RouteKey, Route] = field(default_factory=dict)
    default: Route | None = None
    fallback_default: Route | None = None
    app_root: Route | None = None
    source: Host | None = None
    wants_tls: bool = False
    certificate: str = ""
    acme_thumbprint: str = ""

    @property
    def is_serving(self) -> bool:
        """Whether the host has routes of its own. The temporary path of an ACME solver does not count."""
        return self.default is not None or not all(is_challenge_path(path) for path, _ in self.routes)

    def excludes(self, rules: Rules) -> bool:
        """Return whether this wildcard keeps an Ingress from reserving a name in it. A newer one takes no name away."""
        if self.owner is None or not self.has_rule or rules.namespace in self.namespaces:
            return False
        return self.owner.created <= rules.created

    def all_routes(self) -> dict[RouteKey, Route]:
        """Return the routes of the rules, the default backend and the application root."""
        routes = dict(self.routes)
        if self.default:
            routes.setdefault(ROOT, self.default)
        exact_root = routes.get(("/", True))
        if self.app_root and (exact_root is None or exact_root.namespace == self.app_root.namespace):
            routes["/", True] = self.app_root
        return routes


class Hosts:
    """All hosts by name. The name '' stands for every host that nothing names."""

    def __init__(self) -> None:
        self.by_name: dict[str, Host] = {"": Host()}

    def add_rule(self, name: str, rules: Rules) -> Host:
        """Return the host of a rule. All rules must be added before any name is reserved."""
        host = self.by_name.setdefault(name, Host(rules))
        host.namespaces.add(rules.namespace)
        host.has_rule = True
        return host

    def reserve(self, name: str, rules: Rules) -> Host | None:
        """Return the host for a name that an Ingress has no rule for; None if only other namespaces serve it."""
        host = self.by_name.get(name)
        if host is not None:
            return host if rules.namespace in host.namespaces else None
        wildcard = self.by_name.get(wildcard_of(name))
        if wildcard is not None and wildcard.excludes(rules):
            return None
        self.by_name[name] = Host(rules, {rules.namespace})
        return self.by_name[name]

    def provider(self, name: str) -> Host | None:
        """Return the host whose routes a name serves.

        Without routes and a source, that is the wildcard or the rule without a host of the same namespace.
        """
        host = self.by_name[name]
        if host.is_serving or host.owner is None:
            return host
        if host.source is not None:
            return host.source if host.source.is_serving else None
        for wider in (self.by_name.get(wildcard_of(name)), self.by_name[""]):
            if wider is None or host.owner.namespace not in wider.namespaces:
                continue
            found = wider.source or wider
            if found.is_serving:
                return found
        return None
