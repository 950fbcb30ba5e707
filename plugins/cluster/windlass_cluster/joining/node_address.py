"""Chooses a joining machine's Node address.

Behind a NAT, the machine's own address means nothing to the others, may change, and may be that of a node in another
LAN. In an encrypted cluster such a machine gets a private address instead, to which only the tunnels lead.
"""

from contextlib import suppress
from dataclasses import replace

from windlass.cli.local.output import warn
from windlass_cluster.cluster import Cluster
from windlass_cluster.encryption.host import check_wireguard
from windlass_cluster.hosts import addresses, host_network
from windlass_cluster.joining.bootstrap import JoinError, Joining
from windlass_hostlib.encryption import Setting, Stage

ATTEMPTS = 3
"""Another node may have the address that was drawn."""


def with_node_address(cluster: Cluster, known: Cluster | None, joining: Joining, *, may_hide: bool) -> Cluster:
    """Return the cluster with a private Node address if it needs one and `may_hide`. Raises ConfigError."""
    if not cluster.has_pod_network:
        return cluster
    if known is not None and known.joined and known.has_private_address and may_hide:
        return replace(cluster, node_ip=known.node_ip, auto_node_ip=True)
    used = [*host_network.used_networks(), *addresses.reserved((*cluster.pod_ranges, *cluster.service_cidrs))]
    for _ in range(ATTEMPTS):
        with suppress(JoinError):  # the join itself reports what is wrong
            address = addresses.draw_node_address(used)
            view = joining.preview(address)
            break
    else:
        return cluster
    is_encrypted = Setting.parse(view.get("encryption", "")).stage is not Stage.OFF
    is_behind_nat = may_hide and view.get("source", cluster.node_ip) != cluster.node_ip
    if is_encrypted:
        check_wireguard()
    elif is_behind_nat:
        warn(
            f"the cluster sees this machine as {view['source']}, not as {cluster.node_ip}. "
            "If it is behind a NAT, its pods and logs cannot be reached: run `windlass up --encrypt` on the control "
            "plane, remove this node, and join again"
        )
    return replace(cluster, node_ip=address, auto_node_ip=True) if is_encrypted and is_behind_nat else cluster
