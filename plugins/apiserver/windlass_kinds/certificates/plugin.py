"""The plugin `windlass-kinds-certificates`: CertificateSigningRequests."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from windlass_kinds.registration import kinds_hook

if TYPE_CHECKING:
    from windlass.registry.backend import WriterCheck

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.certificates.v1")


def writer_checks() -> Mapping[str, WriterCheck]:
    """Return the check of who may approve and sign. It is not a registration, so nothing can disable or replace it."""
    from windlass_kinds.certificates import signers, v1  # noqa: PLC0415 - only the API server needs these

    return {v1.GROUP: signers.check_signer}
