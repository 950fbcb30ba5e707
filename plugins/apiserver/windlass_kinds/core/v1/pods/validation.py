"""Validation of pod specs and pod templates, for pods and for every kind that creates pods."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import duplicate, forbidden, invalid, invalid_each, required, too_long, too_many
from windlass.apis.meta.validation import validate_annotations, validate_labels
from windlass.errors import FieldError
from windlass_kinds.addresses import validate_ip
from windlass_kinds.core.v1.containers.resource_validation import validate_quantity, validate_resource_name
from windlass_kinds.core.v1.containers.security_validation import validate_pod_security_context
from windlass_kinds.core.v1.containers.validation import PodFacts, validate_containers
from windlass_kinds.core.v1.placement.validation import validate_placement
from windlass_kinds.core.v1.pods.outline import cached_by_outline
from windlass_kinds.core.v1.pods.portability.annotations import validate_pod_annotations, validate_profiles_agree
from windlass_kinds.core.v1.pods.portability.spec import validate_portability
from windlass_kinds.core.v1.pods.shared_resources import validate_shared_resources
from windlass_kinds.core.v1.volumes.validation import validate_volumes

MAX_SECONDS = 2147483647
MAX_HOSTNAME = 64
# glibc's resolver uses at most three name servers. All three limits are those of Kubernetes.
MAX_NAMESERVERS = 3
MAX_SEARCHES = 32
MAX_SEARCH_CHARACTERS = 2048
SEARCH_DOMAIN = re.compile(r"\.|{0}(\.{0})*\.?".format("_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?"))
SEARCH_DOMAIN_RULE = "must be '.' or a lowercase domain name of at most 253 characters, whose labels may contain '_'"
SUBDOMAIN_FIELDS = ("serviceAccountName", "nodeName", "priorityClassName", "runtimeClassName")
LABEL_FIELDS = ("hostname", "subdomain")


def validate_pod_template(template: Mapping[str, Any] | None, path: str) -> list[FieldError]:
    """Check a PodTemplateSpec (decoded and defaulted), as in `spec.template` of a Deployment."""
    template = template or {}
    meta = template.get("metadata") or {}
    item = f"{path}.metadata"
    found = validate_labels(meta.get("labels") or {}, f"{item}.labels")
    found += validate_annotations(meta.get("annotations") or {}, f"{item}.annotations")
    found += validate_pod_annotations(template, f"{item}.annotations")
    found += validate_profiles_agree(template, f"{item}.annotations")
    spec = template.get("spec") or {}
    if spec.get("ephemeralContainers"):
        found.append(forbidden(f"{path}.spec.ephemeralContainers", "ephemeral containers not allowed in pod template"))
    return [*found, *validate_pod_spec(spec, f"{path}.spec")]


@cached_by_outline
def validate_pod_spec(spec: Mapping[str, Any], path: str) -> tuple[FieldError, ...]:
    """Check a decoded and defaulted PodSpec, and return all errors. `path` is the spec's."""
    volumes = spec.get("volumes") or []
    facts = PodFacts(
        volumes={volume.get("name") or "": volume for volume in volumes},
        claims=frozenset(claim.get("name") or "" for claim in spec.get("resourceClaims") or []),
        host_network=bool(spec.get("hostNetwork")),
        grace_seconds=spec.get("terminationGracePeriodSeconds", 30),
        restart_policy=spec.get("restartPolicy", "Always"),
    )
    return (
        *validate_volumes(volumes, f"{path}.volumes"),
        *validate_containers(spec, facts, path),
        *validate_shared_resources(spec, path),
        *_validate_names(spec, path),
        *_validate_hostname_override(spec, path),
        *_validate_deadline(spec.get("activeDeadlineSeconds"), f"{path}.activeDeadlineSeconds"),
        *_validate_dns(spec, path),
        *_validate_host_aliases(spec.get("hostAliases") or [], f"{path}.hostAliases"),
        *_validate_gates(spec, path),
        *_validate_claims(spec.get("resourceClaims") or [], f"{path}.resourceClaims"),
        *_validate_overhead(spec.get("overhead") or {}, f"{path}.overhead"),
        *validate_pod_security_context(spec, path),
        *validate_placement(spec, path),
        *validate_portability(spec, path),
    )


def _validate_names(spec: Mapping[str, Any], path: str) -> list[FieldError]:
    found = []
    for field in SUBDOMAIN_FIELDS:
        value = spec.get(field)
        if value:
            found += invalid_each(f"{path}.{field}", value, names.validate_dns1123_subdomain(value))
    for field in LABEL_FIELDS:
        value = spec.get(field)
        if value:
            found += invalid_each(f"{path}.{field}", value, names.validate_dns1123_label(value))
    return found


