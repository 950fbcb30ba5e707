"""Builders for a node with a firewall, and for what publishes a port on it."""

from windlass_hostagent.services.closed_ranges import summarize
from windlass_hostlib.hostnet.inbound.iptables_rules import read_iptables
from windlass_hostlib.hostnet.inbound.outside import Outside
from windlass_kinds.rules.firewalls import CLOSED_PORTS

ADDRESS = "198.51.100.10"
OUTSIDE = Outside(["eth0"], [ADDRESS, "2001:db8::10"])
OPEN_8080 = "iptables -I INPUT -p tcp --dport 8080 -j ACCEPT"


def input_filter(*rules, policy="DROP", version=4):
    """Return the filter of an INPUT chain whose rules are given without `-A INPUT`."""
    listing = "\n".join([f"-P INPUT {policy}", *(f"-A INPUT {rule}" for rule in rules)])
    return read_iptables(listing, "iptables-nft" if version == 4 else "ip6tables-nft", "filter", version)


def record_of(*filters, cluster=()):
    """Return the annotations that an agent writes for these filters."""
    return {CLOSED_PORTS: summarize(filters, OUTSIDE, cluster).to_text()}


def node_with(annotations, name="a", address=ADDRESS, pod_ranges=("10.244.0.0/24",)):
    return {
        "metadata": {"name": name, "labels": {"name": name}, "annotations": annotations},
        "spec": {"podCIDRs": pod_ranges},
        "status": {"addresses": [{"type": "InternalIP", "address": address}]},
    }


def published_service(kind="LoadBalancer", *, annotations=None, status=None, **spec):
    """Return a Service with the port 8080, whose node port is 30080."""
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"namespace": "shop", "name": "web", "annotations": annotations or {}},
        "spec": {"type": kind, "ports": [{"port": 8080, "nodePort": 30080}], **spec},
        "status": status or {},
    }


def published_pod(port=None, phase="Running", **spec):
    """Return a pod with the host port 8080."""
    container = {"ports": [{"containerPort": 80, "hostPort": 8080, **(port or {})}]}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"namespace": "shop", "name": "web"},
        "spec": {"containers": [container], **spec},
        "status": {"phase": phase},
    }
