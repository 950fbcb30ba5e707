"""The hosts that Ingresses and Services request. Pure."""

from dataclasses import dataclass, field

from windlass import ObjView
from windlass.objects import annotations_of
from windlass_dns.addresses import is_address, is_host, is_target, wildcards_over
from windlass_dns.names import ACME_ANNOTATION, EXTERNAL_DNS_PREFIXES, HOSTS_ANNOTATION, OVERRIDE_ANNOTATION

INGRESS = "Ingress"
SERVICE = "Service"
SERVER_ALIAS = "nginx.ingress.kubernetes.io/server-alias"
API_VERSIONS = {INGRESS: "networking.k8s.io/v1", SERVICE: "v1"}
MAX_HOSTS = 100
"""In the annotations of one object."""
MAX_TARGETS = 20
HOSTNAME = "hostname"
TARGET = "target"


@dataclass(frozen=True, slots=True)
class Claim:
    """One object's request for a host. Without `wants_records`, it only needs the name, as for a certificate."""

    host: str
    namespace: str
    kind: str
    name: str
    targets: tuple[str, ...]
    wants_records: bool = True
    is_served: bool = False
    """Whether an Ingress responds for the host, also if it gets no record."""
    has_chosen_targets: bool = False
    """Whether the targets are from an annotation, and so may be anybody's addresses."""
    obj: ObjView = field(default_factory=dict, compare=False, repr=False)


def claims_of_ingress(ingress: ObjView) -> list[Claim]:
    """Return the claims of an Ingress's rules, aliases, annotation and automatic certificates."""
    spec = ingress.get("spec") or {}
    annotations = annotations_of(ingress)
    served = {rule["host"] for rule in spec.get("rules") or () if rule.get("host")}
    if served:
        served.update(_words(annotations.get(SERVER_ALIAS, "")))
    secured: set[str] = set()
    if annotations.get(ACME_ANNOTATION) == "true":
        secured = {host for entry in spec.get("tls") or () for host in entry.get("hosts") or ()}
    published = served.union(_requested_hosts(INGRESS, ingress))
    claims = []
    for host in sorted(filter(is_host, published | secured)):
        # A challenge below a name hides that name from a wildcard, so the name needs records of its own.
        names = {host, *wildcards_over(host)}
        wants_records = not published.isdisjoint(names)
        is_served = not served.isdisjoint(names)
        claims.append(_claim(ingress, INGRESS, host, wants_records=wants_records, is_served=is_served))
    return claims


def claims_of_service(service: ObjView) -> list[Claim]:
    """Return the claims in the annotations of a Service that is a LoadBalancer or names its targets."""
    if not _has_address(service):
        return []
    hosts = _requested_hosts(SERVICE, service)
    return [_claim(service, SERVICE, host, wants_records=True, is_served=False) for host in hosts]


def overrides_wildcard(claim: Claim) -> bool:
    """Return whether a claim's object requests its hosts even if a third-party wildcard serves them."""
    return annotations_of(claim.obj).get(OVERRIDE_ANNOTATION) == "true"


def is_annotated(obj: ObjView) -> bool:
    """Return whether an object has an annotation with hosts or targets."""
    return HOSTS_ANNOTATION in annotations_of(obj) or any(_external_key(obj, name) for name in (HOSTNAME, TARGET))


def annotation_errors(kind: str, obj: ObjView) -> list[str]:
    """Return why an object's annotations do not give it the records that they request."""
    keys = _annotated_hosts(kind, obj)
    hosts = list(keys)
    if hosts and kind == SERVICE and not _has_address(obj):
        reason = f"the Service's type is not LoadBalancer, and it has no annotation {EXTERNAL_DNS_PREFIXES[0]}/{TARGET}"
        return [f"{keys[hosts[0]]} has no effect, because {reason}"]
    errors = [f"{host[:80]!r} in {keys[host]} is no host name" for host in hosts[:MAX_HOSTS] if not is_host(host)]
    if len(hosts) > MAX_HOSTS:
        errors.append(f"only the first {MAX_HOSTS} hosts in {keys[hosts[MAX_HOSTS]]} get records")
    mistake = _target_mistake(_annotated_targets(obj))
    if mistake:
        errors.append(f"{_external_key(obj, TARGET)} {mistake}")
    return errors


def _has_address(service: ObjView) -> bool:
    return service["spec"].get("type") == "LoadBalancer" or bool(_annotated_targets(service))


def _external_key(obj: ObjView, name: str) -> str:
    """Return the key under which an object has one of external-dns's annotations, or ''."""
    keys = (f"{prefix}/{name}" for prefix in EXTERNAL_DNS_PREFIXES)
    return next((key for key in keys if key in annotations_of(obj)), "")


def _annotated_hosts(kind: str, obj: ObjView) -> dict[str, str]:
    """Return the key of the annotation that lists each host."""
    keys = [HOSTS_ANNOTATION] if kind == SERVICE else []
    keys.append(_external_key(obj, HOSTNAME))
    return {host: key for key in keys for host in _words(annotations_of(obj).get(key, ""))}


def _requested_hosts(kind: str, obj: ObjView) -> list[str]:
    return list(filter(is_host, list(_annotated_hosts(kind, obj))[:MAX_HOSTS]))


def _annotated_targets(obj: ObjView) -> list[str]:
    return _words(annotations_of(obj).get(_external_key(obj, TARGET), ""))


def _target_mistake(targets: list[str]) -> str:
    if len(targets) > MAX_TARGETS:
        return f"can have at most {MAX_TARGETS} addresses"
    for target in targets:
        if not is_target(target):
            return f"has {target[:80]!r}, which is neither an IP address nor a host name"
    if len(targets) > 1 and not all(map(is_address, targets)):
        return "must have IP addresses, or a single host name"
    return ""


def _words(text: str) -> list[str]:
    return list(dict.fromkeys(word.removesuffix(".") for word in text.lower().replace(",", " ").split()))


def _targets_of(obj: ObjView) -> list[str]:
    """Return none for a wrong annotation: the status may have an address that must not be published."""
    annotated = _annotated_targets(obj)
    if annotated:
        return [] if _target_mistake(annotated) else annotated
    entries = ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    found = {entry.get("ip") or entry.get("hostname") or "" for entry in entries}
    return [target for target in found if is_address(target) or is_host(target)]


def _claim(obj: ObjView, kind: str, host: str, *, wants_records: bool, is_served: bool) -> Claim:
    return Claim(
        host,
        obj["metadata"]["namespace"],
        kind,
        obj["metadata"]["name"],
        tuple(sorted(_targets_of(obj))),
        wants_records=wants_records,
        is_served=is_served,
        has_chosen_targets=bool(_annotated_targets(obj)),
        obj=obj,
    )
