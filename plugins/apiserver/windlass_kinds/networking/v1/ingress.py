"""Ingresses: route external HTTP requests to Services, by host name and path."""

from datetime import datetime

from windlass.apimachinery import checks, names
from windlass.apimachinery.field_errors import invalid, invalid_each, required
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.schema import Int, ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.core.v1.references import TypedLocalObjectReference
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import INGRESSES
from windlass.errors import FieldError
from windlass_kinds.addresses import optional_ip

ABSOLUTE_TYPES = ("Exact", "Prefix")
PATH_TYPES = (*ABSOLUTE_TYPES, "ImplementationSpecific")
CLASS_ANNOTATION = "kubernetes.io/ingress.class"
NO_PATH_PARTS = ("//", "/./", "/../", "%2f", "%2F")
NO_PATH_ENDS = ("/..", "/.")


def _no_address(host: str, path: str) -> list[FieldError]:
    return [] if names.validate_ip_address(host) else [invalid(path, host, "must be a DNS name, not an IP address")]


class ServiceBackendPort(ObjectSchema):
    """A Service's port, by name or number."""

    openapi_map_type = "atomic"

    name = Str("Name of the port.")
    number = Int("Number of the port.")


class IngressServiceBackend(ObjectSchema):
    """A Service that receives traffic from an Ingress."""

    name = Str("Name of the Service, in the same namespace.", required=True)
    port = Nested("Port of the Service.", ServiceBackendPort)


class IngressBackend(ObjectSchema):
    """The destination of requests. Set either `service` or `resource`."""

    resource = Nested(
        "Another object as the backend, if the ingress controller supports its kind.", TypedLocalObjectReference
    )
    service = Nested("Service that receives the requests.", IngressServiceBackend)


class HTTPIngressPath(ObjectSchema):
    """Routes the requests that match a URL path to a backend."""

    backend = Nested("Backend that receives the matching requests.", IngressBackend, required=True)
    path = Str("URL path to match, such as `/api`.")
    path_type = Str(
        "How the path is matched: Exact, Prefix (by whole path segments) or ImplementationSpecific.",
        required=True,
        enum=PATH_TYPES,
    )


class HTTPIngressRuleValue(ObjectSchema):
    """The HTTP routes of one host."""

    paths = ListOf("URL paths and their backends.", HTTPIngressPath, required=True, list_type="atomic")


class IngressRule(ObjectSchema):
    """Routes the requests for one host name, or for all hosts."""

    host = Str("Host name to match, or a wildcard such as `*.example.com`. If unset, all hosts match.")
    http = Nested("HTTP routes for the host.", HTTPIngressRuleValue)


class IngressTLS(ObjectSchema):
    """A TLS certificate and the hosts that it serves."""

    hosts = ListOf("Host names that the certificate covers.", Str("One entry."), list_type="atomic")
    secret_name = Str("Name of the Secret that contains `tls.crt` and `tls.key`.", checks=(checks.dns_subdomain,))


class IngressSpec(ObjectSchema):
    """The routing rules and TLS settings of an Ingress."""

    default_backend = Nested("Backend for the requests that match no rule.", IngressBackend)
    ingress_class_name = Str("Name of the IngressClass whose controller handles this Ingress.")
    rules = ListOf("Routing rules by host name.", IngressRule, list_type="atomic")
    tls = ListOf("TLS certificates for the hosts.", IngressTLS, list_type="atomic")


class IngressPortStatus(ObjectSchema):
    """Status of one port of an ingress load balancer."""

    error = Str("Machine-readable error code, if the port has a problem.")
    port = Int("Number of the port.", required=True)
    protocol = Str("Transport protocol: TCP, UDP or SCTP.", required=True, allow_empty=True)


class IngressLoadBalancerIngress(ObjectSchema):
    """An address at which an Ingress is reachable."""

    hostname = Str("DNS name of the load balancer.", checks=(checks.dns_subdomain, _no_address))
    ip = Str("IP address of the load balancer.", checks=(optional_ip,))
    ports = ListOf("Status of each port.", IngressPortStatus, list_type="atomic")


class IngressLoadBalancerStatus(ObjectSchema):
    """Status of the load balancer of an Ingress."""

    ingress = ListOf("Addresses at which the Ingress accepts traffic.", IngressLoadBalancerIngress, list_type="atomic")


class IngressStatus(ObjectSchema):
    """Observed state of an Ingress."""

    load_balancer = Nested("Addresses at which the Ingress is reachable.", IngressLoadBalancerStatus)


class Ingress(ApiObject):
    """Routes external HTTP and HTTPS requests to Services by host name and path."""

    spec = Nested("Routing rules and TLS settings.", IngressSpec)
    status = Nested("Observed state of the Ingress.", IngressStatus)


def _hosts(obj: Obj, _now: datetime) -> str:
    """Show three hosts. As in Kubernetes, the number that follows includes the rules without a host."""
    rules = (obj.get("spec") or {}).get("rules") or ()
    hosts = [rule["host"] for rule in rules if rule.get("host")]
    has_more = sum(bool(rule.get("host")) for rule in rules[:-1]) >= 3
    return ",".join(hosts[:3]) + (f" + {len(rules) - 3} more..." if has_more else "") or "*"


def _address(obj: Obj, _now: datetime) -> str:
    found = ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return ",".join(sorted({entry.get("ip") or entry.get("hostname") or "" for entry in found} - {""}))


