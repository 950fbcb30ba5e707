"""Cross-field validation of Services."""

from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.checks import dns_subdomain, port
from windlass.apimachinery.field_errors import duplicate, forbidden, invalid, invalid_each, not_supported, required
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import SOURCE_RANGES
from windlass.apis.meta.validation import validate_labels
from windlass.errors import FieldError
from windlass_kinds.addresses import optional_ip, validate_cidr, validate_ip
from windlass_kinds.core.v1.services.endpoints import validate_app_protocols
from windlass_kinds.core.v1.services.transitions import (
    NODE_PORT_TYPES,
    has_cluster_ip,
    has_health_check,
    is_balanced,
    is_external,
)

HEADLESS = "None"
TOPOLOGY_MODE = "service.kubernetes.io/topology-mode"
TOPOLOGY_HINTS = "service.kubernetes.io/topology-aware-hints"
IP_MODES = ("Proxy", "VIP")
ONLY_BALANCED = "may only be used when `type` is 'LoadBalancer'"
MAX_AFFINITY_SECONDS = 86_400

Spec = Mapping[str, Any]


def validate_service(service: Mapping[str, Any]) -> list[FieldError]:
    """Check a decoded and defaulted Service, without its status."""
    spec = service.get("spec") or {}
    annotations = annotations_of(service)
    addressed = _validate_external_name(spec) if spec.get("type") == "ExternalName" else _validate_addresses(spec)
    return [
        *addressed,
        *validate_labels(spec.get("selector") or {}, "spec.selector"),
        *_validate_ports(spec),
        *_validate_affinity(spec),
        *_validate_traffic(spec),
        *_validate_source_ranges(spec, annotations),
        *_validate_topology(annotations),
        *validate_app_protocols(spec.get("ports") or (), "spec.ports"),
        *(required(f"spec.externalIPs[{n}]") for n, address in enumerate(spec.get("externalIPs") or ()) if not address),
    ]


def validate_service_status(service: Mapping[str, Any]) -> Iterator[FieldError]:
    """Check the load balancer's addresses."""
    entries = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or []
    if entries and not is_balanced(service.get("spec") or {}):
        yield forbidden("status.loadBalancer.ingress", "may only be used when `spec.type` is 'LoadBalancer'")
    for index, entry in enumerate(entries):
        path = f"status.loadBalancer.ingress[{index}]"
        hostname = entry.get("hostname") or ""
        yield from optional_ip(entry.get("ip"), f"{path}.ip")
        yield from dns_subdomain(hostname, f"{path}.hostname")
        if not names.validate_ip_address(hostname):
            yield invalid(f"{path}.hostname", hostname, "must be a DNS name, not an IP address")
        if "ipMode" in entry and not entry.get("ip"):
            yield forbidden(f"{path}.ipMode", "may not be specified when `ip` is not set")
        elif entry.get("ipMode", "VIP") not in IP_MODES:
            yield not_supported(f"{path}.ipMode", entry["ipMode"], IP_MODES)


def validate_service_update(new: Spec, old: Spec) -> list[FieldError]:
    """Check the fields that may not change while the Service has a use for them."""
    found = [
        invalid(f"spec.{name}", new.get(name), "may not change once set")
        for name, applies in (("healthCheckNodePort", has_health_check), ("loadBalancerClass", is_balanced))
        if applies(new) and applies(old) and new.get(name) != old.get(name)
    ]
    if not (old.get("clusterIP") and has_cluster_ip(old) and has_cluster_ip(new)):
        return found
    for name in ("clusterIPs",) if old["clusterIP"] == HEADLESS else ("clusterIPs", "ipFamilies"):
        after = new.get(name) or []
        before = old.get(name) or []
        if any(value != other for value, other in zip(after, before, strict=False)):
            found.append(invalid(f"spec.{name}[0]", after, "may not change once set"))
        elif len(after) < len(before) and new.get("ipFamilyPolicy") != "SingleStack":
            found.append(invalid(f"spec.{name}", after, "set `ipFamilyPolicy` to SingleStack to release an address"))
    return found


def _validate_external_name(spec: Spec) -> list[FieldError]:
    name = (spec.get("externalName") or "").removesuffix(".")
    found = list(dns_subdomain(name, "spec.externalName")) if name else [required("spec.externalName")]
    return found + [
        forbidden(f"spec.{field}", "may not be set for ExternalName services")
        for field in ("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy")
        if spec.get(field)
    ]


def _validate_families(spec: Spec) -> Iterator[FieldError]:
    families = spec.get("ipFamilies") or []
    addresses = spec.get("clusterIPs") or []
    if "" in families:
        yield required(f"spec.ipFamilies[{families.index('')}]")
    if len(set(families)) < len(families):
        yield duplicate("spec.ipFamilies", families)
    if len(families) > 1 and spec.get("ipFamilyPolicy") == "SingleStack":
        yield invalid("spec.ipFamilyPolicy", "SingleStack", "allows only one IP family and one cluster IP")
    for index, (family, address) in enumerate(zip(families, addresses, strict=False)):
        if address != HEADLESS and (":" in address) != (family == "IPv6"):
            yield invalid(f"spec.clusterIPs[{index}]", address, f"expected an {family} value, as in `ipFamilies`")


