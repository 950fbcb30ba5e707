"""The built-in plugin `windlass-audit`: an audit log of the API server, enabled by setting its `path`."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from marshmallow import Schema, fields, validate

from windlass import DriverRegistration, HttpContext, hookimpl
from windlass.plugin.interfaces.restore import Restore, RestoreRules

windlass_hookspec_versions = (1,)
ABSOLUTE = validate.Regexp("^/", error="must be an absolute path")


class AuditSchema(Schema):
    """Settings of the audit log."""

    path = fields.String(
        validate=ABSOLUTE, metadata={"description": "Absolute path of the log file.", "default": "no audit log"}
    )
    policy = fields.String(
        validate=ABSOLUTE,
        metadata={
            "description": "Absolute path of a file with a Kubernetes audit Policy.",
            "default": "`Metadata` for all but health checks and Lease renewals",
        },
    )
    max_megabytes = fields.Integer(
        strict=True,
        load_default=100,
        validate=validate.Range(min=1),
        metadata={"description": "Size at which the file is rotated."},
    )
    max_backups = fields.Integer(
        strict=True,
        load_default=10,
        validate=validate.Range(min=1),
        metadata={"description": "Number of rotated files to keep."},
    )


def _build(context: HttpContext) -> Any:
    if "path" not in context.config:
        return None
    from windlass_audit.log_file import LogFile  # noqa: PLC0415 - every process loads this module
    from windlass_audit.middleware import Audit  # noqa: PLC0415
    from windlass_audit.policy import DEFAULT_POLICY, load_policy  # noqa: PLC0415

    policy = load_policy(Path(context.config["policy"])) if "policy" in context.config else DEFAULT_POLICY
    file = LogFile(
        Path(context.config["path"]), context.config["max_megabytes"] * 1024 * 1024, context.config["max_backups"]
    )
    return Audit(policy, file, context.clock)


@hookimpl(tryfirst=True)
def register_middleware() -> Sequence[DriverRegistration]:
    """Register the audit log. As the first middleware, it sees each response after the others have changed it."""
    return [DriverRegistration("audit", _build, "writes an audit event for each request")]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the section `windlass-audit`."""
    return {"section": "windlass-audit", "schema": AuditSchema}


def _silence(restore: Restore) -> None:
    if restore.remove_setting("windlass-audit"):
        restore.notes.append("turn off the audit log")


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep a drill from writing to the original's log, and from rotating it."""
    return [RestoreRules("windlass-audit", silence=_silence)]
