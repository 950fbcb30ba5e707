"""Services."""

from collections.abc import Iterator
from datetime import datetime

from windlass.apimachinery import names
from windlass.apimachinery.checks import port
from windlass.apimachinery.meta import spec_of
from windlass.apimachinery.schema import Bool, Int, IntOrString, ListOf, MapOf, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, Condition
from windlass.apis.resources import SERVICES
from windlass.errors import FieldError
from windlass_kinds.addresses import address_warnings, optional_ip
from windlass_kinds.core.v1.services.endpoints import endpoint_ip
from windlass_kinds.core.v1.services.transitions import (
    drop_unused,
    has_cluster_ip,
    is_balanced,
    is_external,
    keep_allocated,
)
from windlass_kinds.core.v1.services.validation import (
    validate_service,
    validate_service_status,
    validate_service_update,
)

NONE = "<none>"
PROTOCOLS = ("TCP", "UDP", "SCTP")
TYPES = ("ClusterIP", "NodePort", "LoadBalancer", "ExternalName")


class ServicePort(ObjectSchema):
    """A port that a Service exposes."""

    app_protocol = Str("Application protocol of the port, such as `http`. It is a hint for proxies.")
    name = Str("Name of the port. Required if there is more than one port.")
    node_port = Int(
        "Port on every node that forwards to this port, for types NodePort and LoadBalancer. Allocated if unset.",
        minimum=0,
        maximum=65535,
    )
    port = Int("Port on which clients reach the Service.", required=True, checks=(port,))
    protocol = Str("Transport protocol: TCP, UDP or SCTP.", default="TCP", enum=PROTOCOLS)
    target_port = IntOrString("Number or name of the pod port that receives the traffic. Defaults to `port`.")


class ClientIPConfig(ObjectSchema):
    """Settings for session affinity by client IP address."""

    timeout_seconds = Int("Seconds of inactivity after which a client's affinity expires.")


class SessionAffinityConfig(ObjectSchema):
    """Settings for session affinity."""

    client_ip = Nested("Settings for `sessionAffinity: ClientIP`.", ClientIPConfig, data_key="clientIP")


class ServiceSpec(ObjectSchema):
    """Desired state of a Service."""

    allocate_load_balancer_node_ports = Bool("Whether node ports are allocated for a Service of type LoadBalancer.")
    cluster_ip = Str(
        "Virtual IP address of the Service, allocated if unset. `None` creates a headless Service.",
        data_key="clusterIP",
    )
    cluster_ips = ListOf(
        "Virtual IP addresses of the Service, one for each IP family. The first equals `clusterIP`.",
        Str("One entry."),
        data_key="clusterIPs",
    )
    external_ips = ListOf(
        "Additional IP addresses on which nodes accept traffic for the Service. You must route them to the nodes.",
        Str("One entry.", checks=(optional_ip, endpoint_ip)),
        data_key="externalIPs",
    )
    external_name = Str("DNS name that cluster DNS returns as a CNAME, for type ExternalName.")
    external_traffic_policy = Str(
        "Routing of external traffic. Cluster uses all endpoints. "
        "Local uses the node's own and preserves the client's IP.",
        enum=("Cluster", "Local"),
    )
    health_check_node_port = Int(
        "Node port that reports whether a node has local endpoints, for load balancers with the Local traffic policy."
    )
    internal_traffic_policy = Str(
        "Routing of traffic from inside the cluster. Cluster uses all endpoints. "
        "Local uses only those on the same node.",
        enum=("Cluster", "Local"),
    )
    ip_families = ListOf(
        "IP families of the Service (IPv4, IPv6). The first is the primary one.",
        Str("IPv4 or IPv6.", enum=("IPv4", "IPv6")),
    )
    ip_family_policy = Str(
        "Number of IP families to use: SingleStack, PreferDualStack or RequireDualStack.",
        enum=("SingleStack", "PreferDualStack", "RequireDualStack"),
    )
    load_balancer_class = Str("Load balancer implementation that handles the Service. If unset, the default one does.")
    load_balancer_ip = Str("IP address to request from the load balancer.", data_key="loadBalancerIP")
    load_balancer_source_ranges = ListOf(
        "CIDR ranges of the clients that can connect through the load balancer.", Str("One CIDR.")
    )
    ports = ListOf(
        "Ports that the Service exposes.",
        ServicePort,
        patch_strategy="merge",
        patch_merge_key="port",
        list_type="map",
        list_map_keys=("port", "protocol"),
    )
    publish_not_ready_addresses = Bool("Whether pods receive traffic and DNS records even when they are not ready.")
    selector = MapOf(
        "Labels of the pods that receive the traffic. Without a selector, you manage the endpoints yourself.",
        Str("One value."),
        map_type="atomic",
    )
    session_affinity = Str(
        "ClientIP sends a client's connections to the same endpoint. None distributes them.",
        default="None",
        enum=("ClientIP", "None"),
    )
    session_affinity_config = Nested("Settings for session affinity.", SessionAffinityConfig)
    traffic_distribution = Str(
        "Which endpoints to prefer: PreferSameNode, or PreferSameZone (also called PreferClose).",
        enum=("PreferClose", "PreferSameNode", "PreferSameZone"),
    )
    type = Str(
        "How the Service is exposed: ClusterIP, NodePort, LoadBalancer or ExternalName.",
        default="ClusterIP",
        enum=TYPES,
    )


