"""The one place that builds TLS client contexts.

Clusters' certificates are made for programs in Go, and Python's defaults differ from Go's and between its own versions.
These contexts follow Go's `crypto/tls` on every supported Python:

- Every certificate of a bundle is trusted, also an intermediate CA or a server's own certificate.
- Extensions that only RFC 5280 demands, such as key identifiers, are optional.
- A server's name must be a subject alternative name. The common name does not count.
"""

import base64
import re
import ssl
from contextlib import suppress
from ipaddress import ip_address
from os import PathLike
from pathlib import Path

__all__ = ["client_context", "is_loopback", "unverified_context"]

CERTIFICATE = re.compile(rb"-----BEGIN CERTIFICATE-----([A-Za-z0-9+/=\s]*)-----END CERTIFICATE-----")
CIPHERS = "ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES:!AESCCM"
"""Go's key exchange and ciphers for TLS 1.2."""
SECURITY_LEVEL = 1 if ssl.OPENSSL_VERSION_INFO >= (3,) else 2
"""Go accepts RSA keys of 1024 bits and rejects SHA-1. Before OpenSSL 3, level 1 accepted SHA-1 too."""


def client_context(
    ca: str | bytes = b"", *, ca_file: str | PathLike[str] = "", with_system: bool = False
) -> ssl.SSLContext:
    """Return a context that verifies servers as Go's programs do. It blocks while it reads files.

    It trusts the PEM certificates in `ca` and `ca_file`. It trusts the system's CAs if neither is given, or with
    `with_system`. Raises OSError if the file cannot be read, or if a bundle has no usable certificate.
    """
    context = _new_context()
    context.verify_flags = ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
    context.hostname_checks_common_name = False
    if ca:
        _trust(context, ca.encode() if isinstance(ca, str) else ca)
    if ca_file:
        _trust(context, Path(ca_file).read_bytes())
    if with_system or not (ca or ca_file):
        context.load_default_certs()
    return context


def unverified_context() -> ssl.SSLContext:
    """Return a context that accepts any server, as `insecure-skip-tls-verify` does."""
    context = _new_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def is_loopback(host: str) -> bool:
    """Return whether a name or an address, without port or brackets, is loopback. Traffic to it needs no TLS."""
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _new_context() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers(f"{CIPHERS}:@SECLEVEL={SECURITY_LEVEL}")
    return context


def _trust(context: ssl.SSLContext, bundle: bytes) -> None:
    """Add a bundle's certificates. Like Go, skip comments, keys and damaged certificates, where OpenSSL would stop."""
    is_usable = False
    for encoded in CERTIFICATE.findall(bundle):
        with suppress(ValueError, ssl.SSLError):
            context.load_verify_locations(cadata=base64.b64decode(encoded))
            is_usable = True
    if not is_usable:
        raise ssl.SSLError(ssl.SSL_ERROR_SSL, "it has no PEM certificate")
