"""The cluster's certificate authority. It is created at the first start, in owner-only files in DATA_DIR/pki.

As in Kubernetes, a certificate's CN is the user and each O is a group. Keys are EC P-256, because a start needs several
and each takes only a millisecond to generate.

`ca.crt` has every CA that is trusted, which is two during a rotation. The one whose key is in `ca.key` signs.

The cluster's certificates are backdated by 20 years, so that a wrong clock does not stop it. Users' are not.
"""

import hashlib
import ipaddress
from collections.abc import Container, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from windlass.certificates import BACKDATE, LIFETIME_SECONDS, LONG_BACKDATE, Validity, read_validity, write_private
from windlass.clock import Clock, SystemClock
from windlass.errors import ConfigError
from windlass.files import make_directories
from windlass.plugin.interfaces.authn import NODE_GROUP, NODE_PREFIX

CA_NAME = "windlass-ca"
"""The common name of a generated CA. One that replaces another has a suffix."""
CA_LIFETIME = timedelta(days=3650)
EARLIEST_PLAUSIBLE = datetime(2026, 1, 1, tzinfo=UTC)
"""An earlier clock has not been set yet, and must not shorten the CA's life."""
EXTENDED_USAGES = {"client auth": ExtendedKeyUsageOID.CLIENT_AUTH, "server auth": ExtendedKeyUsageOID.SERVER_AUTH}
"""The Kubernetes key usages that map to an extended key usage. The others add no extension."""
FRONT_PROXY = "front-proxy"
"""The directory of the client certificate that the API server presents to aggregated API servers."""


@contextmanager
def _unreadable_is_value_error() -> Iterator[None]:
    """Convert cryptography's errors for an invalid signing request to ValueError, which not all of them are."""
    try:
        yield
    except (
        UnsupportedAlgorithm,
        x509.InvalidVersion,
        x509.DuplicateExtension,
        x509.UnsupportedGeneralNameType,
    ) as error:
        raise ValueError(str(error)) from error


@dataclass(frozen=True, slots=True)
class CertificateRequest:
    """A certificate to issue. `hosts` are DNS names and IP addresses; without any it is for clients only."""

    common_name: str
    organizations: Sequence[str] = ()
    hosts: Sequence[str] = ()


