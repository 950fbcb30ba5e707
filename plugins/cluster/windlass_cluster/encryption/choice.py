"""The administrator's choice for nodes in different networks: encrypt, or state that the network is trusted.

Until then, no machine joins or moves to where `paths` finds its traffic exposed. Nodes that are there already keep
running, and are reported. The choice belongs to the cluster, because a node also receives what the others send.
"""

import socket
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from urllib.parse import urlsplit

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import Obj
from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass.serving.api_servers import MEMORY, remembered_servers
from windlass.wording import shortened
from windlass_api.certificates.api_hosts import is_control_plane
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster
from windlass_cluster.encryption.paths import Paths
from windlass_hostlib.encryption import NAMESPACE, TRUSTED, Setting, Stage, setting_of
from windlass_hostlib.reachability.topology import host_addresses
from windlass_kinds.core.v1.nodes.annotations import JOIN_KEY

NAMESPACE_LIST = f"/api/v1/namespaces?fieldSelector=metadata.name%3D{NAMESPACE}"
"""A node may list namespaces, but not get one."""
TRUST_COMMAND = "windlass up --no-encrypt"
MAX_NAMED = 10


def encrypts(setting: Setting) -> bool:
    """Return whether nodes with this setting send through their tunnels."""
    return setting.stage in (Stage.SWITCHED, Stage.ON)


def trusts_network(api: Api) -> bool:
    """Return whether the administrator accepts clear text. False if that cannot be read."""
    return any(annotations_of(found).get(TRUSTED) == "true" for found in api.get(NAMESPACE_LIST).get("items", ()))


def describe_choices(network: str, trust_command: str = TRUST_COMMAND) -> str:
    """Return the sentence with the choices of a cluster that has this network driver."""
    if network != "bridge":
        return (
            f"`windlass up --encrypt` needs the network driver bridge. If {network} encrypts by itself, or if you "
            f"trust that network, run `{trust_command}` on a control plane"
        )
    return f"On a control plane, run `windlass up --encrypt`, or `{trust_command}` if you trust that network"


def exposure_to_servers(paths: Paths, own: str, servers: Sequence[str]) -> str:
    """Return why the path from the address `own` to one of these URLs' machines is exposed, or ''. Blocks."""
    for server in servers:
        host = urlsplit(server).hostname
        family = socket.AF_INET6 if ":" in own else socket.AF_INET
        try:
            address = str(socket.getaddrinfo(host, None, family, socket.SOCK_DGRAM)[0][4][0])
        except OSError:
            return f"there is no route from {own} to {host}"
        reason = paths.exposure(own, address)
        if reason:
            return reason
    return ""


def worker_exposure(worker: Cluster, data_dir: DataDir) -> str:
    """Return why the path from this machine's Node address to a control plane is exposed, or ''. Raises ConfigError."""
    if not worker.has_pod_network:
        return ""
    servers = remembered_servers(data_dir.agent(worker.node_name) / MEMORY) or [worker.server]
    return exposure_to_servers(Paths(), worker.node_ip, servers)


def report_clear_text(
    cluster: Cluster, data_dir: DataDir, nodes: Sequence[Obj], trust_command: str = TRUST_COMMAND
) -> Iterator[str]:
    """Name the nodes whose traffic is exposed although the administrator has made no choice. Blocks."""
    plain = [node for node in nodes if _is_real_machine(node) and not encrypts(setting_of(node))]
    if not plain or not cluster.has_pod_network or cluster.has_private_address:
        return
    exposed: dict[str, str] = {}
    with suppress(ConfigError):  # the Node reports a machine without `ip`
        exposed = {name: reason for name, reason in _exposures(cluster, data_dir, plain) if reason}
    if not exposed:
        return
    with closing(Api.of(cluster, data_dir)) as api:
        if trusts_network(api):
            return
    names = shortened(list(exposed), MAX_NAMED)
    noun = "nodes" if len(exposed) > 1 else "node"
    yield (
        f"pods' traffic to and from {noun} {names} crosses another network in clear text: "
        f"{next(iter(exposed.values()))}. {describe_choices(cluster.network, trust_command)}"
    )


def _is_real_machine(node: Obj) -> bool:
    """Return False for a simulated Node, whose address need not exist."""
    runtime = node.get("status", {}).get("nodeInfo", {}).get("containerRuntimeVersion", "")
    return (JOIN_KEY in annotations_of(node) or is_control_plane(node)) and not runtime.startswith("hollow:")


def _exposures(cluster: Cluster, data_dir: DataDir, nodes: Sequence[Obj]) -> Iterator[tuple[str, str]]:
    if cluster.joined:
        yield cluster.node_name, worker_exposure(cluster, data_dir)
        return
    paths = Paths()
    for node in nodes:
        name = node["metadata"]["name"]
        if name != cluster.node_name:
            for address in host_addresses(node)[:1]:
                yield name, paths.exposure(cluster.own_address, address)
