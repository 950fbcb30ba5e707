"""Turn the rules of one Ingress into locations. Pure."""

import re
from collections.abc import Container, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from urllib.parse import unquote

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass_network.ingress.annotations.reader import CLOSED
from windlass_network.ingress.annotations.settings import Settings
from windlass_network.ingress.backends import Backends
from windlass_network.ingress.challenges import CHALLENGES, TOKEN_PATH
from windlass_network.ingress.config import size
from windlass_network.ingress.model import HOST, Access, Backend, Location, Problem, Redirect
from windlass_network.ingress.paths import LITERAL, MAX_PATH_BYTES, literal_prefix, pattern_of, validate_path


@dataclass(frozen=True, slots=True, eq=False)
class Route:
    """A location with the Ingress that it comes from. `size_bytes` is what each copy adds to the configuration."""

    ingress: ObjView
    settings: Settings
    location: Location
    size_bytes: int

    @property
    def namespace(self) -> str:
        """The namespace of the Ingress."""
        return str(self.ingress["metadata"]["namespace"])


@dataclass
class Rules:
    """The rules of one Ingress. `rejected` means that the configuration cannot contain them.

    A path that cannot be served is left out only if the Ingress is open to everyone. Otherwise it remains as a closed
    location, so that its requests do not reach a more open one.
    """

    ingress: ObjView
    settings: Settings
    backends: Backends
    problems: list[Problem]
    rejected: bool = False
    budget: size.Budget = field(default_factory=size.Budget)

    @property
    def namespace(self) -> str:
        """The namespace of the Ingress."""
        return str(self.ingress["metadata"]["namespace"])

    @property
    def created(self) -> str:
        """When the Ingress was created, in a form that sorts by time."""
        return str(self.ingress["metadata"].get("creationTimestamp") or "")

    @property
    def spec(self) -> ObjView:
        """The specification of the Ingress."""
        return self.ingress.get("spec") or {}

    @property
    def is_closed(self) -> bool:
        """Whether no request may reach a backend."""
        return self.rejected or self.settings.access.closed

    @cached_property
    def hosts(self) -> list[str]:
        """The valid hosts of the rules.

        '' stands for every host that nothing names, as does an Ingress without rules.
        """
        names = [host for host, _paths in self._entries()] or [""]
        return [name for name in dict.fromkeys(names) if not name or HOST.fullmatch(name)]

    def charge_rules(self) -> None:
        """Charge every rule and path to the budget, and reject the Ingress if they exceed it."""
        rules = self.spec.get("rules") or ()
        # A rule may get a location for the default backend, and one for the application root.
        rule_bytes = self._size_of("/") if self.spec.get("defaultBackend") else 0
        rule_bytes += len(self.settings.app_root.url) if self.settings.app_root else 0
        paths = (str(entry.get("path") or "/") for rule in rules for entry in _paths_of(rule))
        path_bytes = sum(max(self._size_of(path), size.MIN_ENTRY_BYTES) for path in paths)
        if not self.charge(len(rules) * (size.MIN_ENTRY_BYTES + rule_bytes) + path_bytes, CLOSED):
            self.rejected = True

    def charge(self, size_bytes: int, consequence: str) -> bool:
        """Return whether the budget covers more configuration.

        Report the consequence of the first charge that fails.
        """
        if self.budget.is_spent:
            return False
        self.budget.used_bytes += size_bytes
        if self.budget.is_spent:
            message = (
                f"the Ingress needs at least {self.budget.used_bytes // 1000} kB of nginx configuration, and the limit "
                f"is {size.BUDGET_BYTES // 1000} kB, so {consequence}. "
                "Split it, or use fewer hosts, paths or annotations"
            )
            self._warn("TooLarge", message)
        return not self.budget.is_spent

    def redirect(self, redirect: Redirect, *, exact: bool) -> Route:
        """Return a route for `/` that only redirects."""
        location = Location("/", exact, None, redirect=redirect, ingress=key_of(self.ingress))
        return Route(self.ingress, self.settings, location, size.MIN_ENTRY_BYTES + len(redirect.url))

    @cached_property
    def default(self) -> Route | None:
        """The route of the default backend, if there is one."""
        backend = self.spec.get("defaultBackend")
        if not backend or (self.rejected and not self.settings.access.is_restricted):
            return None
        return self._route("/", backend, exact=False)

    def regex_hosts(self) -> Iterator[str]:
        """Yield the hosts on which this Ingress turns on regular expressions."""
        for host, paths in () if self.rejected else self._entries():
            if self.settings.use_regex or any(self._rewrite(entry.get("path") or "/") for entry in paths):
                yield host

    def by_host(self, regex_hosts: Container[str]) -> Iterator[tuple[str, list[Route]]]:
        """Yield the host and the routes of each rule. The host '' stands for every host without a rule."""
        for host, paths in self._entries():
            if host and not HOST.fullmatch(host):
                self._warn("InvalidHost", f"host {host!r} is not served: it is not a DNS name")
                continue
            routes = (self._path(entry, regex_host=host in regex_hosts) for entry in paths)
            yield host, [route for route in routes if route]

    def _entries(self) -> Iterator[tuple[str, Sequence[ObjView]]]:
        """Yield the host and the paths of each rule. Closed locations take space too, so their number is limited."""
        left = size.MAX_ENTRIES
        for rule in self.spec.get("rules") or ():
            if left <= 0:
                return
            paths = _paths_of(rule)[:left]
            left -= 1 + len(paths)
            yield str(rule.get("host") or ""), paths

    def _size_of(self, path: str) -> int:
        return self._location_bytes + size.PATH_COPIES * min(len(path.encode()), MAX_PATH_BYTES)

    @cached_property
    def _location_bytes(self) -> int:
        """What the annotations make of one path. A prefix is two locations."""
        sample = self._location("/a", Backend("namespace.service.port", self.settings.protocol), exact=False)
        return size.rendered_bytes(replace(sample, access=self.settings.access, rewrite=self.settings.rewrite_target))

    def _warn(self, reason: str, message: str) -> None:
        self.problems.append(Problem(self.ingress, reason, message))

    def _rewrite(self, path: str) -> str:
        return "" if self.settings.rewrite_target == path else self.settings.rewrite_target

    def _path(self, entry: ObjView, *, regex_host: bool) -> Route | None:
        path = str(entry.get("path") or "/")
        exact = entry.get("pathType") == "Exact"
        if TOKEN_PATH.fullmatch(path) and len(path) <= MAX_PATH_BYTES and not self.is_closed:
            return self._solver(path, entry.get("backend") or {})
        rewrite = self._rewrite(path)
        inherited = regex_host and entry.get("pathType") == "ImplementationSpecific" and not LITERAL.fullmatch(path)
        regex = self.settings.use_regex or bool(rewrite) or inherited
        if not regex:
            path = unquote(path)  # nginx matches the decoded path of a request
        error = validate_path(path, regex=regex)
        if error:
            self._warn("InvalidPath", f"path {path[:200]!r} is not served: {error}")
        if (error or self.rejected) and not self.settings.access.is_restricted:
            return None
        if error or (self.rejected and regex):
            return self._closed(path, exact=False, pattern=f"^{re.escape(literal_prefix(path))}")
        route = self._route(
            path if exact or regex else path.rstrip("/") or "/", entry.get("backend") or {}, exact=exact
        )
        if not regex:
            return route
        return replace(route, location=replace(route.location, pattern=pattern_of(path, exact=exact), rewrite=rewrite))

    def _solver(self, path: str, backend: ObjView) -> Route:
        """Return the route of a token that an ACME client has added. The annotations are meant for the other paths."""
        found = self.backends.find(self.ingress, backend, "http")
        location = Location(path, True, found, access=Access(challenges_only=True), ingress=key_of(self.ingress))
        return Route(self.ingress, self.settings, location, self._size_of(path))

    def _closed(self, path: str, *, exact: bool, pattern: str = "") -> Route:
        location = Location(
            path, exact, None, access=Access(closed=True), pattern=pattern, ingress=key_of(self.ingress)
        )
        return Route(self.ingress, self.settings, location, self._size_of(path))

    def _route(self, path: str, backend: ObjView, *, exact: bool) -> Route:
        settings = self.settings
        if self.is_closed:
            return self._closed(path, exact=exact)
        affinity = settings.affinity.mode if settings.affinity else ""
        found = None if settings.redirect else self.backends.find(self.ingress, backend, settings.protocol, affinity)
        location = replace(self._location(path, found, exact=exact), access=self._access(path))
        return Route(self.ingress, settings, location, self._size_of(path))

    def _location(self, path: str, backend: Backend | None, *, exact: bool) -> Location:
        return Location(
            path,
            exact,
            backend,
            proxy=self.settings.proxy,
            limits=self.settings.limits,
            cors=self.settings.cors,
            affinity=self.settings.affinity,
            redirect=self.settings.redirect,
            ingress=key_of(self.ingress),
        )

    def _access(self, path: str) -> Access:
        access = self.settings.access
        if access.is_restricted and path.removesuffix("/") == CHALLENGES:
            return Access(challenges_only=True)
        auth = access.external
        if auth is None or not auth.host:
            return access
        backend = self.backends.find_host(self.ingress, auth.host, auth.port, auth.scheme)
        return replace(access, external=replace(auth, backend=backend))


def _paths_of(rule: ObjView) -> Sequence[ObjView]:
    return (rule.get("http") or {}).get("paths") or ()