class CertificateAuthority:
    """Issues certificates into a directory, and reuses those that are still valid."""

    def __init__(
        self,
        directory: Path,
        clock: Clock | None = None,
        *,
        lifetime_seconds: float = LIFETIME_SECONDS,
        name: str = CA_NAME,
    ) -> None:
        """`name` is the common name, if the CA has to be created."""
        self.directory = directory
        self._lifetime = timedelta(seconds=lifetime_seconds)
        self._clock = clock or SystemClock()
        make_directories(directory)
        self._trusted, self._key = self._load_or_create(name)
        own = (authority for authority in self._trusted if authority.public_key() == self._key.public_key())
        self._certificate = next(own, self._trusted[0])

    @property
    def is_generated(self) -> bool:
        """Whether Windlass has created this CA, rather than the user."""
        return self._certificate.issuer.rfc4514_string().partition("@")[0] == f"CN={CA_NAME}"

    @property
    def certificate_path(self) -> Path:
        """The CA certificate, for clients to trust."""
        return self.directory / "ca.crt"

    def issue(self, name: str, request: CertificateRequest) -> tuple[Path, Path]:
        """Return the paths of NAME.crt and NAME.key. Issues them unless a matching pair exists."""
        certificate_path = self.directory / f"{name}.crt"
        key_path = self.directory / f"{name}.key"
        if certificate_path.exists() and key_path.exists() and self._is_reusable(certificate_path, request):
            return certificate_path, key_path
        certificate = self._sign(request, _private_key(key_path).public_key(), self._clock.now())
        write_private(certificate_path, certificate.public_bytes(serialization.Encoding.PEM))
        return certificate_path, key_path

    def revalidate(self) -> None:
        """Sign the CA's own certificate again if it is not valid now. What it has issued stays trusted."""
        own = _validity(self._certificate)
        if self.is_generated and not own.starts <= self._clock.now() < own.expires:
            position = self._trusted.index(self._certificate)
            self._certificate = self._trusted[position] = self._self_sign(self._key, self._certificate.subject)
            bundle = b"".join(authority.public_bytes(serialization.Encoding.PEM) for authority in self._trusted)
            write_private(self.certificate_path, bundle)

    @_unreadable_is_value_error()
    def read_request(self, pem: bytes) -> tuple[ec.EllipticCurvePublicKey, str]:
        """Return a signing request's public key and its hash.

        Raises ValueError if the request's signature is invalid.
        """
        request = x509.load_pem_x509_csr(pem)
        key = request.public_key()
        if not isinstance(key, ec.EllipticCurvePublicKey) or not request.is_signature_valid:
            raise ValueError("expected a certificate signing request that is signed with its own EC key")
        return key, key_hash(key)

    def certify_node(
        self, name: str, addresses: Sequence[str], key: ec.EllipticCurvePublicKey, revoked: datetime | None = None
    ) -> bytes:
        """Return a node's certificate, in PEM. It is not older than `revoked`, even if the clock was set back since."""
        request = CertificateRequest(f"{NODE_PREFIX}{name}", (NODE_GROUP,), addresses)
        now = self._clock.now()
        return self._sign(request, key, max(now, revoked or now)).public_bytes(serialization.Encoding.PEM)

    @_unreadable_is_value_error()
    def certify_request(self, pem: bytes, usages: Sequence[str], lifetime: timedelta) -> bytes:
        """Return a certificate in PEM with the subject and the names of a signing request.

        The caller must have checked that the request is approved. Raises ValueError.
        """
        request = x509.load_pem_x509_csr(pem)
        key = request.public_key()
        if not request.is_signature_valid or not isinstance(key, ec.EllipticCurvePublicKey | rsa.RSAPublicKey):
            raise ValueError("expected a certificate signing request that is signed with its own EC or RSA key")
        found = request.extensions.get_extension_for_class
        try:
            names: x509.SubjectAlternativeName | None = found(x509.SubjectAlternativeName).value
        except x509.ExtensionNotFound:
            names = None
        extended = [EXTENDED_USAGES[usage] for usage in usages if usage in EXTENDED_USAGES]
        now = self._clock.now()
        validity = Validity(now - BACKDATE, now + min(lifetime, timedelta(seconds=LIFETIME_SECONDS)))
        return self._issue(request.subject, key, names, extended, validity).public_bytes(serialization.Encoding.PEM)

    def read_own(self, pem: bytes) -> tuple[str, Validity]:
        """Return the common name and the validity of a certificate. Raises ValueError unless this CA has issued it."""
        certificate = self._load_own(pem)
        names = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
        return str(names[-1].value) if names else "", _validity(certificate)

    def renew(self, pem: bytes, earlier: timedelta = timedelta(), without: Container[str] = ()) -> bytes:
        """Return a certificate with the same key, subject, names and usages, dated `earlier`. Raises as `read_own`.

        The hosts in `without` are left out.
        """
        old = self._load_own(pem)
        key = old.public_key()
        if not isinstance(key, ec.EllipticCurvePublicKey | rsa.RSAPublicKey):
            raise ValueError("expected a certificate for an EC or RSA key")  # noqa: TRY004 - the input is invalid
        return self._copy(old, key, earlier, without)

    def trusts(self, pem: bytes) -> bool:
        """Return whether one of the trusted CAs has issued a certificate. Raises ValueError if it is none."""
        certificate = x509.load_pem_x509_certificate(pem)
        return certificate not in self._trusted and any(
            _has_issued(authority, certificate) for authority in self._trusted
        )

    def rekey(self, pem: bytes) -> tuple[bytes, bytes]:
        """Return a certificate with the same subject, names and usages for a new key, and that key."""
        key = ec.generate_private_key(ec.SECP256R1())
        return self._copy(x509.load_pem_x509_certificate(pem), key.public_key(), timedelta()), _pem(key)

    def _copy(
        self,
        old: x509.Certificate,
        key: ec.EllipticCurvePublicKey | rsa.RSAPublicKey,
        earlier: timedelta,
        without: Container[str] = (),
    ) -> bytes:
        extensions = {type(extension.value): extension.value for extension in old.extensions}
        names = extensions.get(x509.SubjectAlternativeName)
        usages = list(extensions.get(x509.ExtendedKeyUsage, ()))
        if names is not None:
            kept = [name for name in names if str(name.value) not in without]
            names = x509.SubjectAlternativeName(kept) if kept else None
            if not kept:  # a client would match the common name instead
                usages = [ExtendedKeyUsageOID.CLIENT_AUTH]
        # If the clock is behind, a certificate dated by it would expire or count as revoked once it is corrected.
        now = self._clock.now() - earlier
        before = _validity(old).issued
        validity = self._own_validity(before if now < before < now + LONG_BACKDATE else now)
        return self._issue(old.subject, key, names, usages, validity).public_bytes(serialization.Encoding.PEM)

    def _own_validity(self, issued: datetime) -> Validity:
        return Validity(issued - LONG_BACKDATE, issued + self._lifetime)

    @_unreadable_is_value_error()
    def _load_own(self, pem: bytes) -> x509.Certificate:
        certificate = x509.load_pem_x509_certificate(pem)
        if certificate == self._certificate or not _has_issued(self._certificate, certificate):
            raise ValueError("the cluster's CA has not issued this certificate")
        return certificate

    def _load_or_create(self, name: str) -> tuple[list[x509.Certificate], ec.EllipticCurvePrivateKey]:
        certificate_path = self.directory / "ca.crt"
        key_path = self.directory / "ca.key"
        if certificate_path.exists():
            if not key_path.exists():
                raise ConfigError(f"{key_path} is missing; restore it, or remove {self.directory} to create a new CA")
            trusted = x509.load_pem_x509_certificates(certificate_path.read_bytes())
            key = serialization.load_pem_private_key(key_path.read_bytes(), password=None)
            if not isinstance(key, ec.EllipticCurvePrivateKey):
                raise ConfigError(f"{key_path}: not an EC private key; remove {self.directory} to create a new CA")
            return trusted, key
        key = ec.generate_private_key(ec.SECP256R1())
        certificate = self._self_sign(key, _subject(CertificateRequest(name)))
        write_private(key_path, _pem(key))
        write_private(certificate_path, certificate.public_bytes(serialization.Encoding.PEM))
        return [certificate], key

    def _self_sign(self, key: ec.EllipticCurvePrivateKey, name: x509.Name) -> x509.Certificate:
        now = self._clock.now()
        key_id = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
        usage = x509.KeyUsage(
            digital_signature=True,
            key_cert_sign=True,
            crl_sign=True,
            content_commitment=False,
            key_encipherment=False,
            data_encipherment=False,
            key_agreement=False,
            encipher_only=False,
            decipher_only=False,
        )
        return (
            x509.CertificateBuilder()
            .subject_name(name)
            .issuer_name(name)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - LONG_BACKDATE)
            .not_valid_after(max(now, EARLIEST_PLAUSIBLE) + CA_LIFETIME)
            .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
            .add_extension(usage, critical=True)
            .add_extension(key_id, critical=False)
            .sign(key, hashes.SHA256())
        )

    def _sign(
        self, request: CertificateRequest, public_key: ec.EllipticCurvePublicKey, issued: datetime
    ) -> x509.Certificate:
        usages = [ExtendedKeyUsageOID.CLIENT_AUTH]
        validity = self._own_validity(issued)
        if not request.hosts:
            return self._issue(_subject(request), public_key, None, usages, validity)
        usages.append(ExtendedKeyUsageOID.SERVER_AUTH)
        names = x509.SubjectAlternativeName([_general_name(host) for host in request.hosts])
        return self._issue(_subject(request), public_key, names, usages, validity)

    def _issue(
        self,
        subject: x509.Name,
        public_key: ec.EllipticCurvePublicKey | rsa.RSAPublicKey,
        names: x509.SubjectAlternativeName | None,
        usages: Sequence[x509.ObjectIdentifier],
        validity: Validity,
    ) -> x509.Certificate:
        builder = (
            x509.CertificateBuilder()
            .subject_name(subject)
            .issuer_name(self._certificate.subject)
            .public_key(public_key)
            .serial_number(x509.random_serial_number())
            .not_valid_before(validity.starts)
            .not_valid_after(validity.expires)
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()), critical=False)
        )
        if usages:
            builder = builder.add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        if names is not None:
            builder = builder.add_extension(names, critical=False)
        return builder.sign(self._key, hashes.SHA256())

    def _is_reusable(self, path: Path, request: CertificateRequest) -> bool:
        certificate = x509.load_pem_x509_certificate(path.read_bytes())
        if (
            read_validity(path).is_due(self._clock.now(), self._lifetime)
            or certificate.subject != _subject(request)
            or not self.trusts(path.read_bytes())
        ):
            return False
        try:
            names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        except x509.ExtensionNotFound:
            return not request.hosts
        return {_general_name(host) for host in request.hosts} <= set(names)


