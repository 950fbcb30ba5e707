"""A key and tokens that are made before their cluster, so that all machines can boot from fixed files.

The files stay on the control plane, and are passed to every `up`. So the cluster lists the tokens that it has had in a
ConfigMap, and never stores one of them again. The key is in `ca.key`, but only vouches for the CA; see `endorsement`.
"""

from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Self

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.auth.pki import CertificateAuthority, authority_hashes, certificate_key_hash
from windlass.certificates import is_rotating, write_private
from windlass.cli.connection import connect
from windlass.cli.local.cluster import SERVICE_CIDRS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report, warn
from windlass.client import Client
from windlass.clock import rfc3339
from windlass.errors import AlreadyExistsError, ConfigError, NotFoundError
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_auth.authenticators.bootstrap_tokens import NAMESPACE, PATTERN, SECRET_PREFIX, new_token, token_data
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts.addresses import CLUSTER_CIDR
from windlass_cluster.joining import control_plane_keys
from windlass_cluster.joining.bootstrap import INFO_NAME, INFO_NAMESPACE, RANGES, known_authorities
from windlass_cluster.joining.endorsement import ENDORSEMENT, endorse, is_endorsed
from windlass_cluster.joining.tokens import Invitations, Token, check_joins_are_served, check_reachable
from windlass_cluster.volumes import purge_command

CA_HASH = "ca-cert-hash"
WORKERS = "token"
CONTROL_PLANES = "control-plane-token"
CERTIFICATE_KEY = "certificate-key"
USED_TOKENS = "prepared-tokens"
"""The ConfigMap with the time at which each prepared token was stored, by its ID."""
INSTALLED_CA = "prepared-ca"
"""In the data directory: the hash of the prepared key. Until release 0.6.0, that key became the CA's."""


def prepare(directory: Path, *, control_plane: bool) -> None:
    """Write the files into a directory that is new or empty. Raises ConfigError and OSError."""
    if directory.exists() and any(directory.iterdir()):
        raise ConfigError(f"{directory} is not empty; choose a new directory")
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    authority = CertificateAuthority(directory)
    values = {CA_HASH: certificate_key_hash(authority.certificate_path.read_bytes()), WORKERS: new_token()}
    if control_plane:
        values |= {CONTROL_PLANES: new_token(), CERTIFICATE_KEY: control_plane_keys.new_key()}
    for name, value in values.items():
        write_private(directory / name, f"{value}\n".encode())


@dataclass(frozen=True, slots=True, repr=False)
class Prepared:
    """The contents of a directory that `prepare` has written. The methods raise WindlassError."""

    directory: Path
    certificate: bytes
    key: bytes
    tokens: tuple[Token, ...]

    @classmethod
    def read(cls, directory: Path, ttl: timedelta | None) -> Self:
        """Read and check the files."""
        certificate = _read(directory / "ca.crt")
        key = _read(directory / "ca.key")
        try:
            certificate_key_hash(certificate)
            authority = x509.load_pem_x509_certificate(certificate)
            is_ca = authority.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
            is_pair = load_pem_private_key(key, None).public_key() == authority.public_key()
        except ValueError, TypeError, UnsupportedAlgorithm, x509.ExtensionNotFound:
            is_ca = is_pair = False
        if not (is_ca and is_pair):
            raise ConfigError(f"{directory}: ca.crt and ca.key must be one CA's certificate and its EC key, in PEM")
        tokens = [Token(_read_token(directory / WORKERS), ttl, "prepared for workers")]
        if (directory / CONTROL_PLANES).exists():
            certificate_key = _read(directory / CERTIFICATE_KEY).decode(errors="replace").strip()
            if len(certificate_key) < 32:
                raise ConfigError(f"{directory / CERTIFICATE_KEY} is too short; copy it from `windlass token prepare`")
            token = Token(_read_token(directory / CONTROL_PLANES), ttl, "prepared for control planes")
            if token.identifier == tokens[0].identifier:
                raise ConfigError(f"{directory}: {WORKERS} and {CONTROL_PLANES} must have different tokens")
            tokens.append(replace(token, certificate_key=certificate_key))
        return cls(directory, certificate, key, tuple(tokens))

    def check(self, cluster: Cluster, data_dir: DataDir) -> None:
        """Reject a cluster that the other machines could not join with their files. Changes nothing."""
        if cluster.joined:
            raise ConfigError(f"--prepared is for the first control plane, but {cluster.node_name} is a worker")
        check_reachable(cluster)
        if any(token.certificate_key for token in self.tokens):
            control_plane_keys.check_shareable(cluster)
        existing = data_dir.pki / "ca.crt"
        if not existing.exists() or self._was_installed(data_dir):
            return
        if certificate_key_hash(self.certificate) not in authority_hashes(existing.read_bytes()):
            raise ConfigError(
                f"{data_dir.root} has another CA than {self.directory}; leave out --prepared, choose another "
                f"--data-dir, or remove that cluster with {purge_command(data_dir)}"
            )

    def install_authority(self, data_dir: DataDir) -> None:
        """Create the CA of a new cluster, and vouch for it. No later CA is endorsed."""
        if not self._was_installed(data_dir):
            write_private(data_dir.root / INSTALLED_CA, certificate_key_hash(self.certificate).encode())
        if not data_dir.cluster_file.exists():
            authority = CertificateAuthority(data_dir.pki).certificate_path.read_bytes()
            endorsement = endorse(certificate_key_hash(authority), self.certificate, self.key)
            write_private(data_dir.root / ENDORSEMENT, endorsement.encode())

    def _was_installed(self, data_dir: DataDir) -> bool:
        with suppress(FileNotFoundError):
            return (data_dir.root / INSTALLED_CA).read_text() == certificate_key_hash(self.certificate)
        return False

    def admit_machines(self, cluster: Cluster, data_dir: DataDir) -> None:
        """Store the tokens that the running cluster has never had, and report the state of each."""
        authorities = known_authorities(data_dir)
        own_hash = certificate_key_hash(self.certificate)
        endorsement = read_or_empty(data_dir.root / ENDORSEMENT)
        is_current = any(found == own_hash or is_endorsed(found, endorsement, own_hash) for found in authorities)
        if is_rotating(data_dir.pki) or not is_current:
            warn(f"{self.directory} is for a replaced CA, so its tokens are not used; see `windlass token create`")
            return
        invitations = Invitations(cluster, data_dir)

        async def work(client: Client) -> None:
            await check_joins_are_served(client)
            stored = await _store_unused(client, invitations, self.tokens)
            if stored or not await _is_published(client):
                await invitations.publish(client, **_unusual_ranges(cluster), **{ENDORSEMENT: endorsement})
            for token in self.tokens:
                report(f"The prepared token {token.identifier} {await _describe(client, token)}")

        connect(data_dir, data_dir.kubeconfig("admin")).run(work)


