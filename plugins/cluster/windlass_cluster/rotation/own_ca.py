"""Checks a CA of the user's own, before any machine depends on it."""

from datetime import UTC, datetime
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import serialization

from windlass_cluster.rotation.orders import RotationError, load_key
from windlass_cluster.rotation.staging import Files


def read_own_ca(certificate_path: Path, key_path: Path, pki: Path) -> Files:
    """Return the files of a CA that can replace the one in `pki`. Raises RotationError."""
    key = load_key(key_path)
    try:
        (certificate,) = x509.load_pem_x509_certificates(certificate_path.read_bytes())
        certificate.verify_directly_issued_by(certificate)
        is_ca = certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    except ValueError, TypeError, InvalidSignature, x509.ExtensionNotFound:
        is_ca = False
    if not is_ca:
        raise RotationError(f"{certificate_path} must contain exactly one certificate, that of a self-signed CA")
    if certificate.public_key() != key.public_key():
        raise RotationError(f"{key_path} is not the key of {certificate_path}")
    if not certificate.not_valid_before_utc <= datetime.now(UTC) < certificate.not_valid_after_utc:
        raise RotationError(f"{certificate_path} has expired, or is not valid yet")
    for old in x509.load_pem_x509_certificates((pki / "ca.crt").read_bytes()):
        if old.subject == certificate.subject or old.public_key() == key.public_key():
            raise RotationError(f"{certificate_path} must have another subject and another key than the current CA")
    return {"ca.crt": certificate.public_bytes(serialization.Encoding.PEM), "ca.key": key_path.read_bytes()}
