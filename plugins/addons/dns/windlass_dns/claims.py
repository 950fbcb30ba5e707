"""The hosts that Ingresses and Services request. Pure."""

from dataclasses import dataclass, field

from windlass import ObjView
from windlass.objects import annotations_of
from windlass_dns.addresses import is_address, is_host, wildcards_over
from windlass_dns.names import ACME_ANNOTATION, HOSTS_ANNOTATION, OVERRIDE_ANNOTATION

INGRESS = "Ingress"
SERVICE = "Service"
SERVER_ALIAS = "nginx.ingress.kubernetes.io/server-alias"
MAX_HOSTS = 100
"""In the annotation of one Service."""


@dataclass(frozen=True, slots=True)
class Claim:
    """One object's request for a host. Without `wants_records`, it only needs the name, as for a certificate."""

    host: str
    namespace: str
    kind: str
    name: str
    targets: tuple[str, ...]
    wants_records: bool = True
    obj: ObjView = field(default_factory=dict, compare=False, repr=False)


def claims_of_ingress(ingress: ObjView) -> list[Claim]:
    """Return the claims of an Ingress's rules, of its aliases, and of the hosts of its automatic certificates."""
    spec = ingress.get("spec") or {}
    annotations = annotations_of(ingress)
    served = {rule["host"] for rule in spec.get("rules") or () if rule.get("host")}
    if served:
        served.update(_words(annotations.get(SERVER_ALIAS, "")))
    secured: set[str] = set()
    if annotations.get(ACME_ANNOTATION) == "true":
        secured = {host for entry in spec.get("tls") or () for host in entry.get("hosts") or ()}
    claims = []
    for host in sorted(filter(is_host, served | secured)):
        # A challenge below a name hides that name from a wildcard, so the name needs records of its own.
        wants_records = host in served or not served.isdisjoint(wildcards_over(host))
        claims.append(_claim(ingress, INGRESS, host, wants_records=wants_records))
    return claims


def claims_of_service(service: ObjView) -> list[Claim]:
    """Return the claims in a LoadBalancer Service's annotation."""
    if service["spec"].get("type") != "LoadBalancer":
        return []
    hosts = filter(is_host, _annotated_hosts(service)[:MAX_HOSTS])
    return [_claim(service, SERVICE, host, wants_records=True) for host in hosts]


def overrides_wildcard(claim: Claim) -> bool:
    """Return whether a claim's object requests its hosts even if a third-party wildcard serves them."""
    return annotations_of(claim.obj).get(OVERRIDE_ANNOTATION) == "true"


def annotation_errors(service: ObjView) -> list[str]:
    """Return why hosts in a Service's annotation are left out."""
    hosts = _annotated_hosts(service)
    if hosts and service["spec"].get("type") != "LoadBalancer":
        return [f"{HOSTS_ANNOTATION} has no effect, because the Service's type is not LoadBalancer"]
    errors = [f"{host[:80]!r} in {HOSTS_ANNOTATION} is no host name" for host in hosts[:MAX_HOSTS] if not is_host(host)]
    if len(hosts) > MAX_HOSTS:
        errors.append(f"only the first {MAX_HOSTS} hosts in {HOSTS_ANNOTATION} get records")
    return errors


def _annotated_hosts(service: ObjView) -> list[str]:
    return _words(annotations_of(service).get(HOSTS_ANNOTATION, ""))


def _words(text: str) -> list[str]:
    return list(dict.fromkeys(word.removesuffix(".") for word in text.lower().replace(",", " ").split()))


def _claim(obj: ObjView, kind: str, host: str, *, wants_records: bool) -> Claim:
    entries = ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    found = {entry.get("ip") or entry.get("hostname") or "" for entry in entries}
    targets = tuple(sorted(target for target in found if is_address(target) or is_host(target)))
    return Claim(host, obj["metadata"]["namespace"], kind, obj["metadata"]["name"], targets, wants_records, obj)
