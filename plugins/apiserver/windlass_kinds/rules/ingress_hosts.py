"""The hosts and the Services that an Ingress names, and where the claims of two namespaces meet. Pure."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple
from urllib.parse import urlsplit

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import Obj, ObjView

SHARED_WITH = "windlass.dev/shared-with"
"""The annotation of an Ingress or a Service: the namespaces that may use it, separated by commas, or `*`."""
NGINX = "nginx.ingress.kubernetes.io/"
ANY_HOST = ""
"""The host of a rule that names none, and of a default backend without rules."""


class HostClaim(NamedTuple):
    """A part of a host: a path, or what else takes effect there, such as `TLS`."""

    host: str
    part: str


def host_claims(ingress: ObjView) -> set[HostClaim]:
    """Return everything that an Ingress would serve or change, on every host that it names in any way."""
    spec = ingress.get("spec") or {}
    annotations = annotations_of(ingress)
    is_regex = NGINX + "use-regex" in annotations or NGINX + "rewrite-target" in annotations
    claims = set()
    for rule in spec.get("rules") or [{}]:
        host = _normal(rule.get("host") or ANY_HOST)
        claims.add(HostClaim(host, "rule"))
        for path in (rule.get("http") or {}).get("paths") or ():
            claims.add(HostClaim(host, f"{path.get('pathType')}{' pattern' * is_regex} {path.get('path') or '/'}"))
        if spec.get("defaultBackend"):
            claims.add(HostClaim(host, "default backend"))
        if NGINX + "app-root" in annotations:
            claims.add(HostClaim(host, "root"))
    hosts = {claim.host for claim in claims}
    claims |= {HostClaim(name, "alias") for name in _other_names(ingress, hosts)}
    hosts = {claim.host for claim in claims}
    for entry in spec.get("tls") or ():
        for listed in map(_normal, entry.get("hosts") or hosts):
            # Many namespaces use one wildcard certificate, each for its own hosts.
            covered = [host for host in hosts if listed in (host, wildcard_of(host))]
            claims |= {HostClaim(host, "TLS") for host in covered or [listed]}
    return claims


def _other_names(ingress: ObjView, hosts: Iterable[str]) -> Iterator[str]:
    annotations = annotations_of(ingress)
    yield from map(_normal, annotations.get(NGINX + "server-alias", "").replace(",", " ").split())
    if annotations.get(NGINX + "from-to-www-redirect", "false").lower() not in ("false", "f", "0"):
        for host in filter(None, hosts):
            yield host.removeprefix("www.") if host.startswith("www.") else f"www.{host}"


def _normal(host: str) -> str:
    return host.lower().removesuffix(".")


def hosts_of(ingress: ObjView) -> set[str]:
    """Return the hosts that an Ingress claims."""
    return {claim.host for claim in host_claims(ingress)}


def wildcard_of(host: str) -> str:
    """Return the wildcard that includes a host. It stands for exactly one label."""
    return f"*.{host.partition('.')[2]}"


def shared_hosts(hosts: Iterable[str], others: set[str]) -> list[str]:
    """Return those of `hosts` whose requests would otherwise reach `others`."""
    return sorted(host for host in hosts if host in others or (host and wildcard_of(host) in others))


def is_shared_with(obj: ObjView, namespace: str) -> bool:
    """Return whether an object's annotation lets a namespace use it."""
    allowed = annotations_of(obj).get(SHARED_WITH, "").replace(",", " ").split()
    return namespace in allowed or "*" in allowed


def describe_host(host: str) -> str:
    """Return a host as messages name it."""
    return f"the host {host}" if host else "the requests for hosts without a rule"


def backends_of(ingress: ObjView) -> Iterator[Obj]:
    """Yield the name and port of each Service that an Ingress refers to."""
    spec = ingress.get("spec") or {}
    paths = [path for rule in spec.get("rules") or () for path in (rule.get("http") or {}).get("paths") or ()]
    for backend in (spec.get("defaultBackend") or {}, *(path["backend"] for path in paths)):
        if backend.get("service"):
            yield backend["service"]


def auth_host(ingress: ObjView) -> str:
    """Return the host of an Ingress's authentication service, or ''."""
    try:
        return urlsplit(annotations_of(ingress).get(NGINX + "auth-url", "").strip()).hostname or ""
    except ValueError:  # the ingress rejects it too
        return ""
