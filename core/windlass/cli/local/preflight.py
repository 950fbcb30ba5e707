"""Defaults and checks that `up` and `join` share. What cannot work is rejected before any process starts."""

import ipaddress
import os
import re
import socket
from pathlib import Path

from windlass.apimachinery.names import validate_dns1123_subdomain
from windlass.cli.local.cluster import LOOPBACK
from windlass.errors import ConfigError

AUTO = "auto"
MAX_NODE_NAME = 52
"""The node's certificate names it as system:node:NAME, and a common name has at most 64 characters."""


def default_node_name() -> str:
    """Return the host name, shortened or with characters replaced if it is not a valid Node name."""
    name = socket.gethostname().lower().rstrip(".")
    if len(name) > MAX_NODE_NAME or validate_dns1123_subdomain(name):
        name = re.sub(r"[^a-z0-9]+", "-", name.partition(".")[0])[:MAX_NODE_NAME].strip("-")
    return name or "node"


def check_data_dir(path: Path) -> None:
    """Reject a new cluster's data directory if KUBECONFIG or a systemd unit could not name it."""
    found = next((char for char in str(path) if char == os.pathsep or not char.isprintable()), "")
    if found:
        raise ConfigError(f"the data directory {str(path)!r} cannot have {found!r} in its path; use another --data-dir")


def is_local_address(address: str) -> bool:
    """Return whether a server on this machine can listen on the address."""
    family = socket.AF_INET6 if ipaddress.ip_address(address).version == 6 else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.bind((address, 0))
    except OSError:
        return False
    return True


def is_port_free(address: str, port: int) -> bool:
    """Return whether a TCP server could listen on the address and port now."""
    try:
        socket.create_server((address, port), family=socket.AF_INET6 if ":" in address else socket.AF_INET).close()
    except OSError:
        return False
    return True


def check_node_ip(address: str) -> None:
    """Raise ConfigError unless the value of --node-ip is an address of this machine."""
    parsed = ipaddress.ip_address(address)
    if address != LOOPBACK and (parsed.is_unspecified or not is_local_address(address)):
        raise ConfigError(
            f"--node-ip {address} is not an address of this machine; "
            "give one that `ip address` shows, or `--node-ip auto`"
        )
