"""The certificates and kubeconfigs of a control plane's processes and of its administrator."""

import ipaddress
from pathlib import Path

from windlass.apimachinery.names import API_SERVER_USER, MANAGER_USER
from windlass.auth.pki import CertificateAuthority, CertificateRequest, issue_front_proxy
from windlass.auth.service_accounts.keys import load_or_create
from windlass.certificates import BUILT_IN_HOSTS, LIFETIME_SECONDS
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.cluster import LocalCluster
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.key_pairs import finish_replacements
from windlass.config import load_config
from windlass.plugin.interfaces.authn import ADMIN_GROUP


def certificate_seconds(cluster: LocalCluster) -> int:
    """Return the lifetime of certificates that the API server is configured with."""
    section = load_config(Path(cluster.config) if cluster.config else None).processes.get("apiserver", {})
    return int(section.get("certificate_seconds", LIFETIME_SECONDS))


def issue_control_plane(data_dir: DataDir, cluster: LocalCluster, /, **other_users: CertificateRequest) -> None:
    """Create the CA, and the certificates and kubeconfigs of the control plane and of `other_users`."""
    finish_replacements(data_dir.pki)
    seconds = certificate_seconds(cluster)
    authority = CertificateAuthority(data_dir.pki, lifetime_seconds=seconds)
    authority.revalidate()
    own = cluster.own_address
    access = ApiAccess.load(data_dir)
    authority.issue("apiserver", CertificateRequest("kube-apiserver", hosts=api_hosts(cluster, access)))
    authority.issue("manager-server", CertificateRequest("windlass-manager", hosts=(own,)))
    authority.issue("apiserver-kubelet-client", CertificateRequest(API_SERVER_USER, (ADMIN_GROUP,)))
    issue_front_proxy(data_dir.pki, seconds)
    load_or_create(data_dir.pki)  # now, so that a copy of the directory has the token key
    users = {
        "admin": CertificateRequest("admin", (ADMIN_GROUP,)),
        "manager": CertificateRequest(MANAGER_USER, (ADMIN_GROUP,)),
        **other_users,
    }
    for user, request in users.items():
        authority.issue(user, request)
        write_user_kubeconfig(data_dir, cluster, user, access)


def api_hosts(cluster: LocalCluster, access: ApiAccess) -> tuple[str, ...]:
    """Return the names and addresses in the API server's certificate."""
    service_ips = [str(ipaddress.ip_network(cidr)[1]) for cidr in cluster.service_cidrs]
    shared = [access.address] if access.address else []
    return (*BUILT_IN_HOSTS, *service_ips, cluster.own_address, *cluster.tls_sans, *shared)


def write_user_kubeconfig(data_dir: DataDir, cluster: LocalCluster, user: str, access: ApiAccess) -> None:
    """Write a user's kubeconfig from its certificate. Only the administrator's has `access`."""
    from windlass.auth.kubeconfig import write_kubeconfig  # noqa: PLC0415 - `windlass status` starts faster without yaml

    own = access if user == "admin" else ApiAccess()
    write_kubeconfig(
        data_dir.kubeconfig(user),
        server=cluster.server_at(own.address),
        other_servers=own.servers,
        ca=data_dir.pki / "ca.crt",
        certificate=data_dir.pki / f"{user}.crt",
        key=data_dir.pki / f"{user}.key",
    )
