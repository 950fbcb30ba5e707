"""Pods on the node's own network, by macvlan links.

[plugins.config.macvlan-network]
parent = "eth0"
"""

import asyncio
import ipaddress
import json
import socket
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import marshmallow

from windlass import Attachment, DriverRegistration, NetworkDriverError, NodeContext, NodeNetworkConfig, hookimpl
from windlass_hostlib.hostnet.ipam import FileIpam

HOST_LINK = "wlmacvlan0"
"""The node's own macvlan link. A macvlan's parent cannot exchange traffic with its children."""

FORWARDING = Path("/proc/sys/net/ipv4/ip_forward")
TABLE = f"ip {HOST_LINK}"
# Deleting a missing table is an error, so the table is added first.
DELETE_TABLE = (f"add table {TABLE}", f"delete table {TABLE}")


class Section(marshmallow.Schema):
    """The plugin's configuration."""

    parent = marshmallow.fields.String(load_default="")


class MacvlanDriver:
    """A `NetworkDriver`: see `windlass.plugin.interfaces.network` for each method's contract."""

    def __init__(self, context: NodeContext) -> None:
        self._parent = context.config["parent"]
        self._range = ipaddress.ip_network("0.0.0.0/32")
        self._cluster_cidrs: Sequence[str] = ()
        self._ipam: FileIpam | None = None

    async def setup(self, config: NodeNetworkConfig) -> None:
        """Create the node's macvlan link, which is the pods' gateway."""
        if not config.pod_cidrs:
            raise NetworkDriverError(f"node {config.node_name} has no podCIDR")
        self._range = ipaddress.ip_network(config.pod_cidrs[0])
        self._parent = await _choose_parent(self._parent)
        if HOST_LINK not in _links():
            await _run(
                "ip", "link", "add", "link", self._parent, "name", HOST_LINK, "type", "macvlan", "mode", "bridge"
            )
        await _run("ip", "address", "replace", f"{self._gateway}/{self._range.prefixlen}", "dev", HOST_LINK)
        await _run("ip", "link", "set", HOST_LINK, "up")
        _enable_forwarding()
        self._cluster_cidrs = [cidr for cidr in config.cluster_cidrs if ":" not in cidr]
        for pods in self._cluster_cidrs:
            await _run("ip", "route", "replace", pods, "dev", HOST_LINK)
        await _run("nft", "; ".join([*DELETE_TABLE, *map(_masquerade_commands, self._cluster_cidrs)]))
        self._ipam = FileIpam(Path(config.state_dir) / "macvlan", self._range)

    @property
    def _gateway(self) -> str:
        return str(self._range.network_address + 1)

    def node_addresses(self) -> Sequence[str]:
        """Return the addresses at which pods reach the node and its DNS server."""
        return [self._gateway]

    async def add(self, sandbox_id: str, netns_path: str) -> Attachment:
        """Create the pod's link in its namespace. Every step is idempotent, because a restarted agent retries."""
        address = self._addresses().reserve(sandbox_id)
        inside = ("nsenter", f"--net={netns_path}", "ip")
        if "eth0" not in await _run(*inside, "-o", "link"):
            where = ("name", "eth0", "netns", netns_path)
            await _run("ip", "link", "add", "link", self._parent, *where, "type", "macvlan", "mode", "bridge")
        await _run(*inside, "link", "set", "lo", "up")
        await _run(*inside, "link", "set", "eth0", "up")
        await _run(*inside, "address", "replace", f"{address}/{self._range.prefixlen}", "dev", "eth0")
        await _run(*inside, "route", "replace", "default", "via", self._gateway)
        for pods in self._cluster_cidrs:
            await _run(*inside, "route", "replace", pods, "dev", "eth0")
        return Attachment(sandbox_id, (address,))

    async def check(self, sandbox_id: str, netns_path: str) -> Attachment:
        """Check that the pod still has its address."""
        address = self._addresses().find(sandbox_id)
        shown = await _run("nsenter", f"--net={netns_path}", "ip", "-o", "address") if address else ""
        if not address or f" {address}/" not in shown:
            raise NetworkDriverError(f"sandbox {sandbox_id} is not attached")
        return Attachment(sandbox_id, (address,))

    async def delete(self, sandbox_id: str, netns_path: str) -> None:
        """Remove the link, unless it was deleted with its namespace, then release the address."""
        if _exists(netns_path):
            inside = ("nsenter", f"--net={netns_path}", "ip")
            if "eth0" in await _run(*inside, "-o", "link"):
                await _run(*inside, "link", "delete", "eth0")
        if self._ipam is not None:
            self._ipam.release(sandbox_id)

    async def gc(self, valid_sandbox_ids: Sequence[str]) -> None:
        """Release the addresses of deleted sandboxes. Their links were deleted with them."""
        self._addresses().release_all_but(valid_sandbox_ids)

    async def status(self) -> None:
        """Raise while `add` cannot work."""
        self._addresses()
        if HOST_LINK not in _links():
            raise NetworkDriverError(f"link {HOST_LINK} no longer exists")

    async def teardown(self) -> None:
        """Remove the node's link and rules. It needs no `setup`, which may have failed."""
        self._ipam = None
        await _run("nft", "; ".join(DELETE_TABLE))
        if HOST_LINK in _links():
            await _run("ip", "link", "delete", HOST_LINK)

    def _addresses(self) -> FileIpam:
        if self._ipam is None:
            raise NetworkDriverError("the node's pod network has not been set up")
        return self._ipam


def _enable_forwarding() -> None:
    """Enable forwarding, so that the node routes its pods' traffic to Services."""
    FORWARDING.write_text("1")


def _masquerade_commands(pods: str) -> str:
    """Return nft commands that masquerade Service traffic.

    Otherwise an endpoint replies directly, from the wrong address.
    """
    chain = f"{TABLE} answers"
    return (
        f"add table {TABLE}; add chain {chain} {{ type nat hook postrouting priority 90; }}; "
        f"add rule {chain} ct status dnat ip saddr {pods} ip daddr {pods} masquerade"
    )


def _exists(path: str) -> bool:
    return bool(path) and Path(path).exists()


def _links() -> set[str]:
    return {name for _, name in socket.if_nameindex()}


async def _choose_parent(named: str) -> str:
    """Return the configured link, or else that of the default route. Raises NetworkDriverError."""
    routes = json.loads(await _run("ip", "-j", "route", "show", "default"))
    parent = named or (routes[0].get("dev", "") if routes else "")
    if parent in _links():
        return parent
    raise NetworkDriverError(
        f"this host has {f'no link {named}' if named else 'no default route from which to choose the parent link'}: "
        'write the line `parent = "LINK"` below `[plugins.config.macvlan-network]` in a TOML file, and restart with '
        f"`--config FILE`; available links: {', '.join(sorted(_links() - {'lo', HOST_LINK})) or 'none'}"
    )


async def _run(*command: str) -> str:
    """Run a command and return what it printed. Raises NetworkDriverError."""
    pipe = asyncio.subprocess.PIPE
    child = await asyncio.create_subprocess_exec(*command, stdout=pipe, stderr=pipe)
    output, errors = await child.communicate()
    if child.returncode:
        raise NetworkDriverError(f"{' '.join(command)}: {errors.decode().strip()}")
    return output.decode()


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's configuration section."""
    return {"section": "macvlan-network", "schema": Section}


@hookimpl
def register_network_drivers() -> Sequence[DriverRegistration]:
    """Register the driver."""
    return [DriverRegistration("macvlan-network", MacvlanDriver, "pods on the node's own network")]
