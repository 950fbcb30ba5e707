"""The built-in plugin `windlass-images`. Every process loads this module, so it imports the others on demand."""

from collections.abc import Mapping, Sequence
from pkgutil import resolve_name
from typing import Any

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import CommandRegistration, DriverRegistration, KindDefinition, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_images.command_table import COMMANDS

windlass_hookspec_versions = (1,)
RECORDS = ("kinds/PushedImage",)


@hookimpl
def register_kinds() -> Sequence[KindDefinition]:
    """Register PushedImage."""
    return [resolve_name("windlass_images.server.kinds:PUSHED_IMAGE")]


@hookimpl
def register_routes() -> Sequence[ServerRegistration[Any]]:
    """Register `/v2`."""
    build = builder("windlass_images.server.activation:build_routes")
    return [ServerRegistration("image-registry", build, "the OCI distribution protocol at /v2", requires=RECORDS)]


@hookimpl
def register_server_controllers() -> Sequence[ServerRegistration[Any]]:
    """Register the replication and the collection of images."""
    build = builder("windlass_images.server.activation:build_maintenance")
    return [ServerRegistration("pushed-images", build, "replicates and collects pushed images", requires=RECORDS)]


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the placement of pods by the architectures of their pushed images."""
    build = builder("windlass_images.server.placement:ImageArchitectures", takes_context=False)
    description = "keeps a pod on the nodes that can run its pushed images"
    return [DriverRegistration("WindlassImageArchitectures", build, description)]


@hookimpl
def register_image_providers() -> Sequence[DriverRegistration]:
    """Register the provider for `windlass.internal`."""
    build = builder("windlass_images.node.provider:PushedImages")
    return [DriverRegistration("pushed", build, "images in the cluster's registry")]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the subcommands of `windlass images`."""
    return COMMANDS


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the section `windlass-images`."""
    return {"section": "windlass-images", "schema": resolve_name("windlass_images.settings:ImagesSchema")}


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep the images that are newer than a backup."""
    return [RestoreRules("windlass-images", keep="windlass_images.restoring:keep")]