class PortStatus(ObjectSchema):
    """Status of one port of a load balancer."""

    error = Str("Machine-readable error code, if the port has a problem.")
    port = Int("Number of the port.", required=True)
    protocol = Str("Transport protocol: TCP, UDP or SCTP.", required=True)


class LoadBalancerIngress(ObjectSchema):
    """An address of a load balancer."""

    hostname = Str("Host name of the load balancer.")
    ip = Str("IP address of the load balancer.")
    ip_mode = Str(
        "VIP if packets reach nodes with this address as their destination, or Proxy if the load balancer rewrites it."
    )
    ports = ListOf("Status of each port.", PortStatus)


class LoadBalancerStatus(ObjectSchema):
    """Status of a load balancer."""

    ingress = ListOf("Addresses at which the load balancer accepts traffic.", LoadBalancerIngress)


class ServiceStatus(ObjectSchema):
    """Observed state of a Service."""

    conditions = MergedList("Status conditions.", Condition, "type")
    load_balancer = Nested("Addresses of the load balancer, for type LoadBalancer.", LoadBalancerStatus)


class Service(ApiObject):
    """A stable DNS name and virtual IP address that distributes traffic to a set of pods."""

    spec = Nested("Desired state of the Service.", ServiceSpec)
    status = Nested("Observed state of the Service.", ServiceStatus)


def _external(obj: Obj, _now: datetime) -> str:
    spec = spec_of(obj)
    if spec.get("type") == "ExternalName":
        return str(spec.get("externalName", ""))
    ingress = ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    balanced = spec.get("type") == "LoadBalancer"
    addresses = [entry.get("ip") or entry.get("hostname") or "" for entry in ingress] if balanced else []
    return ",".join([*addresses, *(spec.get("externalIPs") or ())]) or ("<pending>" if balanced else NONE)


def _ports(obj: Obj, _now: datetime) -> str:
    listed = [
        f"{port['port']}{':' + str(port['nodePort']) if port.get('nodePort') else ''}/{port.get('protocol', 'TCP')}"
        for port in spec_of(obj).get("ports") or ()
    ]
    return ",".join(listed) or NONE


def _selector(obj: Obj, _now: datetime) -> str:
    return ",".join(f"{key}={value}" for key, value in sorted((spec_of(obj).get("selector") or {}).items())) or NONE


