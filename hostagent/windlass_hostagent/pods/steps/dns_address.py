"""Step: serve the cluster DNS on a loopback address of a pod.

This is for programs that are configured with Docker's 127.0.0.11.

The rules are in the pod's network namespace, so they outlive the agent and end with the sandbox. Safe to repeat.
"""

import asyncio
from collections.abc import Sequence
from ipaddress import IPv4Address

from windlass import NetworkDriverError, Obj
from windlass.apimachinery.meta import annotations_of
from windlass_hostagent.pods.context import AgentContext
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.hostnet.tools import run_tool

DNS_ADDRESS = "windlass.dev/dns-address"
RULES = """
table ip windlass-dns
delete table ip windlass-dns
table ip windlass-dns {{
    chain output {{
        type nat hook output priority -100
        ip daddr {address} meta l4proto {{ tcp, udp }} th dport 53 dnat to {server}
    }}
}}
"""


async def add_dns_address(context: AgentContext, pod: Obj, netns_path: str, ips: Sequence[str]) -> None:
    """Add the address in a pod's annotation. A failure is only an Event, since most programs read resolv.conf."""
    text = annotations_of(pod).get(DNS_ADDRESS)
    server, own = (next((ip for ip in found if "." in ip), "") for found in (context.options.dns.addresses, ips))
    if not (text and server and own):
        return
    try:
        await asyncio.to_thread(redirect_dns, netns_path, IPv4Address(text), server, own)
    except (ValueError, OSError, NetworkDriverError) as error:
        context.event(pod, "Warning", "DNSConfigForming", f"DNS is not served on {text}: {error}")


def redirect_dns(netns_path: str, address: IPv4Address, server: str, own: str) -> None:
    """Lead the queries for an address to a server. Blocks. Raises ValueError, OSError and NetworkDriverError."""
    if not address.is_loopback:
        raise ValueError(f"{DNS_ADDRESS} must be a loopback address")
    with entered(netns_path):
        run_tool("nft", "-f", "-", stdin=RULES.format(address=address, server=server))
        # A loopback source would need route_localnet, which opens the pod's loopback ports to its neighbours.
        run_tool("ip", "route", "replace", "local", str(address), "dev", "lo", "src", own, "table", "local")
