"""Validates TLS Secrets before nginx loads them: one mismatched certificate and key would stop every site."""

import base64
import binascii
from datetime import UTC, datetime

from cryptography import x509
from cryptography.exceptions import InternalError, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from windlass import ObjView
from windlass.caches import bounded_cache
from windlass_network.ingress.model import Certificate


def read_certificate(secret: ObjView) -> Certificate:
    """Return a Secret's certificate and key. Raises ValueError, whose message never contains the key."""
    data = secret.get("data") or {}
    try:
        return _read(data.get("tls.crt") or "", data.get("tls.key") or "")
    except (x509.InvalidVersion, UnsupportedAlgorithm, InternalError) as error:
        raise ValueError("tls.crt or tls.key has a version or an algorithm that is not supported") from error


def create_placeholder() -> Certificate:
    """Return a self-signed certificate for the hosts that have none. It is valid for no name."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name.from_rfc4514_string("CN=Windlass ingress placeholder certificate")
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(datetime(2000, 1, 1, tzinfo=UTC))
        .not_valid_after(datetime(9999, 12, 31, tzinfo=UTC))
        .sign(key, hashes.SHA256())
    )
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return Certificate(certificate.public_bytes(Encoding.PEM), private)


# Loading an RSA key takes tens of milliseconds, and every change of endpoints is a new plan.
@bounded_cache(4096, max_bytes=64 << 20, is_transient=False)
def _read(encoded_chain: str, encoded_key: str) -> Certificate:
    try:
        chain, key = (base64.b64decode(text, validate=True) for text in (encoded_chain, encoded_key))
    except binascii.Error as error:
        raise ValueError("tls.crt or tls.key is not valid base64") from error
    try:
        certificates = x509.load_pem_x509_certificates(chain)
    except ValueError as error:
        raise ValueError("tls.crt is not a PEM certificate") from error
    try:
        private = serialization.load_pem_private_key(key, password=None)
    except (ValueError, TypeError) as error:
        raise ValueError("tls.key is not a PEM private key") from error
    form = (Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    if certificates[0].public_key().public_bytes(*form) != private.public_key().public_bytes(*form):
        raise ValueError("tls.key does not match tls.crt")
    written = b"".join(certificate.public_bytes(Encoding.PEM) for certificate in certificates)
    return Certificate(written, key)
