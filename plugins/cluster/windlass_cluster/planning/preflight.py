"""Defaults and checks that `up` and `join` share. What cannot work is rejected before any process starts."""

import ipaddress
import os
import re
import socket
from pathlib import Path
from urllib.parse import urlsplit

from windlass.apimachinery.names import validate_dns1123_subdomain
from windlass.errors import ConfigError

DOCKER_SOCKET = "/var/run/docker.sock"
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
    if found := next((char for char in str(path) if char == os.pathsep or not char.isprintable()), ""):
        raise ConfigError(f"the data directory {str(path)!r} cannot have {found!r} in its path; use another --data-dir")


def choose_runtime(requested: str) -> str:
    """Resolve `auto`: Docker if its daemon responds, else the best runtime that this user may run."""
    if requested != AUTO:
        return requested
    if docker_responds():
        return "docker"
    return "process" if os.geteuid() == 0 else "hollow"


def docker_host() -> str:
    """Return the address of the Docker daemon that this shell would use."""
    return os.environ.get("DOCKER_HOST") or f"unix://{DOCKER_SOCKET}"


def docker_responds() -> bool:
    """Return whether the daemon's socket accepts a connection. A daemon at another kind of address is assumed to."""
    host = docker_host()
    if not host.startswith("unix://"):
        return True
    with socket.socket(socket.AF_UNIX) as probe:
        probe.settimeout(1)
        try:
            probe.connect(host.removeprefix("unix://"))
        except OSError:
            return False
    return True


def check_docker() -> None:
    """Raise ConfigError if the Docker daemon that a node is about to use is unreachable or on another machine."""
    host = docker_host()
    if not host.startswith("unix://") and not is_loopback(urlsplit(host).hostname or ""):
        raise ConfigError(
            f"DOCKER_HOST={host} is on another machine, and a node needs a local daemon; "
            "unset DOCKER_HOST, or use --runtime process"
        )
    if not docker_responds():
        raise ConfigError(
            f"no Docker daemon responds at {host}; start it (`systemctl start docker`), or use --runtime process"
        )


def is_loopback(host: str) -> bool:
    """Return whether a host name or address is this machine's loopback interface."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
