"""Which certificates an Ingress requests, and for which hosts it may have them. Pure.

An Ingress gets no certificate for a host that another namespace's Ingress names, unless it already has one, or is the
older of the two and its `spec` has never changed. The same goes for a wildcard over such a host.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass.objects import annotations_of
from windlass_network.ingress.challenges import ACME_ANNOTATION

REPEAT_SECONDS = 1800.0
"""Events expire after an hour, so a lasting problem is reported again before that."""
MAX_HOSTS = 1000
"""For one Ingress. Its TLS entries multiply with its rules."""
SERVER_ALIAS = "nginx.ingress.kubernetes.io/server-alias"


def annotation_of(ingress: ObjView) -> str:
    """Return the value of the annotation that requests certificates."""
    return str(annotations_of(ingress).get(ACME_ANNOTATION, "false"))


def requested(ingress: ObjView) -> dict[str, list[str]]:
    """Return the hosts for which an Ingress requests certificates, by the `namespace/name` of their Secrets."""
    found: dict[str, list[str]] = {}
    pairs = _secured_hosts(ingress) if annotation_of(ingress) == "true" else ()
    for secret, host in islice(pairs, MAX_HOSTS):
        if secret:
            found.setdefault(f"{ingress['metadata']['namespace']}/{secret}", []).append(host)
    return found


def annotation_errors(ingress: ObjView, *, is_served: bool, has_solvers: bool = False) -> Iterator[str]:
    """Yield what keeps an annotated Ingress from requesting certificates. `is_served` means by the built-in nginx."""
    value = annotation_of(ingress)
    if value != "true":
        yield f'{ACME_ANNOTATION} must be "true" or "false", not {value[:64]!r}'
        return
    if not is_served:
        yield "only the built-in ingress responds to challenges: turn it on with `--ingress` and use its IngressClass"
    if not _tls_entries(ingress):
        yield "spec.tls is empty: add an entry with hosts and a secretName"
    has_rule_hosts = bool(_rule_hosts(ingress))
    for index, entry in enumerate(_tls_entries(ingress)[:MAX_HOSTS]):
        if not entry.get("secretName"):
            yield f"spec.tls[{index}] needs a secretName, under which the certificate is stored"
        if not entry.get("hosts") and not has_rule_hosts:
            yield f"spec.tls[{index}] needs hosts"
    hosts = [host for _secret, host in islice(_secured_hosts(ingress), MAX_HOSTS + 1)]
    if len(hosts) > MAX_HOSTS:
        yield f"only the first {MAX_HOSTS} hosts of spec.tls get certificates: split the Ingress"
    for host in hosts:
        if is_wildcard(host) and not has_solvers:
            yield (
                f"host {host} gets no certificate: HTTP-01 cannot validate a wildcard, so list each host, or install "
                "the extension windlass-dns"
            )


def is_wildcard(host: str) -> bool:
    """Return whether only DNS-01 can validate a host."""
    return host.startswith("*")


def claimed_hosts(ingress: ObjView) -> set[str]:
    """Return every host and wildcard that an Ingress names."""
    aliases = annotations_of(ingress).get(SERVER_ALIAS) or ""
    secured = (host for entry in _tls_entries(ingress) for host in entry.get("hosts") or ())
    return {*_rule_hosts(ingress), *secured, *aliases.lower().replace(",", " ").split()}


def patterns_of(host: str) -> tuple[str, str]:
    """Return the names under which an Ingress can serve a host."""
    return host, f"*.{host.partition('.')[2]}"


def without_covered(hosts: Sequence[str]) -> tuple[str, ...]:
    """Leave out the hosts that a wildcard among them covers. Let's Encrypt rejects an order that has both."""
    wildcards = set(filter(is_wildcard, hosts))
    return tuple(host for host in hosts if is_wildcard(host) or patterns_of(host)[1] not in wildcards)


def find_blocking_ingress(ingress: ObjView, host: str, claimants: Sequence[ObjView], *, is_holder: bool) -> str:
    """Return the key of an Ingress of another namespace that keeps this one from a certificate for a host, or ''.

    As in nginx, a rule outranks a TLS entry and an alias. `is_holder` means that the Ingress has a certificate already.
    """
    namespace = ingress["metadata"]["namespace"]
    exact = [other for other in claimants if host in _rule_hosts(other)]
    if exact and all(other["metadata"]["namespace"] != namespace for other in exact):
        return min(map(key_of, exact))
    if is_holder:
        return ""  # or any namespace could stop the renewals by naming the host
    ruling = [other for other in claimants if not set(patterns_of(host)).isdisjoint(_rule_hosts(other))]
    has_rule = any(other["metadata"]["namespace"] == namespace for other in ruling)
    return find_conflicting_ingress(ingress, ruling if has_rule else claimants)


def find_conflicting_ingress(ingress: ObjView, claimants: Iterable[ObjView]) -> str:
    """Return the key of an Ingress of another namespace that may have had a host first; '' if there is none.

    Age alone proves nothing, because a host can be added to an old Ingress.
    """
    meta = ingress["metadata"]
    is_unedited = meta.get("generation") == 1
    for other in sorted(claimants, key=key_of):
        came_later = is_unedited and other["metadata"]["creationTimestamp"] > meta["creationTimestamp"]
        if other["metadata"]["namespace"] != meta["namespace"] and not came_later:
            return key_of(other)
    return ""


def _tls_entries(ingress: ObjView) -> list[ObjView]:
    return list((ingress.get("spec") or {}).get("tls") or ())


def _rule_hosts(ingress: ObjView) -> list[str]:
    return [rule["host"] for rule in (ingress.get("spec") or {}).get("rules") or () if rule.get("host")]


def _secured_hosts(ingress: ObjView) -> Iterator[tuple[str, str]]:
    """Yield the name of the Secret and each host of every TLS entry. An entry without hosts has those of the rules."""
    rule_hosts = _rule_hosts(ingress)
    for entry in _tls_entries(ingress):
        yield from ((entry.get("secretName") or "", host) for host in entry.get("hosts") or rule_hosts)
