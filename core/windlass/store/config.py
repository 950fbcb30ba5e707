"""The configuration section of the built-in plugin `windlass-stores`."""

from typing import Any

from marshmallow import Schema, ValidationError, fields, validate, validates_schema

SECTION = "windlass-stores"
_ABSOLUTE = validate.Regexp("/", error="Must be an absolute path.")
_TIMEOUT = validate.Range(min=0.1)


def _path(description: str, **options: Any) -> fields.String:
    return fields.String(validate=_ABSOLUTE, metadata={"description": description}, **options)


def _seconds(description: str, default: int) -> fields.Float:
    return fields.Float(validate=_TIMEOUT, metadata={"description": description, "default": f"`{default}`"})


class ZooKeeperSchema(Schema):
    """The fields of `ZooKeeperSettings` that users may set. That class has the defaults."""

    session_timeout_seconds = _seconds(
        "Session timeout. A server is left after two thirds of it without a response.", 6
    )
    commit_timeout_seconds = _seconds("Timeout of a write, of waiting for an election, and of opening the store.", 10)
    read_timeout_seconds = _seconds("Timeout of a read, unless replies keep arriving.", 5)
    keep_changes = fields.Integer(
        strict=True,
        validate=validate.Range(min=1),
        metadata={"description": "Number of changes to keep. Large values are dropped sooner.", "default": "`20000`"},
    )
    tls = fields.Boolean(metadata={"description": "Use TLS. `ca` and `cert` imply it.", "default": "`false`"})
    ca = _path("PEM file of the CAs that sign the servers' certificates. Without it, the system's CAs are used.")
    cert = _path("PEM file of the client certificate.")
    key = _path("PEM file of the client certificate's key, unless `cert` contains it.")
    verify_hostname = fields.Boolean(
        metadata={
            "description": "Require that a server's certificate names the host or address in the store URL.",
            "default": "`true`",
        }
    )

    @validates_schema
    def check_tls(self, values: dict[str, Any], **_: Any) -> None:
        """Reject TLS settings that would have no effect."""
        if "key" in values and "cert" not in values:
            raise ValidationError("Requires cert.", "key")
        if values.get("tls") is False and ("ca" in values or "cert" in values):
            raise ValidationError("Cannot be false when ca or cert is set.", "tls")


class BackupSchema(Schema):
    """The fields of `BackupSchedule`."""

    directory = _path("Directory for the backups. Give each cluster its own.", required=True)
    interval_seconds = fields.Integer(
        strict=True,
        load_default=21600,
        validate=validate.Range(min=1),
        metadata={"description": "Time between backups."},
    )
    keep = fields.Integer(
        strict=True,
        load_default=28,
        validate=validate.Range(min=1),
        metadata={"description": "Number of backups to keep. Older ones are deleted after each successful backup."},
    )
    passphrase_file = _path("File whose first line is the passphrase that encrypts the backups.")
    include_keys = fields.Boolean(
        load_default=False,
        metadata={"description": "Include the cluster's keys and options. Requires `passphrase_file`."},
    )

    @validates_schema
    def check_passphrase(self, values: dict[str, Any], **_: Any) -> None:
        """Keys are never saved unencrypted."""
        if values["include_keys"] and "passphrase_file" not in values:
            raise ValidationError("Requires passphrase_file.", "include_keys")


class StoresSchema(Schema):
    """Settings of the stores, read by the API server, `windlass backup` and `windlass restore`."""

    zookeeper = fields.Nested(
        ZooKeeperSchema,
        metadata={"description": "The connection to [ZooKeeper](zookeeper.md#zookeeper)."},
    )
    local_backups = fields.Boolean(
        metadata={
            "description": "Keep [backups in the data directory](../operate/backups.md#automatic-backups).",
            "default": "`true`",
        }
    )
    backup = fields.Nested(
        BackupSchema,
        metadata={
            "description": "Turns on [scheduled backups](../operate/backups.md#scheduled-backups), for any store."
        },
    )
