"""The nodes of the cluster on this machine, and their identities."""

import ipaddress
from datetime import UTC, datetime, timedelta

from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.certificates import (
    BUILT_IN_HOSTS,
    certified_hosts,
    is_rotating,
    read_validity,
    replace_certificate,
    write_private,
)
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.cluster import LocalCluster
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.identities import api_hosts, certificate_seconds, issue_control_plane, write_user_kubeconfig
from windlass.plugin.interfaces.authn import NODE_GROUP, NODE_PREFIX
from windlass_api.certificates.api_hosts import HostSet
from windlass_auth.ingress import INGRESS_USER
from windlass_cluster.hosts.addresses import CLUSTER_CIDR
from windlass_cluster.hosts.simulated import Underlay


class Cluster(LocalCluster):
    """The options of `windlass up` or `join`, with the nodes and networks that follow from them."""

    __slots__ = ()

    @property
    def has_pod_network(self) -> bool:
        """Whether pods are real and have addresses of their own."""
        return self.has_agents and self.runtime != "hollow" and self.network != "none"

    @property
    def pod_ranges(self) -> tuple[str, ...]:
        """The ranges of all pods, and this Node's own if it is fixed."""
        ranges = self.cluster_cidrs or (CLUSTER_CIDR,)
        own_range = [self.pod_cidr] if self.pod_cidr else []
        return (*ranges, *own_range)

    def underlay_of(self, tag: str) -> Underlay | None:
        """Return the hosts' common link; None when there are no hosts."""
        return Underlay(tag, ipaddress.IPv4Network(self.underlay)) if self.nodes else None

    def identities(self) -> list[tuple[str, str]]:
        """Return name and address of every node."""
        if not self.has_agents:
            return []
        underlay = self.underlay_of("")
        hosts = underlay.hosts(self.nodes) if underlay else ()
        return [(host.name, host.ip) for host in hosts] or [(self.node_name, self.node_ip)]

    @property
    def address(self) -> str:
        """The API server's address in kubeconfigs. With simulated hosts, that is this machine's end of their link."""
        underlay = self.underlay_of("")
        return underlay.address if underlay else super().address


def renew_node_certificate(data_dir: DataDir, cluster: Cluster, node: str, *, keep_date: bool = False) -> None:
    """Issue a local node's certificate again, because deleting its Node has revoked the earlier ones.

    With `keep_date`, only its names are updated, and a deletion that revokes the earlier certificate revokes this one.
    """
    authority = CertificateAuthority(data_dir.pki, lifetime_seconds=certificate_seconds(cluster))
    path = data_dir.pki / f"node-{node}.crt"
    # The name may have become a `--tls-san` since the certificate was issued.
    is_reserved = node != cluster.own_address and node in HostSet((*BUILT_IN_HOSTS, *cluster.tls_sans))
    unwanted = [node] if is_reserved else []
    try:
        age = datetime.now(UTC) - read_validity(path).issued if keep_date else timedelta()
        renewed = authority.renew(path.read_bytes(), age, without=unwanted)
    except ValueError:
        if not is_rotating(data_dir.pki):  # an interrupted rotation is yet to replace it
            raise
    else:
        replace_certificate(path, renewed, [data_dir.kubeconfig(f"node-{node}")])


def issue_identities(data_dir: DataDir, cluster: Cluster) -> None:
    """Create the CA, and the certificates and kubeconfigs of this machine's processes."""
    users = {"ingress": CertificateRequest(INGRESS_USER)} if cluster.ingress else {}
    reserved = HostSet(api_hosts(cluster, ApiAccess.load(data_dir)))
    for node, address in cluster.identities():
        hosts = (address,) if node in reserved else (node, address)  # agents are reached by address
        users[f"node-{node}"] = CertificateRequest(f"{NODE_PREFIX}{node}", (NODE_GROUP,), hosts)
    issue_control_plane(data_dir, cluster, **users)


def publish_access(data_dir: DataDir, cluster: Cluster, previous: ApiAccess, access: ApiAccess) -> None:
    """Update the API server's certificate and the administrator's kubeconfig.

    `access` is recorded last, so that the controller retries after a failure.
    """
    if access.address != previous.address:
        authority = CertificateAuthority(data_dir.pki, lifetime_seconds=certificate_seconds(cluster))
        hosts = api_hosts(cluster, access)
        path, _ = authority.issue("apiserver", CertificateRequest("kube-apiserver", hosts=hosts))
        if previous.address not in hosts and previous.address in certified_hosts(path.read_bytes()):
            write_private(path, authority.renew(path.read_bytes(), without=[previous.address]))
    write_user_kubeconfig(data_dir, cluster, "admin", access)
    access.save(data_dir)
