"""Renders the host's input filters as a table that checks connections to published ports. Pure."""

import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass

from windlass_hostlib.hostnet.inbound.model import Filter, OnLinks
from windlass_hostlib.hostnet.inbound.rendering import REFUSE, copy_filter, render_condition
from windlass_hostlib.hostnet.traffic import SERVICE_CONNECTION_MARK
from windlass_network.host_routes import NFT_FAMILIES, nft_set

TABLE = "inet windlass-gate"
PRIORITY = -95
"""Directly after the translation, and before masquerading can hide a client."""
REMOVAL = (f"add table {TABLE}", f"delete table {TABLE}")


@dataclass(frozen=True, slots=True)
class Cluster:
    """What belongs to the cluster, as addresses or ranges of both IP versions.

    Connections from `pods`, `nodes` and the machine's own `links` are not checked, nor are those to `cluster_ips`.
    `stray_pods` are local pods with host ports, to which a CNI plugin may have given an address outside `pods`.
    `uplinks` have a default route, which leads to any address. Of `pods`, only `assigned_pods` can be behind them.
    """

    pods: Sequence[str] = ()
    cluster_ips: Sequence[str] = ()
    nodes: Sequence[str] = ()
    links: Sequence[str] = ()
    stray_pods: Sequence[str] = ()
    assigned_pods: Sequence[str] = ()
    uplinks: Sequence[str] = ()


def ruleset(filters: Sequence[Filter], cluster: Cluster, *, can_reject: bool = True) -> list[str]:
    """Return the commands that replace the table. Each filter has a base chain, as a connection must pass them all."""
    if not filters:
        return list(REMOVAL)
    refusal = ["meta l4proto tcp reject with tcp reset", "reject"] if can_reject else ["drop"]
    chains = {REFUSE: refusal}
    hooked = [f"filter{number}" for number in range(len(filters))]
    for name, found in zip(hooked, filters, strict=True):
        chains[name] = _selection(found.version, cluster, f"{name}-check")
        chains |= copy_filter(found, name)
    hook = f" {{ type filter hook prerouting priority {PRIORITY}; }}"
    return [
        *REMOVAL,
        f"add table {TABLE}",
        *(f"add chain {TABLE} {name}{hook if name in hooked else ''}" for name in chains),
        *(f"add rule {TABLE} {name} {rule}" for name, rules in chains.items() for rule in rules),
    ]


def _selection(version: int, cluster: Cluster, check: str) -> list[str]:
    """Return the rules that send new connections from other machines to published ports to the chain `check`."""
    ip = NFT_FAMILIES[version]
    links = ", ".join(f'"{name}"' for name in ("lo", *cluster.links))
    rules = [
        "ct state != new accept",
        f"meta nfproto != ipv{version} accept",
        f"iifname {{ {links} }} accept",
    ]
    if pods := _set_of(cluster.pods, version):
        # A neighbour can forge a pod's address, but not arrive on the link that leads to that pod.
        from_pod = f"{ip} saddr {pods} fib saddr . iif oif exists"
        [on_other_link] = render_condition(OnLinks(tuple(cluster.uplinks), is_negated=True), version)
        rules.append(f"{from_pod} {on_other_link} accept")
        if assigned := _set_of(cluster.assigned_pods, version):
            rules.append(f"{from_pod} {ip} saddr {assigned} accept")
    if nodes := _set_of(cluster.nodes, version):
        rules.append(f"{ip} saddr {nodes} accept")
    if cluster_ips := _set_of(cluster.cluster_ips, version):
        rules.append(f"ct original {ip} daddr {cluster_ips} accept")
    rules.append(f"ct mark & {SERVICE_CONNECTION_MARK:#x} != 0 goto {check}")
    # The CNI plugin `portmap` sets no mark. Docker's and the administrator's translations do not lead to pods.
    if targets := _set_of([*cluster.pods, *cluster.stray_pods], version):
        rules.append(f"ct status dnat {ip} daddr {targets} goto {check}")
    return rules


def _set_of(texts: Sequence[str], version: int) -> str:
    parsed = (ipaddress.ip_network(text, strict=False) for text in texts)
    networks = [network for network in parsed if network.version == version]
    return nft_set(networks) if networks else ""
