"""The built-in authenticators and authorizers, in call order."""

from windlass import AuthenticatorContext
from windlass.auth.registrations import ADMIN, CERTIFICATE, HEALTH, TOKEN_FILE
from windlass.plugin.registration import DriverRegistration
from windlass_auth.authenticators.bootstrap_tokens import BootstrapAuthorizer, BootstrapTokenAuthenticator
from windlass_auth.authorizers.node_authorizer import NodeAuthorizer
from windlass_auth.rbac.authorizer import RbacAuthorizer
from windlass_auth.service_accounts.authenticator import ServiceAccountAuthenticator
from windlass_auth.service_accounts.tokens import ServiceAccountTokens


def _build_service_accounts(context: AuthenticatorContext) -> ServiceAccountAuthenticator | None:
    pki = context.pki_dir
    reader = context.reader
    if not pki or reader is None:
        return None
    tokens = ServiceAccountTokens(pki, context.clock)
    return ServiceAccountAuthenticator(tokens, reader)


def _build_bootstrap_tokens(context: AuthenticatorContext) -> BootstrapTokenAuthenticator | None:
    reader = context.reader
    return BootstrapTokenAuthenticator(reader, context.clock) if reader is not None else None


AUTHENTICATORS = (
    CERTIFICATE,
    DriverRegistration("service-account", _build_service_accounts, "service account tokens issued by this cluster"),
    TOKEN_FILE,
    DriverRegistration("bootstrap-token", _build_bootstrap_tokens, "bootstrap tokens for joining nodes"),
)
AUTHORIZERS = (
    ADMIN,
    HEALTH,
    # Without Nodes, a node's certificate could not be revoked, because that is done by deleting its Node.
    DriverRegistration(
        "node",
        lambda _: NodeAuthorizer(),
        "allows a node the access that its host agent needs",
        requires=("kinds/Node",),
    ),
    DriverRegistration(
        "bootstrap", lambda _: BootstrapAuthorizer(), "allows a bootstrap token to request a node certificate"
    ),
    DriverRegistration("rbac", lambda _: RbacAuthorizer(), "role-based access control (RBAC)"),
)
