"""The requests of a machine that joins, and the ConfigMap by which it verifies the cluster.

The machine first reads the CA from a server that it cannot trust yet, and compares it with the hash in the join
command. Only then does it send the token.
"""

import base64
import json
import secrets
import shutil
import socket
import ssl
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from urllib.parse import quote, urlsplit

import yaml

from windlass.apimachinery.names import API_SERVER_USER
from windlass.auth.kubeconfig import write_kubeconfig
from windlass.auth.pki import (
    CertificateAuthority,
    CertificateRequest,
    authority_hashes,
    certificate_key_hash,
    signing_request,
)
from windlass.certificates import ROTATION, is_rotating, replace_certificate, write_private
from windlass.cli.local.api import OTHER_CA, admin_context, fetch
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress
from windlass.errors import ConfigError, WindlassError
from windlass.plugin.interfaces.authn import ADMIN_GROUP
from windlass.tls import client_context, unverified_context
from windlass_api.certificates.api_hosts import RESERVED
from windlass_auth.authenticators.bootstrap_tokens import NAMESPACE
from windlass_cluster.api import error_message, release_in
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts import addresses
from windlass_cluster.joining.endorsement import ENDORSEMENT, is_endorsed

TIMEOUT_SECONDS = 15.0
INFO_NAMESPACE = "kube-public"
INFO_NAME = "cluster-info"
INFO_PATH = f"/api/v1/namespaces/{INFO_NAMESPACE}/configmaps/{INFO_NAME}"
REPLACED_CAS = "replaced-ca-hashes"
"""The key in cluster-info for the CAs that `windlass rotate-ca` has dropped."""
RANGES = {"cluster_cidr": "cluster-cidrs", "service_cidr": "service-cidrs"}
"""By parameter of `windlass join`: the key in cluster-info with which a prepared cluster sets its default."""
JOIN_PATH = "/apis/windlass.dev/v1/nodejoins"
FIXES = {
    404: "; create the token with --control-plane",
    409: "; choose another name with --node-name, or delete that Node",
}
"""What to do about a status code."""
NO_JOINS = "the API server does not serve nodejoins; check that it loads the plugin windlass-api-joins"
JOIN_FIXES = FIXES | {404: f"; {NO_JOINS}"}
ADDRESS_IN_USE = "it is in use by the cluster"
"""Part of the response for the address of an API server, or for one in the Services' range."""
OF_OTHER_NODE = "it is the address of node"
"""Part of the response for an address that another Node lists. DHCP may have given that node a new one too."""
CHANGED_MEANWHILE = "the object has been modified"
BUSY_CODES = (429, 500, 502, 503, 504)
ADDRESS_SECONDS = 60.0
"""A server that has died can stay listed until its Lease expires, after 25 seconds."""
RETRY_SECONDS = 2.0


class JoinError(WindlassError):
    """The cluster rejected this machine, or is not the expected cluster."""


class NotYetError(JoinError):
    """An obstacle that can end by itself, such as a control plane that is not up."""