def _validate_hostname_override(spec: Mapping[str, Any], path: str) -> list[FieldError]:
    name = spec.get("hostnameOverride")
    if name is None:
        return []
    place = f"{path}.hostnameOverride"
    found = invalid_each(place, name, names.validate_dns1123_subdomain(name))
    if len(name) > MAX_HOSTNAME:
        found.append(too_long(place, MAX_HOSTNAME))
    for field in ("setHostnameAsFQDN", "hostNetwork"):
        if spec.get(field):
            found.append(forbidden(place, f"may not be specified when {field} is true"))
    return found


def _validate_deadline(seconds: int | None, path: str) -> list[FieldError]:
    if seconds is None or 1 <= seconds <= MAX_SECONDS:
        return []
    return [invalid(path, seconds, f"must be between 1 and {MAX_SECONDS}, inclusive")]


def _validate_dns(spec: Mapping[str, Any], path: str) -> list[FieldError]:
    config = spec.get("dnsConfig")
    item = f"{path}.dnsConfig"
    if spec.get("dnsPolicy") == "None":
        if config is None:
            return [required(item, "must provide `dnsConfig` when `dnsPolicy` is None")]
        if not config.get("nameservers"):
            return [
                required(f"{item}.nameservers", "must provide at least one DNS nameserver when `dnsPolicy` is None")
            ]
    return [] if config is None else _validate_dns_config(config, item)


def _validate_dns_config(config: Mapping[str, Any], path: str) -> list[FieldError]:
    servers = config.get("nameservers") or []
    searches = config.get("searches") or []
    found = []
    if len(servers) > MAX_NAMESERVERS:
        found.append(invalid(f"{path}.nameservers", servers, f"must not have more than {MAX_NAMESERVERS} nameservers"))
    for index, server in enumerate(servers):
        found += validate_ip(server, f"{path}.nameservers[{index}]")
    if len(searches) > MAX_SEARCHES:
        found.append(too_many(f"{path}.searches", len(searches), MAX_SEARCHES))
    if len(" ".join(searches)) > MAX_SEARCH_CHARACTERS:
        found.append(
            invalid(
                f"{path}.searches",
                searches,
                f"must not have more than {MAX_SEARCH_CHARACTERS} characters (including spaces) in the search list",
            )
        )
    for index, search in enumerate(searches):
        if len(search.removesuffix(".")) > names.DNS1123_SUBDOMAIN_MAX or not SEARCH_DOMAIN.fullmatch(search):
            found.append(invalid(f"{path}.searches[{index}]", search, SEARCH_DOMAIN_RULE))
    return found + [
        required(f"{path}.options[{index}]", "must not be empty")
        for index, option in enumerate(config.get("options") or [])
        if not option.get("name")
    ]


def _validate_host_aliases(aliases: Sequence[Mapping[str, Any]], path: str) -> list[FieldError]:
    found = []
    for index, alias in enumerate(aliases):
        address = alias.get("ip") or ""
        found += validate_ip(address, f"{path}[{index}].ip")
        for place, name in enumerate(alias.get("hostnames") or []):
            found += invalid_each(f"{path}[{index}].hostnames[{place}]", name, names.validate_dns1123_subdomain(name))
    return found


def _validate_gates(spec: Mapping[str, Any], path: str) -> list[FieldError]:
    found = []
    for index, gate in enumerate(spec.get("readinessGates") or []):
        kind = gate.get("conditionType") or ""
        found += invalid_each(
            f"{path}.readinessGates[{index}].conditionType", kind, names.validate_qualified_name(kind)
        )
    seen = set()
    for index, gate in enumerate(spec.get("schedulingGates") or []):
        item = f"{path}.schedulingGates[{index}]"
        name = gate.get("name") or ""
        found += invalid_each(item, name, names.validate_qualified_name(name))
        if name in seen:
            found.append(duplicate(item, name))
        seen.add(name)
    return found


def _validate_claims(claims: Sequence[Mapping[str, Any]], path: str) -> list[FieldError]:
    found: list[FieldError] = []
    seen = set()
    for index, claim in enumerate(claims):
        item = f"{path}[{index}]"
        name = claim.get("name") or ""
        found += _validate_label_name(name, f"{item}.name")
        if name in seen:
            found.append(duplicate(f"{item}.name", name))
        seen.add(name)
        given = [field for field in ("resourceClaimName", "resourceClaimTemplateName") if field in claim]
        for field in given:
            found += invalid_each(f"{item}.{field}", claim[field], names.validate_dns1123_subdomain(claim[field]))
        if len(given) != 1:
            what = "at most" if given else "must specify"
            found.append(invalid(item, dict(claim), f"{what} one of `resourceClaimName`, `resourceClaimTemplateName`"))
    return found


def _validate_label_name(name: str, path: str) -> list[FieldError]:
    return invalid_each(path, name, names.validate_dns1123_label(name)) if name else [required(path)]


def _validate_overhead(overhead: Mapping[str, Any], path: str) -> list[FieldError]:
    found = []
    for name, value in overhead.items():
        found += validate_resource_name(name, f"{path}[{name}]") + validate_quantity(name, value, f"{path}[{name}]")
    return found