class IngressStrategy(Strategy):
    """Behaviour of Ingresses."""

    metadata_written_by_status = ALL_STATUS_METADATA
    has_generation = True
    columns = (
        Column(
            "Class",
            lambda obj, _now: (obj.get("spec") or {}).get("ingressClassName") or "<none>",
            description="Class whose controller serves it.",
        ),
        Column("Hosts", _hosts, description="The first hosts."),
        Column("Address", _address, description="Address of the load balancer."),
        Column(
            "Ports",
            lambda obj, _now: "80, 443" if (obj.get("spec") or {}).get("tls") else "80",
            description="Ports that it listens on.",
        ),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check rules, paths, backends and TLS hosts."""
        spec = obj.get("spec") or {}
        found: list[FieldError] = []
        if not spec.get("rules") and spec.get("defaultBackend") is None:
            found.append(invalid("spec", "", "either `defaultBackend` or `rules` must be specified"))
        if spec.get("defaultBackend") is not None:
            found += validate_backend(spec["defaultBackend"], "spec.defaultBackend")
        class_name = spec.get("ingressClassName")
        if class_name is not None:
            found += invalid_each("spec.ingressClassName", class_name, names.validate_dns1123_subdomain(class_name))
        for index, rule in enumerate(spec.get("rules") or ()):
            found += _validate_rule(rule, f"spec.rules[{index}]")
        for index, tls in enumerate(spec.get("tls") or ()):
            for position, host in enumerate(tls.get("hosts") or ()):
                found += _validate_host(host, f"spec.tls[{index}].hosts[{position}]")
        return found

    def validate_create(self, obj: Obj) -> list[FieldError]:
        """Check that the deprecated annotation and `ingressClassName` name the same class."""
        annotated = annotations_of(obj).get(CLASS_ANNOTATION)
        if annotated is None or (obj.get("spec") or {}).get("ingressClassName") in (None, annotated):
            return []
        path = f"metadata.annotations[{CLASS_ANNOTATION}]"
        return [invalid(path, annotated, "must match `ingressClassName` when both are specified")]


def _validate_host(host: str, path: str) -> list[FieldError]:
    if "*" in host:
        return invalid_each(path, host, names.validate_wildcard_dns1123_subdomain(host))
    return invalid_each(path, host, names.validate_dns1123_subdomain(host))


def _validate_rule(rule: ObjView, path: str) -> list[FieldError]:
    host = rule.get("host") or ""
    found = (_no_address(host, f"{path}.host") or _validate_host(host, f"{path}.host")) if host else []
    if rule.get("http") is None:
        return found
    paths = rule["http"].get("paths") or []
    if not paths:
        found.append(required(f"{path}.http.paths"))
    for index, http_path in enumerate(paths):
        found += _validate_path(http_path, f"{path}.http.paths[{index}]")
    return found


def _validate_path(route: ObjView, path: str) -> list[FieldError]:
    text = route.get("path") or ""
    kind = route.get("pathType")
    found: list[FieldError] = []
    if kind in ABSOLUTE_TYPES:
        if not text.startswith("/"):
            found.append(invalid(f"{path}.path", text, "must be an absolute path"))
        found += [invalid(f"{path}.path", text, f"must not contain '{p}'") for p in NO_PATH_PARTS if p in text]
        found += [invalid(f"{path}.path", text, f"cannot end with '{p}'") for p in NO_PATH_ENDS if text.endswith(p)]
    elif text and not text.startswith("/"):
        found.append(invalid(f"{path}.path", text, "must be an absolute path"))
    return found + validate_backend(route.get("backend") or {}, f"{path}.backend")


def validate_typed_reference(reference: ObjView, path: str) -> list[FieldError]:
    """Check a reference by API group, kind and name."""
    group = reference.get("apiGroup")
    found = [] if group is None else invalid_each(f"{path}.apiGroup", group, names.validate_dns1123_subdomain(group))
    for key in ("kind", "name"):
        value = reference.get(key)
        found += checks.path_segment(value, f"{path}.{key}") if value else [required(f"{path}.{key}")]
    return found


def validate_backend(backend: ObjView, path: str) -> list[FieldError]:
    """Check that a backend is either a Service or a resource, and its name and port."""
    service = backend.get("service")
    resource = backend.get("resource")
    if resource is not None and service is not None:
        return [invalid(path, "", "cannot set both resource and service backends")]
    if resource is not None:
        return validate_typed_reference(resource, f"{path}.resource")
    if service is None:
        return [required(path, "port name or number is required")]
    name = service.get("name") or ""
    port = service.get("port") or {}
    found = invalid_each(f"{path}.service.name", name, names.validate_dns1123_label(name)) if name else []
    if not name:
        found.append(required(f"{path}.service.name"))
    if port.get("name") and port.get("number"):
        found.append(invalid(path, "", "cannot set both port name & port number"))
    elif port.get("name"):
        found += invalid_each(f"{path}.service.port.name", port["name"], names.validate_port_name(port["name"]))
    elif port.get("number"):
        found += invalid_each(f"{path}.service.port.number", port["number"], names.validate_port_number(port["number"]))
    else:
        found.append(required(path, "port name or number is required"))
    return found


KINDS = (builtin_kind(INGRESSES, Ingress, IngressStrategy(), short_names=("ing",), subresources=("status",)),)
