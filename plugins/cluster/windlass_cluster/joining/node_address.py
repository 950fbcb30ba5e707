"""Chooses a joining machine's Node address, and rejects one from which pods' traffic would be exposed.

Behind a NAT, the machine's own address means nothing to the others, may change, and may be that of a node in another
LAN. In an encrypted cluster such a machine gets a private address instead, to which only the tunnels lead.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace

from windlass.cli.local.output import warn
from windlass_cluster.cluster import Cluster
from windlass_cluster.encryption.choice import describe_choices, encrypts, exposure_to_servers
from windlass_cluster.encryption.host import check_wireguard
from windlass_cluster.encryption.paths import Paths
from windlass_cluster.hosts import addresses, host_network
from windlass_cluster.joining.bootstrap import JoinError, Joining, NotYetError
from windlass_hostlib.encryption import Setting, Stage

ATTEMPTS = 3
"""Another node may have the address that was drawn."""


def with_node_address(cluster: Cluster, known: Cluster | None, joining: Joining, *, may_hide: bool) -> Cluster:
    """Return the cluster with a private Node address if it needs one and `may_hide`. Raises WindlassError."""
    if not cluster.has_pod_network:
        return cluster
    if known is not None and known.joined and known.has_private_address and may_hide:
        return replace(cluster, node_ip=known.node_ip, auto_node_ip=True)
    try:
        address, view = _preview(cluster, joining)
    except JoinError:
        if known is None and _exposure(cluster, joining, is_behind_nat=False):
            raise
        return cluster  # the join itself reports what is wrong, and a known node may go on with an expired token
    setting = Setting.parse(view.get("encryption", ""))
    is_encrypted = setting.stage is not Stage.OFF
    is_behind_nat = may_hide and view.get("source", cluster.node_ip) != cluster.node_ip
    if not encrypts(setting) and view.get("trustedNetwork") != "true":
        reject_exposure(cluster, _exposure(cluster, joining, is_behind_nat=is_behind_nat))
    if is_encrypted:
        check_wireguard()
    elif is_behind_nat:
        warn(
            f"the cluster sees this machine as {view['source']}, not as {cluster.node_ip}. "
            "If it is behind a NAT, its pods and logs cannot be reached: run `windlass up --encrypt` on the control "
            "plane, remove this node, and join again"
        )
    return replace(cluster, node_ip=address, auto_node_ip=True) if is_encrypted and is_behind_nat else cluster


def reject_exposure(node: Cluster, reason: str) -> None:
    """Raise NotYetError if there is a reason, so that an unattended machine goes on once the choice is made."""
    if reason:
        raise NotYetError(
            f"pods' traffic to and from {node.node_name} would cross another network in clear text: {reason}. "
            f"{describe_choices(node.network)}"
        )


def _preview(cluster: Cluster, joining: Joining) -> tuple[str, Mapping[str, str]]:
    """Return a free private address, and the cluster's view of this machine. Raises JoinError."""
    used = [*host_network.used_networks(), *addresses.reserved((*cluster.pod_ranges, *cluster.service_cidrs))]
    for _ in range(ATTEMPTS - 1):
        address = addresses.draw_node_address(used)
        with suppress(JoinError):
            return address, joining.preview(address)
    address = addresses.draw_node_address(used)
    return address, joining.preview(address)


def _exposure(cluster: Cluster, joining: Joining, *, is_behind_nat: bool) -> str:
    """Pods' traffic goes to the control plane's Node address, whichever address the join command has."""
    paths = Paths()
    # The machine's own LAN may have the control plane's range too. A load balancer in that LAN is no NAT.
    if is_behind_nat and exposure_to_servers(paths, cluster.node_ip, [joining.server]):
        return "this machine is behind a NAT, through which only the encrypted network reaches its pods"
    return exposure_to_servers(paths, cluster.node_ip, [joining.published_server()])
