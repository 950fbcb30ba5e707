"""The built-in plugin `windlass-auth-oidc`.

It accepts the ID tokens of an OpenID Connect provider, if one is configured.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, fields

from windlass import AuthenticatorContext, DriverRegistration, hookimpl
from windlass.plugin.interfaces.authn import Authenticator
from windlass_oidc.options import OidcSchema

windlass_hookspec_versions = (1,)


class AuthSchema(Schema):
    """Settings of authentication."""

    oidc = fields.Nested(
        OidcSchema, metadata={"description": "An OpenID Connect provider whose ID tokens are accepted."}
    )


def _build(context: AuthenticatorContext) -> Authenticator | None:
    if not context.config.get("oidc"):
        return None
    from windlass_oidc.authenticator import OidcAuthenticator  # noqa: PLC0415 - every process loads this module

    return OidcAuthenticator(context.config["oidc"], context.clock)


@hookimpl
def register_authenticators() -> Sequence[DriverRegistration]:
    """Register the authenticator `oidc`."""
    return [DriverRegistration("oidc", _build, "ID tokens of an OpenID Connect provider")]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the section `windlass-auth`. Released configuration files have the settings under that name."""
    return {"section": "windlass-auth", "schema": AuthSchema}
