"""Runs `archives.example/NAMESPACE/NAME:TAG` from `DIRECTORY/NAMESPACE/NAME:TAG.tar`, which `docker save` wrote.

[plugins.config.image-archives]
directory = "/srv/images"
"""

import asyncio
from pathlib import Path
from typing import Any

from marshmallow import Schema, fields

from windlass import DriverRegistration, NodeContext, RuntimeDriverError, hookimpl
from windlass.plugin.interfaces.pulls import ImageRequest


class Section(Schema):
    """The plugin's configuration."""

    directory = fields.String(load_default="/srv/images")


class Archives:
    """An image provider. A pod gets only the images of its own namespace."""

    registry = "archives.example"

    def __init__(self, context: NodeContext) -> None:
        self._directory = Path(context.config["directory"])

    async def provide(self, request: ImageRequest) -> str:
        """Load the archive, unless the runtime has its image."""
        repository, _, name = request.image.rpartition("/")
        archive = self._directory / request.namespace / f"{name}.tar"
        if repository != f"{self.registry}/{request.namespace}" or not await asyncio.to_thread(archive.is_file):
            raise RuntimeDriverError(f"namespace {request.namespace} has no such archive", reason="ErrImagePull")
        if await request.runtime.image_status(request.image) is None:
            names = await request.runtime.import_images(str(archive))
            if request.image not in names:
                raise RuntimeDriverError(f"{archive} has no image {request.image}", reason="ErrImagePull")
        return request.image


@hookimpl
def register_config_schema() -> dict[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "image-archives", "schema": Section}


@hookimpl
def register_image_providers() -> list[DriverRegistration]:
    """Register the provider."""
    return [DriverRegistration("archives", Archives)]
