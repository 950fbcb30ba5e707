"""Registration of the docker runtime."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, fields, validate

from windlass import DriverRegistration, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.interfaces.restore import Restore, RestoreRules

windlass_hookspec_versions = (1,)
_build = builder("windlass_runtime.docker.driver:build")  # the Docker SDK is large
_prerequisites = builder("windlass_runtime.docker.prerequisites:build")  # only commands need it


class DockerSchema(Schema):
    """Settings of the runtime `docker`."""

    endpoint = fields.String(
        validate=validate.Regexp(r"^(unix|tcp)://"),
        metadata={
            "description": "Address of the Docker daemon: `unix://PATH` or `tcp://HOST:PORT`.",
            "default": "`$DOCKER_HOST`, else `unix:///var/run/docker.sock`",
        },
    )
    ulimits = fields.Dict(
        keys=fields.String(validate=validate.Regexp(r"^[a-z]+$")),
        values=fields.String(validate=validate.Regexp(r"^-?\d+(:-?\d+)?$")),
        metadata={
            "description": 'Limits for every new container, as in `docker run --ulimit`: `{nofile = "1024:4096"}`.',
            "default": "the daemon's, with [more open files](machines.md#dockers-settings)",
        },
    )
    call_seconds = fields.Float(
        validate=validate.Range(min=1, max=600),
        metadata={"description": "Timeout of a Docker API call.", "default": "`30`"},
    )
    pull_progress_seconds = fields.Float(
        validate=validate.Range(min=1),
        metadata={"description": "Time without progress after which an image pull fails.", "default": "`120`"},
    )


@hookimpl
def register_runtimes() -> Sequence[DriverRegistration]:
    """Register the Docker runtime."""
    return [DriverRegistration("docker", _build, "Containers on a local Docker daemon")]


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Register the checks of the daemon, and the daemons of simulated hosts."""
    return [DriverRegistration("runtimes/docker", _prerequisites)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-runtime-docker", "schema": DockerSchema}


def _silence(restore: Restore) -> None:
    for sections in restore.configurations:
        section = sections.get("windlass-runtime-docker", {})
        if section.get("endpoint", "").startswith("tcp:"):
            restore.notes.append(f"use this machine's Docker instead of {section.pop('endpoint')}")


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep a drill from managing the original's containers over the network."""
    return [RestoreRules("windlass-docker", silence=_silence)]
