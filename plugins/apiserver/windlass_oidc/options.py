"""The settings of OIDC, named after kube-apiserver's `--oidc-*` flags. Every process imports this module."""

from typing import Any

from marshmallow import Schema, fields, validate

ALGORITHMS = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512")


def _text(description: str, **options: Any) -> fields.String:
    return fields.String(metadata={"description": description}, **options)


class OidcSchema(Schema):
    """An OpenID Connect provider whose ID tokens the API server accepts."""

    issuer_url = _text(
        "The `iss` claim, an https URL.", required=True, validate=validate.URL(schemes={"https"}, require_tld=False)
    )
    client_id = _text("The audience that a token must have.", required=True, validate=validate.Length(min=1))
    username_claim = _text("The claim with the user name.", load_default="sub")
    username_prefix = fields.String(
        metadata={"description": "Prefix of user names. `-` means none.", "default": "`ISSUER#`, or none for `email`"}
    )
    groups_claim = _text("The claim with the user's groups. By default, users have none.")
    groups_prefix = _text("Prefix of group names.")
    required_claims = fields.Dict(
        fields.String(), fields.String(), metadata={"description": "Claims that a token must have, with their values."}
    )
    ca_file = _text("PEM file with the CA of the provider's certificate. By default, the system's CAs are trusted.")
    signing_algorithms = fields.List(
        fields.String(validate=validate.OneOf(ALGORITHMS)),
        load_default=lambda: ["RS256"],
        metadata={"description": "Accepted signature algorithms: `RS*`, `PS*` or `ES*`."},
    )
