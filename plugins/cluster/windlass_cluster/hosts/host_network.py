"""The networks that this machine already uses, and the link that holds the default Node address.

The default Node address is a /32 on a bridge without ports. It belongs to no physical network, so it stays valid when
the machine is offline or changes networks. Clusters in one network namespace share the link, with one address each.
"""

import ipaddress
import json
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from windlass.cli.local.processes.records import search_path
from windlass.errors import ConfigError
from windlass.plugin.hostfs.packages import install_hint
from windlass_cluster.hosts.addresses import UsedNetwork

NODE_LINK = "windlass-node"
RESOLVER_FILES = (Path("/etc/resolv.conf"), Path("/run/systemd/resolve/resolv.conf"))
"""With systemd-resolved, the first names only the local stub, and the second the real servers."""
COMMAND_SECONDS = 30


def find_program(name: str) -> str | None:
    """Return the path of a program, or None if it is not installed."""
    return shutil.which(name, path=search_path())


def used_networks() -> list[UsedNetwork]:
    """Return every address, route, gateway and name server of this machine. Raises ConfigError."""
    return [*_addresses(), *_routes(), *name_servers(), *_ssh_client()]


def _addresses() -> Iterator[UsedNetwork]:
    for link in query("address", "show"):
        for entry in link.get("addr_info", ()):
            if "local" in entry:
                address = f"{entry['local']}/{entry['prefixlen']}"
                for text in (address, entry["local"]):
                    yield UsedNetwork.of(text, f"address {address} of {link['ifname']}", link["ifname"])


def _routes() -> Iterator[UsedNetwork]:
    for route in query("route", "show", "table", "all"):
        link = route.get("dev", "")
        # A route to loopback reaches no other machine; the Service proxy has one for its range.
        if route.get("type", "unicast") == "unicast" and route["dst"] != "default" and link != "lo":
            yield UsedNetwork.of(route["dst"], f"route to {route['dst']}" + (f" via {link}" if link else ""), link)
        if "gateway" in route:
            yield UsedNetwork.of(route["gateway"], f"gateway {route['gateway']}", link)


def name_servers() -> Iterator[UsedNetwork]:
    """Yield the name servers that the machine is configured with."""
    for path in RESOLVER_FILES:
        lines: list[str] = []
        with suppress(OSError):
            lines = path.read_text(errors="replace").splitlines()
        for words in map(str.split, lines):
            if len(words) > 1 and words[0] == "nameserver":
                with suppress(ValueError):
                    yield UsedNetwork.of(words[1].partition("%")[0], f"name server {words[1]}")


def _ssh_client() -> Iterator[UsedNetwork]:
    """Yield the administrator's own address: it is often behind the default route, where no other entry covers it."""
    client = os.environ.get("SSH_CONNECTION", "").partition(" ")[0]
    with suppress(ValueError):
        yield UsedNetwork.of(client, f"SSH client {client}")


def link_with(address: str) -> tuple[dict[str, Any], ipaddress.IPv4Network]:
    """Return the link that has an IPv4 address, as `ip` describes it, and the address's network. Raises ConfigError."""
    for link, entry in _entries(address):
        return link, ipaddress.IPv4Network(f"{address}/{entry['prefixlen']}", strict=False)
    raise ConfigError(f"no link of this machine has the address {address}")


def hardware_address(address: str) -> str:
    """Return the MAC address of the link that has an IP address, or '' if there is none. Raises ConfigError."""
    return next((link.get("address", "") for link, _ in _entries(address)), "")


def is_in_network_of(other: str, address: str) -> bool:
    """Return whether `other` is in the network of one of this machine's addresses. Raises ConfigError."""
    networks = (ipaddress.ip_network(f"{address}/{entry['prefixlen']}", strict=False) for _, entry in _entries(address))
    return any(ipaddress.ip_address(other) in network for network in networks)


def has_lasting_address(address: str) -> bool:
    """Return whether this machine has an address, and not only as a load balancer's. Raises ConfigError."""
    return any(not _is_announced(entry) for _, entry in _entries(address))


def release_announced(address: str) -> None:
    """Remove an IPv4 address if the host agent has announced it, instead of letting it expire. Raises ConfigError."""
    for link, entry in _entries(address):
        if _is_announced(entry):
            _ip("address", "delete", f"{address}/32", "dev", link["ifname"])


def _is_announced(entry: dict[str, Any]) -> bool:
    """Return whether an address has the form in which the host agent announces it: a deprecated /32 that expires."""
    return bool(entry.get("deprecated") and entry.get("dynamic") and entry["prefixlen"] == 32)


def _entries(address: str) -> Iterator[tuple[dict[str, Any], dict[str, Any]]]:
    """Yield each link that has an address, with the address's entry."""
    for link in query("address", "show"):
        yield from ((link, entry) for entry in link.get("addr_info", ()) if entry.get("local") == address)


def add_node_address(address: str) -> None:
    """Create the link if necessary and add the address. Safe to repeat. Raises ConfigError."""
    if not link_exists(NODE_LINK):
        _ip("link", "add", NODE_LINK, "type", "bridge")
    _ip("address", "replace", f"{address}/32", "dev", NODE_LINK)
    _ip("link", "set", NODE_LINK, "up")


def remove_node_address(address: str) -> None:
    """Remove the address, and the link with its last address. Safe to repeat. Raises ConfigError."""
    if not link_exists(NODE_LINK):
        return
    links = query("-4", "address", "show", "dev", NODE_LINK)
    present = {entry["local"] for link in links for entry in link.get("addr_info", ())}
    if not present - {address}:
        _ip("link", "delete", NODE_LINK)
    elif address in present:
        _ip("address", "delete", f"{address}/32", "dev", NODE_LINK)


def link_exists(name: str) -> bool:
    """Query the kernel, because /sys shows the links of the namespace in which it was mounted."""
    return name in {link for _, link in socket.if_nameindex()}


def query(*arguments: str) -> list[dict[str, Any]]:
    """Return the result of `ip -json`. Raises ConfigError."""
    return list(json.loads(_ip("-json", *arguments) or "[]"))


def _ip(*arguments: str) -> str:
    program = find_program("ip")
    if program is None:
        raise ConfigError(f"the command `ip` is not installed; {install_hint('iproute2')}")
    done = subprocess.run(  # noqa: S603 - no shell, and the arguments are ours
        [program, *arguments], capture_output=True, text=True, errors="replace", check=False, timeout=COMMAND_SECONDS
    )
    if done.returncode != 0:
        raise ConfigError(
            f"`ip {' '.join(arguments)}` failed: {done.stderr.strip()}; "
            "a node needs root with CAP_NET_ADMIN, and --runtime hollow needs neither"
        )
    return done.stdout
