"""Turn the rules of one Ingress into locations. Pure."""

import re
from collections.abc import Container, Iterator
from dataclasses import dataclass, replace
from urllib.parse import unquote

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass_network.ingress.annotations.settings import Settings
from windlass_network.ingress.backends import Backends
from windlass_network.ingress.model import HOST, Access, Location, Problem, Redirect
from windlass_network.ingress.paths import LITERAL, literal_prefix, pattern_of, validate_path


@dataclass(frozen=True, slots=True)
class Route:
    """A location with the Ingress that it comes from."""

    ingress: ObjView
    settings: Settings
    location: Location


@dataclass(frozen=True, slots=True)
class Rules:
    """The rules of one Ingress. `rejected` means that nginx does not accept a configuration that contains them.

    A path that cannot be served is left out only if the Ingress is open to everyone. Otherwise it remains as a closed
    location, so that its requests do not reach a more open one.
    """

    ingress: ObjView
    settings: Settings
    backends: Backends
    problems: list[Problem]
    rejected: bool = False

    @property
    def is_closed(self) -> bool:
        """Whether no request may reach a backend."""
        return self.rejected or self.settings.access.closed

    def redirect(self, redirect: Redirect, *, exact: bool) -> Route:
        """Return a route for `/` that only redirects."""
        location = Location("/", exact, None, redirect=redirect, ingress=key_of(self.ingress))
        return Route(self.ingress, self.settings, location)

    def default(self) -> Route | None:
        """Return the route of the default backend, if there is one."""
        backend = (self.ingress.get("spec") or {}).get("defaultBackend")
        if not backend or (self.rejected and not self.settings.access.is_restricted):
            return None
        return self._route("/", backend, exact=False)

    def regex_hosts(self) -> Iterator[str]:
        """Yield the hosts on which this Ingress turns on regular expressions."""
        for rule in () if self.rejected else (self.ingress.get("spec") or {}).get("rules") or ():
            paths = [one.get("path") or "/" for one in (rule.get("http") or {}).get("paths") or ()]
            if self.settings.use_regex or any(self._rewrite(path) for path in paths):
                yield rule.get("host") or ""

    def by_host(self, regex_hosts: Container[str]) -> Iterator[tuple[str, list[Route]]]:
        """Yield the host and the routes of each rule. The host '' stands for every host without a rule."""
        for rule in (self.ingress.get("spec") or {}).get("rules") or ():
            host = str(rule.get("host") or "")
            if host and not HOST.fullmatch(host):
                self._warn("InvalidHost", f"host {host!r} is not served: it is not a DNS name")
                continue
            paths = (rule.get("http") or {}).get("paths") or ()
            routes = (self._path(one, regex_host=host in regex_hosts) for one in paths)
            yield host, [route for route in routes if route]

    def _warn(self, reason: str, message: str) -> None:
        self.problems.append(Problem(self.ingress, reason, message))

    def _rewrite(self, path: str) -> str:
        return "" if self.settings.rewrite_target == path else self.settings.rewrite_target

    def _path(self, entry: ObjView, *, regex_host: bool) -> Route | None:
        path, exact = str(entry.get("path") or "/"), entry.get("pathType") == "Exact"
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

    def _closed(self, path: str, *, exact: bool, pattern: str = "") -> Route:
        location = Location(
            path, exact, None, access=Access(closed=True), pattern=pattern, ingress=key_of(self.ingress)
        )
        return Route(self.ingress, self.settings, location)

    def _route(self, path: str, backend: ObjView, *, exact: bool) -> Route:
        settings = self.settings
        if self.is_closed:
            return self._closed(path, exact=exact)
        affinity = settings.affinity.mode if settings.affinity else ""
        location = Location(
            path,
            exact,
            None if settings.redirect else self.backends.find(self.ingress, backend, settings.protocol, affinity),
            proxy=settings.proxy,
            access=self._access(),
            limits=settings.limits,
            cors=settings.cors,
            affinity=settings.affinity,
            redirect=settings.redirect,
            ingress=key_of(self.ingress),
        )
        return Route(self.ingress, settings, location)

    def _access(self) -> Access:
        access = self.settings.access
        auth = access.external
        if auth is None or not auth.host:
            return access
        backend = self.backends.find_host(self.ingress, auth.host, auth.port, auth.scheme)
        return replace(access, external=replace(auth, backend=backend))