def cluster_info(server: str, authority: bytes) -> dict[str, Any]:
    """Return the ConfigMap that publishes the CA to joining machines, in kubeadm's format. Pure."""
    known = {"server": server, "certificate-authority-data": base64.b64encode(authority).decode()}
    kubeconfig = {"apiVersion": "v1", "kind": "Config", "clusters": [{"name": "", "cluster": known}]}
    metadata = {"name": INFO_NAME, "namespace": INFO_NAMESPACE}
    data = {"kubeconfig": yaml.safe_dump(kubeconfig)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def server_url(server: str) -> str:
    """Return the URL for an address with or without a scheme and a port. Raises ConfigError."""
    with suppress(ValueError):  # raised for an invalid port
        parts = urlsplit(server if "://" in server else f"https://{server}")
        if parts.scheme == "https" and parts.hostname and not parts.path.strip("/"):
            return f"https://{parts.netloc}" if parts.port else f"https://{parts.netloc}:6443"
    raise ConfigError(f"{server}: expected the API server's address, such as https://192.0.2.1:6443")


def _node_join(name: str, address: str, request: bytes) -> dict[str, Any]:
    spec = {"request": base64.b64encode(request).decode(), "addresses": [address]}
    return {"apiVersion": "windlass.dev/v1", "kind": "NodeJoin", "metadata": {"name": name}, "spec": spec}


def source_address(server: str) -> str:
    """Return the address from which this machine reaches an API server. Raises NotYetError."""
    parts = urlsplit(server)
    try:
        with socket.create_connection((parts.hostname, parts.port), TIMEOUT_SECONDS) as connection:
            return str(connection.getsockname()[0])
    except OSError as error:
        raise NotYetError(f"cannot connect to {server}: {error.strerror or error}") from error


def move_node(node: Cluster, data_dir: DataDir, servers: Sequence[str]) -> None:
    """Get a certificate for the node's new address with its present one. Raises JoinError.

    Every server is tried, because the shared address may hide where a request comes from.
    """
    user = f"node-{node.node_name}"
    body = json.dumps(_node_join(node.node_name, node.node_ip, signing_request(data_dir.pki, user))).encode()
    headers = {"Content-Type": "application/json"}
    errors = []
    for server in servers:
        context = admin_context(data_dir, user)
        code, response = fetch(server, JOIN_PATH, context, headers=headers, body=body, timeout=TIMEOUT_SECONDS)
        if code == 201:
            certificate = base64.b64decode(json.loads(response)["status"]["certificate"])
            replace_certificate(data_dir.pki / f"{user}.crt", certificate, [data_dir.kubeconfig(user)])
            return
        errors.append((code == 0, _failure(server, JOIN_PATH, code, response)))
    responses = [error for is_silent, error in errors if not is_silent] or [errors[0][1]]
    raise next((error for error in responses if isinstance(error, NotYetError)), responses[0])


def _failure(server: str, path: str, code: int, response: bytes, fix: str = "") -> JoinError:
    """Return the error for a failed request, which is a NotYetError if a later attempt may succeed. Pure."""
    if code == 0:
        reason = response.decode()
        is_lasting = reason == OTHER_CA or "CERTIFICATE_VERIFY_FAILED" in reason
        is_early = "not yet valid" in reason  # a machine without a battery has not set its clock yet
        hint = "; check that the control plane's firewall allows that port" if "timed out" in reason else ""
        return (JoinError if is_lasting and not is_early else NotYetError)(f"{server}{path}: {reason}{hint}")
    message = error_message(code, response)
    is_unpublished = path == INFO_PATH and code in (401, 403, 404)  # the cluster has no token yet
    is_passing = code in BUSY_CODES or is_unpublished or OF_OTHER_NODE in message or CHANGED_MEANWHILE in message
    return (NotYetError if is_passing else JoinError)(f"{server} rejected the request: {message}{fix}")


def known_authorities(data_dir: DataDir) -> set[str]:
    """Return the hashes of the CAs that a data directory trusts."""
    with suppress(OSError, ValueError):
        return authority_hashes((data_dir.pki / "ca.crt").read_bytes())
    return set()


@dataclass(frozen=True, slots=True)
class Joining:
    """The arguments that `windlass token create` printed. The methods that send requests raise JoinError."""

    server: str
    token: str
    ca_hash: str

    def with_endorsed_ca(self, known: Collection[str] = ()) -> Joining:
        """Replace the hash of a prepared key with that of the CA for which it vouches. Any other hash is kept.

        That key may have leaked since, so it never gives a machine another CA than one that it has in `known`.
        """
        if self.ca_hash in known:
            return self
        info = self._request(INFO_PATH, unverified_context())
        _, _, found = self._parse_info(info)
        if known and found not in known:
            return self
        is_vouched_for = is_endorsed(found, info["data"].get(ENDORSEMENT, ""), self.ca_hash)
        return replace(self, ca_hash=found) if is_vouched_for else self

    def is_trusted_by(self, data_dir: DataDir) -> bool:
        """Return whether the data directory has the CA of the cluster to join, or one of its earlier CAs."""
        known = known_authorities(data_dir)
        with suppress(JoinError):
            return self.ca_hash in known or not known.isdisjoint(self.read_info().get(REPLACED_CAS, "").split())
        return False

    def own_address(self) -> str:
        """Return the address from which this machine reaches the API server."""
        return source_address(self.server)

    def read_info(self) -> dict[str, str]:
        """Return the data of `cluster-info`, from the verified server."""
        return dict(self._request(INFO_PATH, client_context(self._read_authority()))["data"])

    def server_release(self) -> str:
        """Return the version of Windlass that the verified server runs."""
        return release_in(self._request("/version", client_context(self._read_authority()))["gitVersion"])

    def published_server(self) -> str:
        """Return the URL of a control plane at its Node address."""
        server, _, _ = self._parse_info({"data": self.read_info()})
        return server

    def read_secret(self, prefix: str, fixes: Mapping[int, str] | None = None) -> dict[str, Any]:
        """Return a Secret that belongs to the token."""
        path = f"/api/v1/namespaces/{NAMESPACE}/secrets/{prefix}{quote(self.token.partition('.')[0], safe='')}"
        return self._request(path, client_context(self._read_authority()), with_token=True, fixes=fixes)

    def preview(self, address: str) -> dict[str, str]:
        """Return the status of a dry run for a new node with an address."""
        with TemporaryDirectory() as scratch:
            body = _node_join(f"preview-{secrets.token_hex(8)}", address, signing_request(Path(scratch), "preview"))
        context = client_context(self._read_authority())
        return dict(self._request(f"{JOIN_PATH}?dryRun=All", context, body, with_token=True).get("status") or {})

    def become_node(self, cluster: Cluster, data_dir: DataDir) -> None:
        """Fetch the cluster's CA and this node's certificate. A failed attempt leaves only the key.

        Blocks while the cluster still lists a former API server at the node's address.
        """
        authority = self._read_authority()
        user = f"node-{cluster.node_name}"
        body = _node_join(cluster.node_name, cluster.node_ip, signing_request(data_dir.pki, user))
        response = self._send_join_once_unlisted(cluster, body, authority, data_dir)
        if is_rotating(data_dir.pki):  # the rotation has ended without this machine
            shutil.rmtree(data_dir.pki / ROTATION)
        write_private(data_dir.pki / "ca.crt", authority)
        write_private(data_dir.pki / f"{user}.crt", base64.b64decode(response["status"]["certificate"]))
        write_kubeconfig(
            data_dir.kubeconfig(user),
            server=self.server,
            ca=data_dir.pki / "ca.crt",
            certificate=data_dir.pki / f"{user}.crt",
            key=data_dir.pki / f"{user}.key",
        )

    def _send_join_once_unlisted(
        self, cluster: Cluster, body: dict[str, Any], authority: bytes, data_dir: DataDir
    ) -> dict[str, Any]:
        """Repeat a NodeJoin, because a machine often takes the address of a control plane that has just been lost."""
        deadline = time.monotonic() + ADDRESS_SECONDS
        is_announced = False
        while True:
            try:
                return self._send_join(body, authority, data_dir)
            except JoinError as error:
                if ADDRESS_IN_USE not in str(error):
                    raise
                if self._is_address_kept(cluster) or time.monotonic() > deadline:
                    raise JoinError(f"{error}; choose another address with --node-ip") from error
            if not is_announced:
                progress(f"waiting until the cluster no longer lists an API server at {cluster.node_ip}")
                is_announced = True
            time.sleep(RETRY_SECONDS)

    def _is_address_kept(self, cluster: Cluster) -> bool:
        """Return whether the cluster never releases the node's address, so that waiting would not help."""
        if cluster.node_ip == urlsplit(self.server).hostname:
            return True
        return addresses.find_overlap(cluster.node_ip, addresses.reserved(cluster.service_cidrs)) is not None

    def _send_join(self, body: dict[str, Any], authority: bytes, data_dir: DataDir) -> dict[str, Any]:
        """Send a NodeJoin.

        A `--tls-san` may list the addresses of all control planes, and a token alone gets no certificate for those. So
        a machine that has the CA's key retries as the API server's user.
        """
        try:
            return self._request(JOIN_PATH, client_context(authority), body, with_token=True, fixes=JOIN_FIXES)
        except JoinError as error:
            has_key = (data_dir.pki / "ca.key").exists() and (data_dir.pki / "ca.crt").read_bytes() == authority
            if RESERVED not in str(error) or not has_key:
                raise
        identity = CertificateRequest(API_SERVER_USER, (ADMIN_GROUP,))
        context = client_context(authority)
        context.load_cert_chain(*CertificateAuthority(data_dir.pki).issue("apiserver-kubelet-client", identity))
        return self._request(JOIN_PATH, context, body, with_token=True, fixes=JOIN_FIXES)

    def _read_authority(self) -> bytes:
        """Return the cluster's CA, after checking it against `--ca-cert-hash`."""
        _, authority, found = self._parse_info(self._request(INFO_PATH, unverified_context()))
        if found != self.ca_hash:
            raise JoinError(f"{self.server} does not match --ca-cert-hash: its CA has the hash {found}")
        return authority

    def _parse_info(self, info: Mapping[str, Any]) -> tuple[str, bytes, str]:
        """Return the server, the CA and the CA's hash that a `cluster-info` claims."""
        try:
            (known,) = yaml.safe_load(info["data"]["kubeconfig"])["clusters"]
            authority = base64.b64decode(known["cluster"]["certificate-authority-data"])
            return str(known["cluster"]["server"]), authority, certificate_key_hash(authority)
        except (KeyError, TypeError, ValueError, yaml.YAMLError) as error:
            raise JoinError(
                f"{self.server} returned no valid CA certificate in its cluster-info ConfigMap: {error}"
            ) from error

    def _request(
        self,
        path: str,
        context: ssl.SSLContext,
        body: dict[str, Any] | None = None,
        *,
        with_token: bool = False,
        fixes: Mapping[int, str] | None = None,
    ) -> dict[str, Any]:
        """Send a request. Pass `with_token` only once the server is verified."""
        headers = {"Content-Type": "application/json", "Authorization": f"Bearer {self.token}"} if with_token else {}
        data = json.dumps(body).encode() if body else None
        code, response = fetch(self.server, path, context, headers=headers, body=data, timeout=TIMEOUT_SECONDS)
        if code not in (200, 201):
            raise _failure(self.server, path, code, response, (fixes or {}).get(code, ""))
        try:
            return dict(json.loads(response))
        except (ValueError, TypeError) as error:
            raise JoinError(f"{self.server}{path} returned no JSON object: {error}") from error
