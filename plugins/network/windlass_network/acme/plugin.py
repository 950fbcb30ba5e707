"""Registration of automatic certificates."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, ValidationError, fields, validate, validates_schema

from windlass import hookimpl
from windlass.plugin.interfaces.controller import Controller, ControllerContext, ControllerRegistration
from windlass.plugin.interfaces.restore import RestoreRules

windlass_hookspec_versions = (1,)


class AcmeSchema(Schema):
    """Settings for automatic certificates. Without `directory`, no certificate authority is contacted."""

    directory = fields.String(
        validate=validate.URL(schemes={"https"}, require_tld=False, error="must be an https:// URL"),
        metadata={"description": "The directory URL of an ACME CA. Setting it accepts that CA's terms of service."},
    )
    email = fields.String(validate=validate.Email(), metadata={"description": "The contact address of the account."})
    ca_file = fields.String(
        metadata={
            "description": "A PEM file with the certificates that verify the directory's own TLS certificate.",
            "default": "the public CAs",
        }
    )
    eab_key_id = fields.String(
        validate=validate.Length(min=1),
        metadata={"description": "The key ID for a CA that requires external account binding."},
    )
    eab_hmac_key_file = fields.String(
        validate=validate.Length(min=1), metadata={"description": "A file with the HMAC key of that ID, in base64url."}
    )

    @validates_schema
    def check_directory(self, data: Mapping[str, Any], **_: Any) -> None:
        """Reject a section that would have no effect."""
        if data and "directory" not in data:
            raise ValidationError("is required, such as https://acme-v02.api.letsencrypt.org/directory", "directory")
        if ("eab_key_id" in data) != ("eab_hmac_key_file" in data):
            raise ValidationError("and eab_hmac_key_file must be set together", "eab_key_id")


def build_controller(context: ControllerContext) -> Controller:
    """Build the controller. The ACME and cryptography libraries are imported only if a CA is configured."""
    if not context.config.get("directory"):
        from windlass_network.acme.unconfigured import Unconfigured  # noqa: PLC0415

        return Unconfigured(context)
    from windlass_network.acme.controller import AcmeController  # noqa: PLC0415

    return AcmeController(context)


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controller, with a prefix because a third-party controller may be called `acme`."""
    return [ControllerRegistration("windlass-acme", build_controller)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-network-acme", "schema": AcmeSchema}


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Register what must match the CA's records."""
    return [
        RestoreRules(
            "windlass-acme",
            keep="windlass_network.acme.restoring:keep",
            silence="windlass_network.acme.restoring:silence",
        )
    ]
