"""What `windlass status` and `why` report about DNS records."""

from collections.abc import AsyncIterator, Callable, Iterator
from functools import partial
from typing import Any

from windlass import Obj
from windlass.apis.resources import EVENTS, INGRESSES, SECRETS, SERVICES
from windlass.objects import annotations_of
from windlass_diagnosis import Check, Problem
from windlass_dns.claims import INGRESS, SERVICE, Claim, annotation_errors, claims_of_ingress, claims_of_service
from windlass_dns.events import NOTICES, REJECTED
from windlass_dns.names import ACME_ANNOTATION, CONFLICT, FAILED, ZONES
from windlass_dns.zones import domain_of, entries_of

THIRD_PARTY_ACME_ANNOTATION = "kubernetes.io/tls-acme"
FIXES = {
    REJECTED: "Use another host, or ask an administrator to change the DNSZone.",
    NOTICES[CONFLICT][1]: "Resolve the conflict. The host is checked again every two minutes.",
    NOTICES[FAILED][1]: "An administrator can run `windlass describe dnszones` to see the provider's error.",
}


def examine_zone(zone: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield a warning if the provider fails, or if no namespace may use the zone."""
    spec = zone["spec"]
    failed = [entry for entry in entries_of(zone, "hosts") if entry["state"] == FAILED]
    error = zone.get("status", {}).get("error")
    if error or failed:
        fix = "Correct the DNSZone or its Secret. A change to either is tried at once."
        evidence = [f"{entry['name']}: {entry['message']}" for entry in failed[:3]]
        if error:
            cause = f"Records in {domain_of(zone)} cannot be changed: {error}."
        else:
            cause = f"The records of {failed[0]['name']} cannot be changed: {failed[0]['message']}."
        yield Problem("DNSProviderFailed", cause, fix, evidence, severity="warning")
    if not spec.get("namespaces") and not spec.get("wildcardNamespaces"):
        fix = "List them in `spec.namespaces` or `spec.wildcardNamespaces`."
        yield Problem("DNSZoneUnused", "No namespace may use the zone.", fix, severity="note")


async def examine_hosts(claims_of: Callable[[Obj], list[Claim]], obj: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Repeat the controller's warning for each host, unless it has been published since.

    Tenants cannot read DNSZones, so this relies on the Events. Those of a lasting problem are repeated.
    """
    hosts = {claim.host for claim in claims_of(obj)}
    if not hosts:
        return
    seen = set()
    for event in await cluster.warnings(obj, *FIXES):
        host, _, reason = event.get("message", "").partition("host ")[2].partition(": ")
        if host in hosts and host not in seen and not await _is_resolved(obj, host, event, cluster):
            cause = f"The host {host} has no DNS record from this cluster: {reason}."
            yield Problem(event["reason"], cause, FIXES[event["reason"]], severity="warning")
        seen.add(host)


async def _is_resolved(obj: Obj, host: str, warning: Obj, cluster: Any) -> bool:
    selector = f"involvedObject.uid={obj['metadata']['uid']},type=Normal"
    async for event in cluster.scan(EVENTS, obj["metadata"]["namespace"], field_selector=selector):
        is_about_host = event["reason"].startswith("DNS") and f"host {host}: " in event["message"]
        # Not by their times, which are whole seconds.
        if is_about_host and int(event["metadata"]["resourceVersion"]) > int(warning["metadata"]["resourceVersion"]):
            return True
    return False


def examine_annotations(kind: str, obj: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield a warning for each mistake in the annotations of a Service or an Ingress."""
    for error in annotation_errors(kind, obj):
        fix = "Correct the annotation. Separate its values with commas."
        yield Problem("InvalidAnnotation", f"It gets no DNS record: {error}.", fix, severity="warning")


async def examine_acme_annotation(ingress: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Name Windlass's annotation if an Ingress has only that of cert-manager and kube-lego, and no certificate."""
    annotations = annotations_of(ingress)
    if annotations.get(THIRD_PARTY_ACME_ANNOTATION) != "true" or ACME_ANNOTATION in annotations:
        return
    for entry in ingress["spec"].get("tls") or ():
        name = entry.get("secretName")
        if name and await cluster.get(SECRETS, name, ingress["metadata"]["namespace"]) is None:
            cause = f"Windlass orders no certificate for `{THIRD_PARTY_ACME_ANNOTATION}`, which is for other tools."
            fix = f'Unless such a tool issues it, add the annotation `{ACME_ANNOTATION}: "true"`.'
            yield Problem("ThirdPartyAcmeAnnotation", cause, fix, severity="warning")
            return


CHECKS = (
    Check("certificate annotations", INGRESSES, examine_acme_annotation),
    Check("DNS zones", ZONES, examine_zone),
    Check("DNS records of ingresses", INGRESSES, partial(examine_hosts, claims_of_ingress)),
    Check("DNS records of services", SERVICES, partial(examine_hosts, claims_of_service)),
    Check("DNS annotations", SERVICES, partial(examine_annotations, SERVICE)),
    Check("DNS annotations of ingresses", INGRESSES, partial(examine_annotations, INGRESS)),
)
