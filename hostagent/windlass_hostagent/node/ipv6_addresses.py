"""Publishes a node's IPv6 addresses, so that the other nodes recognize its IPv6 connections as the cluster's own.

A Node's status has one address, even in a dual-stack cluster. A second one there would also become an address of load
balancers and of pods on the host's network. Further IPv4 addresses are not published: a private one may belong to
another machine in another node's network.
"""

import asyncio
import ipaddress
import json
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any

from windlass import ApiError, NetworkDriverError, ObjView
from windlass.apimachinery.meta import annotations_of
from windlass.apis.resources import NODES
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass_hostagent.pods.context import AgentContext
from windlass_hostlib.hostnet.tools import run_tool
from windlass_hostlib.reachability.topology import internal_ips

IPV6_ADDRESSES = "windlass.dev/ipv6-addresses"
REFRESH_SECONDS = 30.0
log = get_logger(__name__)


def source_addresses(node: ObjView) -> list[str]:
    """Return the addresses from which a node connects to the others. Pure."""
    found = internal_ips(node)
    for text in annotations_of(node).get(IPV6_ADDRESSES, "").split(","):
        with suppress(ValueError):
            address = ipaddress.IPv6Address(text)
            if address.scope_id is None:
                found.append(str(address))
    return found


def addresses_beside(node_ip: str, links: Iterable[dict[str, Any]], pod_cidrs: Sequence[str]) -> list[str]:
    """Return the other IPv6 addresses of the link that has the node's address, from `ip -json address`. Pure."""
    pods = [ipaddress.ip_network(cidr) for cidr in pod_cidrs]
    found = []
    for link in links:
        # A load balancer's address is added as a deprecated one, and moves between nodes.
        entries = [entry for entry in link.get("addr_info", ()) if "local" in entry and not entry.get("deprecated")]
        addresses = {ipaddress.ip_address(entry["local"]) for entry in entries}
        if ipaddress.ip_address(node_ip) in addresses:
            found += [one for one in addresses if one.version == 6 and not any(one in network for network in pods)]
    return sorted({str(address) for address in found} - {node_ip})


async def publish_ipv6_addresses(context: AgentContext, pod_cidrs: Sequence[str]) -> None:
    """Keep the Node's annotation current until cancelled. Without an IPv6 pod range, return at once."""
    if not any(":" in cidr for cidr in pod_cidrs):
        return
    clock = housekeeping(context.clock)
    while True:
        try:
            await _publish(context, pod_cidrs)
        except (ApiError, NetworkDriverError, OSError) as error:
            log.warning("ipv6_addresses_not_published", error=str(error), retry_seconds=REFRESH_SECONDS)
        await clock.sleep(REFRESH_SECONDS)


async def _publish(context: AgentContext, pod_cidrs: Sequence[str]) -> None:
    output = await asyncio.to_thread(run_tool, "ip", "-json", "address", "show", "up", "scope", "global")
    text = ",".join(addresses_beside(context.host_ips[0], json.loads(output), pod_cidrs)) or None
    if annotations_of(context.node or {}).get(IPV6_ADDRESSES) != text:
        patch = {"metadata": {"annotations": {IPV6_ADDRESSES: text}}}
        context.note_node(await context.client.patch(NODES, context.node_name, patch))
