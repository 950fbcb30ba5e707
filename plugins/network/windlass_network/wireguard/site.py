"""What the bridge driver tells the encryption about its node."""

import hashlib
from dataclasses import dataclass
from pathlib import Path

from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass_hostlib.encryption import DIRECTORY

OVERHEAD = 80
"""WireGuard's headers over IPv6. A peer's endpoint may change its family at any time."""


def link_name(config: NodeNetworkConfig) -> str:
    """Return the name of a node's WireGuard link. All network namespaces share the sockets of `wireguard-go`."""
    return "wlw" + hashlib.sha256(f"{config.node_name} {config.state_dir}".encode()).hexdigest()[:8]


@dataclass(frozen=True, slots=True)
class Site:
    """`is_private` is whether only tunnels lead to the Node address.

    `plain_link` is the VXLAN link, which may be missing.
    """

    config: NodeNetworkConfig
    bridge: str
    plain_link: str
    port: int
    path_mtu: int = 1500
    is_private: bool = False

    @property
    def link(self) -> str:
        """The name of the WireGuard link."""
        return link_name(self.config)

    @property
    def mtu(self) -> int:
        """The MTU of that link."""
        return self.path_mtu - OVERHEAD

    @property
    def directory(self) -> Path:
        """The directory of the key. It exists while the host may have anything to undo."""
        return Path(self.config.state_dir, DIRECTORY)
