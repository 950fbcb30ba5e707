"""Updates of Services: keep the allocated values, and drop the fields that the new type or policy does not use."""

from windlass.apimachinery.types import Obj, ObjView

Spec = ObjView
NODE_PORT_TYPES = ("NodePort", "LoadBalancer")


def is_balanced(spec: Spec) -> bool:
    """Return whether the Service has a load balancer."""
    return spec.get("type") == "LoadBalancer"


def has_cluster_ip(spec: Spec) -> bool:
    """Return whether the Service has a cluster IP or is headless."""
    return spec.get("type") != "ExternalName"


def has_node_ports(spec: Spec) -> bool:
    """Return whether the Service can have node ports."""
    return spec.get("type") in NODE_PORT_TYPES


def has_health_check(spec: Spec) -> bool:
    """Return whether the Service has a health check node port."""
    return is_balanced(spec) and spec.get("externalTrafficPolicy") == "Local"


def is_external(spec: Spec) -> bool:
    """Return whether the Service can be reached from outside the cluster."""
    return has_node_ports(spec) or (has_cluster_ip(spec) and bool(spec.get("externalIPs")))


DEPENDENT_FIELDS = (
    (has_cluster_ip, ("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy")),
    (has_health_check, ("healthCheckNodePort",)),
    (is_balanced, ("allocateLoadBalancerNodePorts", "loadBalancerClass")),
    (is_external, ("externalTrafficPolicy",)),
)


def keep_allocated(after: Obj, before: Spec) -> None:
    """Carry over the addresses and node ports that an update leaves out."""
    if has_cluster_ip(before) and has_cluster_ip(after):
        _keep_addresses(after, before)
    if has_health_check(before) and has_health_check(after) and before.get("healthCheckNodePort"):
        after["healthCheckNodePort"] = after.get("healthCheckNodePort") or before["healthCheckNodePort"]
    if all(has_node_ports(spec) and _allocates_node_ports(spec) for spec in (after, before)):
        known = {port.get("name") or "": port.get("nodePort") for port in before.get("ports") or ()}
        used = {port.get("nodePort") for port in after.get("ports") or ()}
        for port in after.get("ports") or ():
            if not port.get("nodePort"):
                number = known.get(port.get("name") or "")
                if number and number not in used:
                    port["nodePort"] = number


def _allocates_node_ports(spec: Spec) -> bool:
    return not is_balanced(spec) or spec.get("allocateLoadBalancerNodePorts") is not False


def _keep_addresses(after: Obj, before: Spec) -> None:
    for name in ("clusterIP", "clusterIPs", "ipFamilyPolicy"):
        if not after.get(name) and before.get(name):
            after[name] = before[name]
    if not after.get("ipFamilies") and before.get("ipFamilies"):  # a second one follows from the policy
        after["ipFamilies"] = before["ipFamilies"][: max(1, len(before.get("clusterIPs") or ()))]
    if after.get("clusterIP") != before.get("clusterIP") and after.get("clusterIPs") == before.get("clusterIPs"):
        after["clusterIPs"] = [after["clusterIP"]]
    if after.get("ipFamilyPolicy") == "SingleStack" != before.get("ipFamilyPolicy"):  # back from dual-stack
        for name in ("clusterIPs", "ipFamilies"):
            if after.get(name) and after[name] == before.get(name):
                after[name] = after[name][:1]


def drop_unused(after: Obj, before: Spec) -> None:
    """Remove unchanged fields that only the former type or policy had. Validation rejects changed ones."""
    for applies, names in DEPENDENT_FIELDS:
        for name in names if applies(before) and not applies(after) else ():
            if name in after and after[name] == before.get(name):
                del after[name]
    if before.get("clusterIP") and not after.get("clusterIP") and after.get("clusterIPs") == before.get("clusterIPs"):
        after.pop("clusterIPs", None)
    numbers = {None, 0, *(port.get("nodePort") for port in before.get("ports") or ())}
    ports = after.get("ports") or ()
    if has_node_ports(before) and not has_node_ports(after) and all(port.get("nodePort") in numbers for port in ports):
        for port in ports:
            port.pop("nodePort", None)
