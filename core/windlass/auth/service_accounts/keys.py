"""The ES256 key that signs service account tokens, stored in DATA_DIR/pki.

The keys in `service-account-*` files verify tokens too. During `windlass rotate-ca`, the next key signs only the tokens
that are bound to pods. Any other token that the holder of a leaked key requests meanwhile ends with the rotation.
"""

import base64
import hashlib
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from windlass.auth.service_accounts.algorithm import ALGORITHM
from windlass.errors import ConfigError
from windlass.files import atomic_file, make_directories

KEY_FILE = "service-account.key"
NEXT_KEY_FILE = "service-account-next.key"
OLD_KEYS = "service-account-*"
COORDINATE_BYTES = 32


@dataclass(frozen=True, slots=True)
class SigningKeys:
    """`private` signs tokens, with the key ID `key_id`. `public` has the verification keys by ID.

    `upcoming` is the next key, once it signs the tokens of pods.
    """

    key_id: str
    private: ec.EllipticCurvePrivateKey
    public: Mapping[str, ec.EllipticCurvePublicKey]
    upcoming: SigningKeys | None = None

    @property
    def newest(self) -> SigningKeys:
        """The keys that sign the tokens of pods."""
        return self.upcoming or self

    def jwks(self) -> dict[str, list[dict[str, str]]]:
        """Return the public keys as a JSON Web Key Set (RFC 7517)."""
        return {"keys": [_jwk(key_id, key) for key_id, key in self.public.items()]}


def key_files(pki: Path) -> list[Path]:
    """Return the files of the keys that sign or verify tokens."""
    return sorted(pki.glob("service-account*"))


def load_or_create(pki: Path) -> SigningKeys:
    """Load the keys, and create one if there is none. Safe for concurrent processes. Raises ConfigError."""
    path = pki / KEY_FILE
    if not path.exists():
        _create(path)
    private = _load_private(path)
    keys = [private.public_key(), *(_public(_load(old)) for old in sorted(pki.glob(OLD_KEYS)))]
    public = {key_id_of(key): key for key in keys}
    upcoming = None
    if (pki / NEXT_KEY_FILE).exists():
        next_key = _load_private(pki / NEXT_KEY_FILE)
        upcoming = SigningKeys(key_id_of(next_key.public_key()), next_key, public)
    return SigningKeys(key_id_of(private.public_key()), private, public, upcoming)


def key_id_of(key: ec.EllipticCurvePublicKey) -> str:
    """Return a key's ID: the hash of its public key, as in Kubernetes."""
    encoded = key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return _base64url(hashlib.sha256(encoded).digest())


def _create(path: Path) -> None:
    """Create a key. If several processes do so concurrently, all use the first one."""
    key = ec.generate_private_key(ec.SECP256R1())
    content = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    make_directories(path.parent)
    with suppress(FileExistsError), atomic_file(path, sync=True, exclusive=True) as file:
        file.write(content)


def _load_private(path: Path) -> ec.EllipticCurvePrivateKey:
    key = _load(path)
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise ConfigError(f"{path}: not a private key")
    return key


def _load(path: Path) -> ec.EllipticCurvePrivateKey | ec.EllipticCurvePublicKey:
    content = path.read_bytes()
    try:
        if b"PRIVATE KEY" in content:
            key: object = serialization.load_pem_private_key(content, password=None)
        else:
            key = serialization.load_pem_public_key(content)
    except ValueError as error:
        raise ConfigError(f"{path}: not a PEM-encoded key: {error}") from error
    if not isinstance(key, ec.EllipticCurvePrivateKey | ec.EllipticCurvePublicKey):
        raise ConfigError(f"{path}: not an EC key")
    if not isinstance(key.curve, ec.SECP256R1):
        raise ConfigError(f"{path}: the curve must be P-256, not {key.curve.name}")
    return key


def _public(key: ec.EllipticCurvePrivateKey | ec.EllipticCurvePublicKey) -> ec.EllipticCurvePublicKey:
    return key.public_key() if isinstance(key, ec.EllipticCurvePrivateKey) else key


def _jwk(key_id: str, key: ec.EllipticCurvePublicKey) -> dict[str, str]:
    numbers = key.public_numbers()
    x, y = (_base64url(n.to_bytes(COORDINATE_BYTES, "big")) for n in (numbers.x, numbers.y))
    return {"use": "sig", "kty": "EC", "kid": key_id, "crv": "P-256", "alg": ALGORITHM, "x": x, "y": y}


def _base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
