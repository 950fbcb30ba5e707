"""What the command sends to a machine, and what the machine responds.

An agent accepts every administrator, so an order is also signed with the CA's key. The new keys are encrypted with the
old CA key and the old token key together: a machine that only claims to be a control plane cannot read them.
"""

import base64
import hashlib
import json
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from windlass.auth.service_accounts.keys import KEY_FILE
from windlass.errors import BackupError, WindlassError
from windlass.store.backup import encryption
from windlass_cluster.rotation.staging import Files, Step

CONTEXT = b"windlass rotation order 1\0"
"""Precedes the signed text, so that no certificate is also a valid order, and no order a certificate."""
SIGNATURE = ec.ECDSA(hashes.SHA256())


class RotationError(WindlassError):
    """A step cannot be carried out."""


@dataclass(frozen=True, slots=True)
class Order:
    """Tells one node to carry out `step`. `Step.NONE` only requests its `Progress`.

    `authority`: the new CA in PEM, or '' before there is one. `token_key`: the ID of the new token key, or ''.
    `payload`: the result of `seal` for a control plane's `trust`, and the certificate for a worker's `reissue`.
    """

    node: str
    step: Step = Step.NONE
    authority: str = ""
    token_key: str = ""
    payload: str = ""


@dataclass(frozen=True, slots=True)
class Progress:
    """A machine's state after an order.

    `request`: a worker's signing request for its next key. `node_key`: the hash of the node's current key.
    `stale_pods`: the UIDs of the pods with a file that needs the old keys. `is_loading`: ZooKeeper has not restarted
    yet.
    """

    step: Step
    is_control_plane: bool
    node_key: str
    request: str = ""
    stale_pods: Sequence[str] = ()
    is_loading: bool = False

    def encode(self) -> bytes:
        """Return the response to an order."""
        return json.dumps(asdict(self)).encode()

    @classmethod
    def decode(cls, body: bytes) -> Progress:
        """Parse a response. Raises RotationError."""
        try:
            fields = json.loads(body)
            return cls(**{**fields, "step": Step(fields["step"])})
        except (ValueError, KeyError, TypeError) as error:
            raise RotationError(f"its response is invalid ({error}); run the same release on all machines") from error


def load_key(path: Path) -> ec.EllipticCurvePrivateKey:
    """Return the key in a file. Raises RotationError."""
    with suppress(OSError, ValueError, TypeError):
        key = serialization.load_pem_private_key(path.read_bytes(), password=None)
        if isinstance(key, ec.EllipticCurvePrivateKey):
            return key
    raise RotationError(f"{path} is missing, or is not an unencrypted EC private key")


def sign(order: Order, keys: Sequence[ec.EllipticCurvePrivateKey]) -> bytes:
    """Return an order with a signature by each key."""
    text = json.dumps(asdict(order))
    signatures = [key.sign(CONTEXT + text.encode(), SIGNATURE).hex() for key in keys]
    return json.dumps({"order": text, "signatures": signatures}).encode()


def verify(message: bytes, authorities: bytes) -> Order | None:
    """Return the order if one of the CAs has signed it. Raises RotationError if the message is malformed."""
    keys = [certificate.public_key() for certificate in x509.load_pem_x509_certificates(authorities)]
    try:
        envelope = json.loads(message)
        signed = CONTEXT + envelope["order"].encode()
        signatures = list(map(bytes.fromhex, envelope["signatures"]))
        if not any(_has_signed(key, signed, signature) for key in keys for signature in signatures):
            return None
        fields = json.loads(envelope["order"])
        return Order(**{**fields, "step": Step(fields["step"])})
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise RotationError(f"the order is invalid ({error}); run the same release on all machines") from error


def seal(files: Files, old_keys: Path) -> str:
    """Encrypt files for the machines that have the keys in the folder `old_keys`."""
    return base64.b64encode(encryption.encrypt(b"", files, _shared_secret(old_keys))).decode()


def unseal(payload: str, old_keys: Path) -> Files:
    """Return the files that `seal` has encrypted. Raises RotationError."""
    try:
        return encryption.decrypt(base64.b64decode(payload), _shared_secret(old_keys))[1]
    except (BackupError, ValueError) as error:
        raise RotationError(
            f"cannot decrypt the new keys: ca.key and {KEY_FILE} in {old_keys} must be the same on all control planes"
        ) from error


def _has_signed(key: object, signed: bytes, signature: bytes) -> bool:
    with suppress(InvalidSignature):
        if isinstance(key, ec.EllipticCurvePublicKey):
            key.verify(signature, signed, SIGNATURE)
            return True
    return False


def _shared_secret(directory: Path) -> str:
    numbers = [load_key(directory / name).private_numbers().private_value for name in ("ca.key", KEY_FILE)]
    return hashlib.sha256(CONTEXT + json.dumps(numbers).encode()).hexdigest()
