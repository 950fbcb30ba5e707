"""The authenticators and authorizers that need none of Kubernetes' kinds."""

from windlass.auth.authenticators import CertificateAuthenticator, TokenFileAuthenticator
from windlass.auth.authorizers import AdminAuthorizer, HealthAuthorizer
from windlass.plugin.contexts import AuthenticatorContext
from windlass.plugin.registration import DriverRegistration


def _build_certificates(context: AuthenticatorContext) -> CertificateAuthenticator:
    reader = context.reader
    serves_nodes = reader is None or reader.resource_of("v1", "Node") is not None
    return CertificateAuthenticator(context.lookup, accepts_nodes=serves_nodes)


def _build_token_file(context: AuthenticatorContext) -> TokenFileAuthenticator | None:
    return TokenFileAuthenticator(context.token_file) if context.token_file else None


CERTIFICATE = DriverRegistration(
    "certificate", _build_certificates, "client certificates: CN is the user, O the groups"
)
TOKEN_FILE = DriverRegistration("token-file", _build_token_file, "static bearer tokens from a file")
ADMIN = DriverRegistration("admin", lambda _: AdminAuthorizer(), "allows all requests of the group system:masters")
HEALTH = DriverRegistration("health", lambda _: HealthAuthorizer(), "allows anyone to read health and cluster-info")
