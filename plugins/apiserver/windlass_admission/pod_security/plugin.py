"""Register PodSecurity and its configuration: default levels and exemptions."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from marshmallow import Schema, fields, validate

from windlass import DriverContext, DriverRegistration, hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_admission.pod_security.levels import LEVELS, MODES, VERSION

if TYPE_CHECKING:
    from windlass_admission.pod_security.admission import PodSecurity


def _level(description: str) -> fields.String:
    return fields.String(load_default=LEVELS[0], validate=validate.OneOf(LEVELS), metadata={"description": description})


def _version(mode: str) -> fields.String:
    return fields.String(
        load_default="latest",
        validate=validate.Regexp(f"^(?:{VERSION.pattern})$"),
        metadata={"description": f"Version of the standard for `{mode}`: `latest`, or one such as `v1.30`."},
    )


class PodSecuritySchema(Schema):
    """Defaults for namespaces without `pod-security.kubernetes.io` labels, and exemptions."""

    enforce = _level("Level whose violations are rejected.")
    enforce_version = _version("enforce")
    audit = _level("Level whose violations are logged.")
    audit_version = _version("audit")
    warn = _level("Level whose violations return a warning to the client.")
    warn_version = _version("warn")
    exempt_namespaces = fields.List(
        fields.String(), load_default=list, metadata={"description": "Namespaces whose pods are not checked."}
    )
    exempt_usernames = fields.List(
        fields.String(), load_default=list, metadata={"description": "Users whose requests are not checked."}
    )
    exempt_runtime_classes = fields.List(
        fields.String(), load_default=list, metadata={"description": "RuntimeClasses whose pods are not checked."}
    )


def build(context: DriverContext) -> PodSecurity:
    """Build the plugin from its section."""
    from windlass_admission.pod_security.admission import Exemptions, PodSecurity, Policy  # noqa: PLC0415

    return PodSecurity(
        {mode: Policy(context.config[mode], context.config[f"{mode}_version"]) for mode in MODES},
        Exemptions(
            frozenset(context.config["exempt_namespaces"]),
            frozenset(context.config["exempt_usernames"]),
            frozenset(context.config["exempt_runtime_classes"]),
        ),
    )


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of PodSecurity's section."""
    return {"section": "windlass-pod-security", "schema": PodSecuritySchema}


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register PodSecurity."""
    return (DriverRegistration("PodSecurity", build, "enforces the Pod Security Standards"),)


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep a restore from lowering a namespace's level."""
    return [RestoreRules("windlass-pod-security", keep="windlass_admission.pod_security.restoring:keep")]
