"""How a key that was prepared before the cluster vouches for the cluster's CA.

The first control plane's files often travel in user data, which a cloud keeps and serves for the machine's lifetime.
So their key never becomes the CA's. The machine creates the CA, signs its hash once with the prepared key, and
publishes that in `cluster-info`. Nothing in the cluster accepts the prepared key.

Kubernetes signs `cluster-info` with the token instead. Then every worker's user data would let its reader pose as the
control plane to the other workers.
"""

import base64
import json

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from windlass.auth.pki import certificate_key_hash

ENDORSEMENT = "prepared-endorsement"
"""The key in `cluster-info`, and the file in the data directory."""


def endorse(ca_hash: str, certificate: bytes, key: bytes) -> str:
    """Return the statement of a prepared certificate and its EC key that `ca_hash` is the cluster's."""
    signer = load_pem_private_key(key, None)
    assert isinstance(signer, ec.EllipticCurvePrivateKey)
    signature = signer.sign(_statement(ca_hash), ec.ECDSA(hashes.SHA256()))
    return json.dumps({"certificate": certificate.decode(), "signature": base64.b64encode(signature).decode()})


def is_endorsed(ca_hash: str, endorsement: str, prepared_hash: str) -> bool:
    """Return whether the key with `prepared_hash` has vouched for a CA. `endorsement` may come from anyone."""
    try:
        fields = json.loads(endorsement)
        certificate = fields["certificate"].encode()
        if certificate_key_hash(certificate) != prepared_hash:
            return False
        signer = x509.load_pem_x509_certificate(certificate).public_key()
        assert isinstance(signer, ec.EllipticCurvePublicKey)
        signer.verify(base64.b64decode(fields["signature"]), _statement(ca_hash), ec.ECDSA(hashes.SHA256()))
    except ValueError, KeyError, TypeError, AttributeError, RecursionError, InvalidSignature, UnsupportedAlgorithm:
        return False
    return True


def _statement(ca_hash: str) -> bytes:
    return f"windlass cluster CA {ca_hash}".encode()
