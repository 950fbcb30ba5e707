"""Moves a Node to a new address, as after a new DHCP lease.

The only proof that a machine has an address is that its request comes from there. Even then, an address that another
Node lists stays that Node's until it is lost: a running node forwards Service traffic under its own address.
"""

from collections.abc import Collection, Mapping
from typing import Any

from windlass.apimachinery.names import API_SERVER_USER
from windlass.plugin.interfaces.authn import ADMIN_GROUP, UserInfo
from windlass.registry.options import Body, Patch, RequestContext, Target
from windlass.registry.registry import Registry
from windlass_api.certificates.api_hosts import is_control_plane

MERGE_PATCH = "application/merge-patch+json"
Node = Mapping[str, Any]


def readiness(node: Node) -> str:
    """Return the status of a Node's condition Ready, or '' if its agent has never reported."""
    conditions = (node.get("status") or {}).get("conditions") or ()
    return next((condition["status"] for condition in conditions if condition["type"] == "Ready"), "")


def may_lose_address(node: Node) -> bool:
    """Return whether a Node is a worker whose heartbeats have stopped."""
    return readiness(node) == "Unknown" and not is_control_plane(node)


async def set_addresses(nodes: Registry, node: Node, addresses: Collection[str]) -> None:
    """Replace a Node's IP addresses. Raises 404, or 409 if the Node has changed since it was read."""
    entries = (node.get("status") or {}).get("addresses") or ()
    names = [entry for entry in entries if entry["type"] not in ("InternalIP", "ExternalIP")]
    numeric = [{"type": "InternalIP", "address": address} for address in addresses]
    patch = {
        "metadata": {"resourceVersion": node["metadata"]["resourceVersion"]},
        "status": {"addresses": [*numeric, *names]},
    }
    context = RequestContext(UserInfo(API_SERVER_USER, (ADMIN_GROUP,)), manager="windlass")
    target = Target(nodes.kind, "", node["metadata"]["name"], "status")
    await nodes.patch(context, target, Patch(MERGE_PATCH, Body(patch)))
