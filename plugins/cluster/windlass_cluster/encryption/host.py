"""Whether this machine can encrypt, and the state of its tunnels."""

import time
from collections.abc import Iterator, Sequence

from windlass.apimachinery.types import Obj
from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError, NetworkDriverError
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_cluster.cluster import Cluster
from windlass_hostlib.encryption import Stage, Tunnel, read_tunnels, setting_of
from windlass_hostlib.hostnet.tools import find_tool, run_tool


def check_wireguard() -> None:
    """Raise ConfigError unless the kernel or `wireguard-go` can create a link."""
    try:
        if not find_tool("wireguard-go"):
            run_tool("unshare", "--net", find_tool("ip") or "ip", "link", "add", "trial", "type", "wireguard")
    except NetworkDriverError as error:
        raise ConfigError(f"the kernel has no WireGuard ({error}); {install_hint('wireguard-go')}") from error


def advice(cluster: Cluster, nodes: Sequence[Obj]) -> Iterator[str]:
    """Name a change of the encryption that was interrupted."""
    if not cluster.has_pod_network or cluster.network != "bridge":
        return
    stages = {setting_of(node).stage for node in nodes}
    if stages - {Stage.OFF, Stage.ON}:
        yield (
            "the network is not fully encrypted; on a control plane, finish with `windlass up --encrypt` or "
            "`--no-encrypt`"
        )


def tunnels_of(data_dir: DataDir, node: str) -> list[Tunnel]:
    """Return the tunnels of a node on this machine."""
    return read_tunnels(data_dir.agent(node) / "network")


def describe(node: str, tunnel: Tunnel) -> Finding:
    """Describe a tunnel, with what to open if it is down."""
    age = (
        f"last handshake {max(0, round(time.time() - tunnel.handshake))} s ago" if tunnel.handshake else "no handshake"
    )
    if tunnel.is_up:
        path = f"relayed by {tunnel.relay}" if tunnel.relay else f"direct at {tunnel.endpoint}"
        return Finding(Level.OK, "tunnel", f"{node} to {tunnel.peer}: {path}, {age}")
    ports = " or ".join(tunnel.tried)
    fix = (
        f"open UDP at {ports}"
        if ports
        else f"run `windlass status` on {tunnel.peer}, which names the port to open here"
    )
    return Finding(
        Level.WARNING, "tunnel", f"{node} to {tunnel.peer}: down, {age}", f"if {tunnel.peer} is running, {fix}"
    )
