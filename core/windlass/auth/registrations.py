"""The authenticators and authorizers that need none of Kubernetes' kinds."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass.auth.authenticators import CertificateAuthenticator, TokenFileAuthenticator
from windlass.auth.authorizers import AdminAuthorizer, HealthAuthorizer
from windlass.plugin.registration import DriverRegistration


def _build_certificates(config: Mapping[str, Any]) -> CertificateAuthenticator:
    reader = config.get("reader")
    serves_nodes = reader is None or reader.resource_of("v1", "Node") is not None
    return CertificateAuthenticator(config.get("lookup"), accepts_nodes=serves_nodes)


def _build_token_file(config: Mapping[str, Any]) -> TokenFileAuthenticator | None:
    path = config.get("token_file")
    return TokenFileAuthenticator(Path(path)) if path else None


CERTIFICATE = DriverRegistration(
    "certificate", _build_certificates, "client certificates: CN is the user, O the groups"
)
TOKEN_FILE = DriverRegistration("token-file", _build_token_file, "static bearer tokens from a file")
ADMIN = DriverRegistration("admin", lambda _: AdminAuthorizer(), "allows all requests of the group system:masters")
HEALTH = DriverRegistration("health", lambda _: HealthAuthorizer(), "allows anyone to read health and cluster-info")
