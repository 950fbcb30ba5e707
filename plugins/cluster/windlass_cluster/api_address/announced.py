"""The load balancer addresses that a node announces, among them the API's shared address."""

from contextlib import suppress

from windlass.plugin.interfaces.proxy import ANNOUNCED_BY, balancer_records
from windlass_cluster.api import Api


def extend_addresses(api: Api, node: str, node_ip: str, seconds: float, namespace: str = "") -> None:
    """Keep the addresses that are assigned to a node on its link for `seconds`, while its agent cannot."""
    addresses: set[str] = set()
    for service in api.get("/api/v1/services?fieldSelector=spec.type=LoadBalancer").get("items", ()):
        if balancer_records(service).get(ANNOUNCED_BY) == node:
            for ingress in service["status"].get("loadBalancer", {}).get("ingress", ()):
                addresses.add(ingress.get("ip", ""))
    if addresses:
        from windlass_network.services.link_addresses import extend_announced  # noqa: PLC0415 - slow, and rarely needed

        with suppress(OSError):  # they expire, as they would without this
            extend_announced(node_ip, addresses, seconds, namespace)
