"""The Secrets that the controller writes: certificates and the account key. Pure."""

import base64
import hashlib
from collections.abc import Iterable, Mapping
from datetime import datetime

from cryptography import x509

from windlass import Obj, ObjView
from windlass.client import split_key
from windlass.objects import annotations_of, labels_of
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.challenges import ACME_ACCOUNT
from windlass_network.ingress.model import Certificate

OWNED = "windlass.dev/acme"
"""The label of the Secrets that the controller created. It changes no other."""
DIRECTORY = "windlass.dev/acme-directory"
RENEW_AFTER = 2 / 3
"""The share of its lifetime after which a certificate is renewed, as Let's Encrypt recommends."""


def is_owned(secret: ObjView) -> bool:
    """Return whether the controller created a Secret."""
    return labels_of(secret).get(OWNED) == "true"


def fingerprint(secret: ObjView) -> str:
    """Return a digest of a Secret's certificate."""
    return hashlib.sha256(((secret.get("data") or {}).get("tls.crt") or "").encode()).hexdigest()


def ownership_patch(secret: ObjView, directory: str) -> Obj:
    """Return the patch that gives a Secret the controller's metadata again, unless it changes meanwhile."""
    version = secret["metadata"]["resourceVersion"]
    return {"metadata": {"resourceVersion": version, "labels": {OWNED: "true"}, "annotations": {DIRECTORY: directory}}}


def renewal_time(secret: ObjView, hosts: Iterable[str], directory: str) -> datetime | None:
    """Return when to renew a Secret's certificate; None if it is damaged, lacks a host or is from another CA."""
    if annotations_of(secret).get(DIRECTORY) != directory:
        return None
    try:
        leaf = x509.load_pem_x509_certificate(read_certificate(secret).chain)
        names = leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except ValueError, x509.ExtensionNotFound:
        return None
    if not set(hosts) <= set(names.get_values_for_type(x509.DNSName)):
        return None
    return leaf.not_valid_before_utc + (leaf.not_valid_after_utc - leaf.not_valid_before_utc) * RENEW_AFTER


def tls_secret(key: str, certificate: Certificate, directory: str, previous: ObjView | None) -> Obj:
    """Return the Secret for a certificate. It keeps what others added to the previous one, and its resourceVersion."""
    secret = previous or _new_secret(key, "kubernetes.io/tls")
    annotations = {**annotations_of(secret), DIRECTORY: directory}
    data = {**(secret.get("data") or {}), **_encode({"tls.crt": certificate.chain, "tls.key": certificate.key})}
    return {**secret, "metadata": {**secret["metadata"], "annotations": annotations}, "data": data}


def account_secret(key: bytes, thumbprint: str) -> Obj:
    """Return the Secret for an account key. The ingress controllers read the thumbprint from it."""
    return {**_new_secret(ACME_ACCOUNT, "Opaque"), "data": _encode({"key": key, "thumbprint": thumbprint.encode()})}


def account_key(secret: ObjView) -> bytes:
    """Return the key in the account's Secret."""
    return base64.b64decode((secret.get("data") or {}).get("key") or "")


def account_thumbprint(secret: ObjView) -> str:
    """Return the thumbprint that the account's Secret publishes."""
    return base64.b64decode((secret.get("data") or {}).get("thumbprint") or "").decode(errors="replace")


def _new_secret(key: str, secret_type: str) -> Obj:
    namespace, name = split_key(key)
    metadata = {"name": name, "namespace": namespace, "labels": {OWNED: "true"}}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": secret_type}


def _encode(data: Mapping[str, bytes]) -> dict[str, str]:
    return {name: base64.b64encode(value).decode() for name, value in data.items()}