class ServiceStrategy(Strategy):
    """Behaviour of Services."""

    metadata_written_by_status = ALL_STATUS_METADATA
    delete_returns_object = True
    allow_create_on_update = True
    columns = (
        Column("Type", lambda obj, _now: spec_of(obj).get("type", ""), description="Type of the Service."),
        Column("Cluster-IP", lambda obj, _now: spec_of(obj).get("clusterIP") or NONE, description="Address inside."),
        Column("External-IP", _external, description="Addresses outside."),
        Column("Port(s)", _ports, description="The ports."),
        AGE,
        Column("Selector", _selector, priority=1, description="Label selector of the pods."),
    )

    unchecked_paths = ("status.conditions", "status.loadBalancer.ingress.ports")

    def check_name(self, name: str) -> list[str]:
        """Require a DNS label."""
        return names.validate_dns1123_label(name)

    def default(self, obj: Obj) -> None:
        """Default the target ports and the fields that depend on the type."""
        spec = obj.setdefault("spec", {})
        for name, value in (("type", "ClusterIP"), ("sessionAffinity", "None")):
            spec.setdefault(name, value)
        for service_port in spec.get("ports") or ():
            service_port["targetPort"] = service_port.get("targetPort") or service_port["port"]
        _default_affinity(spec)
        _default_traffic_fields(spec)
        for ingress in ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ():
            if ingress.get("ip") and is_balanced(spec):
                ingress.setdefault("ipMode", "VIP")

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the load balancer status."""
        obj["status"] = {"loadBalancer": {}}

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep the status and the allocated values. Drop the fields of the former type or policy."""
        super().prepare_for_update(new, old)
        before = spec_of(old)
        after = new.setdefault("spec", {})
        keep_allocated(after, before)
        drop_unused(after, before)
        if not is_balanced(after):
            new["status"] = {**(new.get("status") or {}), "loadBalancer": {}}

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the ports, the addresses and what the type allows."""
        return validate_service(obj)

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the addresses of the load balancer."""
        return list(validate_service_status(obj))

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the cluster IPs, the health check port and the load balancer class.

        This applies while the Service's type has them.
        """
        return validate_service_update(spec_of(new), spec_of(old))

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about ambiguous addresses, and about fields that this type of Service ignores."""
        spec = spec_of(obj)
        found = [*_ignored_fields(spec)]
        found += address_warnings(obj, "spec.externalIPs", "spec.loadBalancerSourceRanges", "spec.loadBalancerIP")
        if spec.get("trafficDistribution") == "PreferClose":
            found.append('spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"')
        return found

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by address and type."""
        return {"spec.clusterIP": spec_of(obj).get("clusterIP", ""), "spec.type": spec_of(obj).get("type", "")}


def _ignored_fields(spec: Obj) -> Iterator[str]:
    if spec.get("clusterIP") == "None":
        for field in ("loadBalancerIP", "externalIPs", "sessionAffinity"):
            if spec.get(field, "None") != "None":
                yield f"spec.{field} is ignored for headless services"
    if spec.get("type") == "ExternalName" and spec.get("externalIPs"):
        yield 'spec.externalIPs is ignored when spec.type is "ExternalName"'
    if spec.get("type") != "ExternalName" and spec.get("externalName"):
        yield 'spec.externalName is ignored when spec.type is not "ExternalName"'


def _default_affinity(spec: Obj) -> None:
    if spec.get("sessionAffinity") != "ClientIP":
        spec.pop("sessionAffinityConfig", None)
        return
    config = spec.setdefault("sessionAffinityConfig", {}).setdefault("clientIP", {})
    config.setdefault("timeoutSeconds", 10_800)


def _default_traffic_fields(spec: Obj) -> None:
    if not has_cluster_ip(spec):
        spec.pop("internalTrafficPolicy", None)
        return
    if is_external(spec):
        spec.setdefault("externalTrafficPolicy", "Cluster")
    if is_balanced(spec):
        spec.setdefault("allocateLoadBalancerNodePorts", True)
    spec.setdefault("internalTrafficPolicy", "Cluster")
    if spec.get("clusterIP"):
        spec["clusterIPs"] = spec.get("clusterIPs") or [spec["clusterIP"]]
    is_manual = spec.get("clusterIP") == "None" and not spec.get("selector")
    spec.setdefault("ipFamilyPolicy", "RequireDualStack" if is_manual else "SingleStack")
    addresses = [address for address in spec.get("clusterIPs") or () if address != "None"]
    families = spec.get("ipFamilies") or []
    families = [*families, *("IPv6" if ":" in address else "IPv4" for address in addresses[len(families) :])] or [
        "IPv4"
    ]
    if is_manual and spec["ipFamilyPolicy"] != "SingleStack" and len(families) == 1:
        families.append("IPv6" if families == ["IPv4"] else "IPv4")
    spec["ipFamilies"] = families


KINDS = (
    builtin_kind(
        SERVICES,
        Service,
        ServiceStrategy(),
        short_names=("svc",),
        categories=("all",),
        subresources=("status", "proxy"),
    ),
)