def check_prepared_ca(data_dir: DataDir) -> Finding | None:
    """Return a warning if the prepared key is also the CA's."""
    prepared_hash = read_or_empty(data_dir.root / INSTALLED_CA)
    if not prepared_hash or prepared_hash not in known_authorities(data_dir):
        return None
    detail = "its key is also in the files of `windlass token prepare`, which may be in this machine's user data"
    return Finding(Level.WARNING, "CA", detail, "replace it with `windlass rotate-ca start`")


async def _store_unused(client: Client, invitations: Invitations, tokens: tuple[Token, ...]) -> bool:
    """Return whether a token was stored."""
    with suppress(AlreadyExistsError):
        empty = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": USED_TOKENS}}
        await client.create(CONFIGMAPS, empty, NAMESPACE)
    used = (await client.get(CONFIGMAPS, USED_TOKENS, NAMESPACE)).get("data") or {}
    unused = [token for token in tokens if token.identifier not in used]
    for token in unused:
        await invitations.store(client, token)
        await client.patch(CONFIGMAPS, USED_TOKENS, {"data": {token.identifier: rfc3339(datetime.now(UTC))}}, NAMESPACE)
    return bool(unused)


async def _is_published(client: Client) -> bool:
    with suppress(NotFoundError):
        return bool(await client.get(CONFIGMAPS, INFO_NAME, INFO_NAMESPACE))
    return False


async def _describe(client: Client, token: Token) -> str:
    remedy = "so it admits no machine; create another with `windlass token create`"
    try:
        secret = await client.get(SECRETS, SECRET_PREFIX + token.identifier, NAMESPACE)
    except NotFoundError:
        return f"was deleted, {remedy}"
    expires = token_data(secret).get("expiration", "")
    if expires and expires <= rfc3339(datetime.now(UTC)):
        return f"has expired, {remedy}"
    return f"admits {'control planes' if token.certificate_key else 'workers'} until {expires or 'it is deleted'}"


def _unusual_ranges(cluster: Cluster) -> dict[str, str]:
    """Return the keys of `cluster-info` for what a fixed join command cannot know: `up` may have chosen the ranges."""
    pods = () if cluster.cluster_cidrs == (CLUSTER_CIDR,) else cluster.cluster_cidrs
    services = () if cluster.service_cidrs == SERVICE_CIDRS else cluster.service_cidrs
    return {RANGES["cluster_cidr"]: " ".join(pods), RANGES["service_cidr"]: " ".join(services)}


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise ConfigError(f"cannot read {path}: {error.strerror}; `windlass token prepare` writes it") from error


def _read_token(path: Path) -> str:
    token = _read(path).decode(errors="replace").strip()
    if not PATTERN.fullmatch(token):
        raise ConfigError(f"{path} must contain a token and nothing else, as `windlass token prepare` writes it")
    return token