def _validate_addresses(spec: Spec) -> list[FieldError]:
    address = spec.get("clusterIP") or ""
    addresses = spec.get("clusterIPs") or []
    headless = address == HEADLESS
    found = [] if spec.get("ports") or headless else [required("spec.ports")]
    if addresses and addresses[0] != address:
        found.append(invalid("spec.clusterIPs", addresses, "first value must match `clusterIP`"))
    if len(addresses) > 2:
        found.append(invalid("spec.clusterIPs", addresses, "may only hold up to 2 values"))
    if headless and spec.get("type") in NODE_PORT_TYPES:
        found.append(invalid("spec.clusterIPs[0]", HEADLESS, f"may not be set to 'None' for {spec['type']} services"))
    for index, cluster_ip in enumerate(addresses):
        if cluster_ip != HEADLESS:
            found += validate_ip(cluster_ip, f"spec.clusterIPs[{index}]")
        elif len(addresses) > 1:
            found.append(invalid(f"spec.clusterIPs[{index}]", cluster_ip, "'None' must be the first and only value"))
    return [*found, *_validate_families(spec)]


def _validate_ports(spec: Spec) -> list[FieldError]:
    found: list[FieldError] = []
    ports = spec.get("ports") or []
    seen_names: set[str] = set()
    seen_ports: set[tuple[int, str]] = set()
    for index, service_port in enumerate(ports):
        path = f"spec.ports[{index}]"
        name = service_port.get("name") or ""
        if name:
            found += invalid_each(f"{path}.name", name, names.validate_dns1123_label(name))
        elif len(ports) > 1:
            found.append(required(f"{path}.name"))
        if name and name in seen_names:
            found.append(duplicate(f"{path}.name", name))
        pair = (service_port.get("port", 0), service_port.get("protocol", "TCP"))
        if pair in seen_ports:
            found.append(duplicate(path, {"port": pair[0], "protocol": pair[1]}))
        seen_names.add(name)
        seen_ports.add(pair)
        found += _validate_target(service_port.get("targetPort", 1), f"{path}.targetPort")
    return found + _validate_node_ports(spec)


def _validate_target(target: int | str, path: str) -> list[FieldError]:
    if isinstance(target, str):
        return invalid_each(path, target, names.validate_port_name(target))
    return list(port(target, path))


def _validate_node_ports(spec: Spec) -> list[FieldError]:
    found: list[FieldError] = []
    seen: set[tuple[int, str]] = set()
    for index, service_port in enumerate(spec.get("ports") or []):
        path = f"spec.ports[{index}].nodePort"
        number = service_port.get("nodePort")
        if not number:
            continue
        pair = (number, service_port.get("protocol", "TCP"))
        if spec.get("type") == "ClusterIP":
            found.append(forbidden(path, f"may not be used when `type` is '{spec.get('type')}'"))
        elif pair in seen:
            found.append(duplicate(path, number))
        seen.add(pair)
    return found


def _validate_affinity(spec: Spec) -> list[FieldError]:
    if spec.get("sessionAffinity") != "ClientIP":
        return []
    config = (spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}
    seconds = config.get("timeoutSeconds", 1)
    if 0 < seconds <= MAX_AFFINITY_SECONDS:
        return []
    path = "spec.sessionAffinityConfig.clientIP.timeoutSeconds"
    return [invalid(path, seconds, f"must be greater than 0 and less than {MAX_AFFINITY_SECONDS}")]


def _validate_traffic(spec: Spec) -> list[FieldError]:
    """Reject the fields that are valid only for externally accessible Services."""
    found: list[FieldError] = []
    if spec.get("externalTrafficPolicy") and not is_external(spec):
        found.append(
            invalid(
                "spec.externalTrafficPolicy",
                spec["externalTrafficPolicy"],
                "may only be set for externally-accessible services",
            )
        )
    if spec.get("healthCheckNodePort") and not has_health_check(spec):
        detail = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'"
        found.append(invalid("spec.healthCheckNodePort", spec["healthCheckNodePort"], detail))
    if not is_balanced(spec):
        fields = ("allocateLoadBalancerNodePorts", "loadBalancerClass")
        found += [forbidden(f"spec.{name}", ONLY_BALANCED) for name in fields if spec.get(name) is not None]
    elif spec.get("loadBalancerClass") is not None:
        name = spec["loadBalancerClass"]
        found += invalid_each("spec.loadBalancerClass", name, names.validate_qualified_name(name))
    return found


def _validate_source_ranges(spec: Spec, annotations: Mapping[str, str]) -> Iterator[FieldError]:
    path = "spec.loadBalancerSourceRanges"
    ranges = spec.get("loadBalancerSourceRanges")
    if not ranges:
        if SOURCE_RANGES not in annotations:
            return
        text = annotations[SOURCE_RANGES].strip()
        path = f"metadata.annotations[{SOURCE_RANGES}]"
        ranges = text.split(",") if text else []
    if not is_balanced(spec):
        yield forbidden(path, ONLY_BALANCED)
    for index, text in enumerate(ranges):
        yield from validate_cidr(text.strip(), f"{path}[{index}]")


def _validate_topology(annotations: Mapping[str, str]) -> Iterator[FieldError]:
    mode = annotations.get(TOPOLOGY_MODE)
    if mode is not None and annotations.get(TOPOLOGY_HINTS, mode) != mode:
        yield invalid(f"metadata.annotations[{TOPOLOGY_MODE}]", mode, f"must match annotations[{TOPOLOGY_HINTS}]")
