"""The cluster's CA, for the requests that need its key."""

from pathlib import Path
from typing import TYPE_CHECKING

from windlass.errors import UnavailableError

if TYPE_CHECKING:
    from windlass.auth.pki import CertificateAuthority


def load_authority(pki: Path, lifetime_seconds: float) -> CertificateAuthority:
    """Return the cluster's CA. Raises 503 if this server does not have its key."""
    from windlass.auth.pki import CertificateAuthority  # noqa: PLC0415 - imports cryptography, which is slow

    if not (pki / "ca.key").exists():
        raise UnavailableError("this API server does not have the CA key: join through the server that has it")
    return CertificateAuthority(pki, lifetime_seconds=lifetime_seconds)