def issue_front_proxy(pki: Path, lifetime_seconds: float = LIFETIME_SECONDS) -> None:
    """Issue the client certificate with which the API server asserts users' identities to aggregated API servers.

    It has a separate CA, which issues no other certificate.
    """
    authority = CertificateAuthority(pki / FRONT_PROXY, lifetime_seconds=lifetime_seconds)
    authority.revalidate()
    authority.issue("client", CertificateRequest(f"{FRONT_PROXY}-client"))


def key_hash(key: ec.EllipticCurvePublicKey) -> str:
    """Return a public key's hash, in the format of kubeadm's CA hash."""
    spki = key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return f"sha256:{hashlib.sha256(spki).hexdigest()}"


def certificate_key_hash(pem: bytes) -> str:
    """Return the hash of a certificate's key.

    Raises ValueError, also for extra PEM content, which would be trusted too.
    """
    certificate = x509.load_pem_x509_certificate(pem)
    if pem.split() != certificate.public_bytes(serialization.Encoding.PEM).split():
        raise ValueError("expected exactly one PEM certificate and no other data")
    key = certificate.public_key()
    if not isinstance(key, ec.EllipticCurvePublicKey):
        raise ValueError("not an EC key")  # noqa: TRY004 - the file is invalid
    return key_hash(key)


