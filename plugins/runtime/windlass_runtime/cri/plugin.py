"""Registration of the runtimes `containerd` and `cri`."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from marshmallow import Schema, fields, validate

from windlass import DriverRegistration, NodeContext, PrerequisitesContext, hookimpl

windlass_hookspec_versions = (1,)

_ABSOLUTE = validate.Regexp(r"^/", error="Must be an absolute path.")


class CriSchema(Schema):
    """Settings of the runtimes `containerd` and `cri`."""

    handlers = fields.Dict(
        keys=fields.String(validate=validate.Regexp(r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?\Z", error="Must be a DNS label.")),
        values=fields.String(validate=validate.Length(min=1)),
        metadata={
            "description": "`containerd` only. More handlers for RuntimeClasses, by name: an OCI runtime's program, "
            "or a shim's type such as `io.containerd.wasmtime.v1`.",
            "default": "none besides `runc`, `crun`, `runsc`, `kata` and `nvidia`",
        },
    )
    selinux = fields.Boolean(
        metadata={
            "description": "`containerd` only. Confine containers with SELinux. "
            "The node needs the policy `container-selinux`.",
            "default": "`false`",
        },
    )
    endpoint = fields.String(
        validate=validate.Regexp(r"^unix:///", error="Must be unix:// and an absolute path."),
        metadata={
            "description": "`cri` only. The runtime's socket, as `unix://PATH`.",
            "default": "`$CONTAINER_RUNTIME_ENDPOINT`",
        },
    )
    cgroup_driver = fields.String(
        validate=validate.OneOf(("cgroupfs", "systemd")),
        metadata={
            "description": "`cri` only. The cgroup driver of a runtime that does not report it, "
            "such as containerd 1.x.",
            "default": "`cgroupfs`",
        },
    )
    cni_bin_dir = fields.String(
        validate=_ABSOLUTE,
        metadata={
            "description": "`cri` only. The runtime's directory of CNI plugins. See `cni_conf_dir`.",
            "default": "`/opt/cni/bin`",
        },
    )
    cni_conf_dir = fields.String(
        validate=_ABSOLUTE,
        metadata={
            "description": "`cri` only. The runtime's directory of CNI configurations. If it is set, the agent "
            "installs a CNI plugin that leaves the pods' network to Windlass.",
            "default": "pods use the runtime's own network",
        },
    )
    log_max_bytes = fields.Integer(
        validate=validate.Range(min=4096),
        metadata={"description": "Size at which a container's log file is rotated.", "default": "`10485760` (10 MiB)"},
    )
    log_max_files = fields.Integer(
        validate=validate.Range(min=2, max=12),
        metadata={"description": "Number of log files to keep per container.", "default": "`3`"},
    )


def _build(context: NodeContext, *, is_own_daemon: bool) -> Any:
    from windlass_runtime.cri.driver import build  # noqa: PLC0415 - gRPC and protobuf are large: only where it runs

    return build(context, is_own_daemon=is_own_daemon)


@hookimpl
def register_runtimes() -> Sequence[DriverRegistration]:
    """Register the driver under both of its names."""
    return [
        DriverRegistration(
            "containerd", partial(_build, is_own_daemon=True), "Containers on the node's own containerd"
        ),
        DriverRegistration("cri", partial(_build, is_own_daemon=False), "Containers on any runtime with a CRI socket"),
    ]


def _prerequisites(context: PrerequisitesContext, *, is_own_daemon: bool) -> Any:
    from windlass_runtime.cri import prerequisites  # noqa: PLC0415 - only commands need it

    return prerequisites.of_containerd(context) if is_own_daemon else prerequisites.of_socket(context)


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Register the checks of both runtimes, and the daemon of `containerd`."""
    return [
        DriverRegistration("runtimes/containerd", partial(_prerequisites, is_own_daemon=True)),
        DriverRegistration("runtimes/cri", partial(_prerequisites, is_own_daemon=False)),
    ]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-runtime-cri", "schema": CriSchema}
