"""The certificates of an in-process cluster, and the kubeconfig of its administrator."""

from dataclasses import dataclass
from pathlib import Path

from windlass.apimachinery.names import API_SERVER_USER
from windlass.auth.kubeconfig import write_kubeconfig
from windlass.auth.pki import CertificateAuthority, CertificateRequest, issue_front_proxy
from windlass.plugin.interfaces.authn import ADMIN_GROUP, NODE_GROUP, NODE_PREFIX

HOST = "127.0.0.1"


@dataclass(frozen=True, slots=True)
class Identities:
    """The files in DIRECTORY/pki, under the names that the API server and the agents expect."""

    directory: Path

    @property
    def pki(self) -> Path:
        """The directory of the CA, the certificates and the keys."""
        return self.directory / "pki"

    @property
    def kubeconfig(self) -> Path:
        """The administrator's kubeconfig."""
        return self.directory / "admin.kubeconfig"

    @property
    def agent_tls(self) -> tuple[Path, Path, Path]:
        """The agents' serving certificate and key, and the CA of their clients."""
        return self.pki / "agent.crt", self.pki / "agent.key", self.pki / "ca.crt"

    def issue(self, port: int) -> None:
        """Issue all credentials for an API server on a port."""
        authority = CertificateAuthority(self.pki)
        authority.issue("apiserver", CertificateRequest("kube-apiserver", hosts=(HOST, "localhost")))
        authority.issue("apiserver-kubelet-client", CertificateRequest(API_SERVER_USER, (ADMIN_GROUP,)))
        issue_front_proxy(self.pki)
        authority.issue("agent", CertificateRequest(f"{NODE_PREFIX}agent", (NODE_GROUP,), (HOST,)))
        certificate, key = authority.issue("admin", CertificateRequest("admin", (ADMIN_GROUP,)))
        write_kubeconfig(
            self.kubeconfig,
            server=f"https://{HOST}:{port}",
            ca=authority.certificate_path,
            certificate=certificate,
            key=key,
        )