def authority_hashes(bundle: bytes) -> set[str]:
    """Return the hash of each CA's key in a bundle. Raises ValueError."""
    keys = (authority.public_key() for authority in x509.load_pem_x509_certificates(bundle))
    return {key_hash(key) for key in keys if isinstance(key, ec.EllipticCurvePublicKey)}


def signing_request(directory: Path, name: str) -> bytes:
    """Return a signing request in PEM for the key in NAME.key, which is created if it is missing."""
    key = _private_key(directory / f"{name}.key")
    subject = _subject(CertificateRequest(name))
    request = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, hashes.SHA256())
    return request.public_bytes(serialization.Encoding.PEM)


def _has_issued(authority: x509.Certificate, certificate: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(authority)  # the first CA of every cluster has the same name
    except ValueError, TypeError, InvalidSignature:
        return False
    return True


def _validity(certificate: x509.Certificate) -> Validity:
    return Validity(certificate.not_valid_before_utc, certificate.not_valid_after_utc)


def _private_key(path: Path) -> ec.EllipticCurvePrivateKey:
    """Return the key in a file, which is created if it is missing. Raises ConfigError."""
    if not path.exists():
        write_private(path, _pem(ec.generate_private_key(ec.SECP256R1())))
    with suppress(ValueError, TypeError):
        key = serialization.load_pem_private_key(path.read_bytes(), password=None)
        if isinstance(key, ec.EllipticCurvePrivateKey):
            return key
    raise ConfigError(f"{path}: not an EC private key; remove it to generate a new one")


def _pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def _subject(request: CertificateRequest) -> x509.Name:
    groups = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, group) for group in request.organizations]
    return x509.Name([*groups, x509.NameAttribute(NameOID.COMMON_NAME, request.common_name)])


def _general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)
