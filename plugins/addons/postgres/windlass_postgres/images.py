"""Builds the extension's image on the user's machine, and pushes it to a namespace."""

from collections.abc import Callable
from pathlib import Path

import click

from windlass import NotFoundError, ObjView, WindlassError
from windlass.client import Client
from windlass_images.public import push_dockerfile
from windlass_postgres.names import IMAGE

DIRECTORY = Path(__file__).with_name("image")


async def build_image(client: Client, namespace: str) -> str:
    """Build the image with today's packages, push it, and return its reference by digest. Raises WindlassError."""
    click.echo(f"building the image {IMAGE} with Docker", err=True)
    try:
        return await push_dockerfile(client, namespace, IMAGE, DIRECTORY, uses_cache=False)
    except WindlassError as error:
        advice = f"Or build {DIRECTORY} elsewhere, and run `windlass images push IMAGE {IMAGE} -n {namespace}`"
        raise WindlassError(f"{error}\n{advice}") from error


async def provide_image(client: Client, namespace: str) -> None:
    """Build the image unless the namespace has it."""
    name, _, tag = IMAGE.partition(":")
    try:
        await client.raw("HEAD", f"/v2/{namespace}/{name}/manifests/{tag}")
    except NotFoundError:
        await build_image(client, namespace)


class ImagePreparer:
    """A `Preparer`."""

    async def prepare(self, client: Client, obj: ObjView, report: Callable[[str], None]) -> None:  # noqa: ARG002 - Docker prints its progress
        """Provide the default image for a database that uses it."""
        if not obj["spec"].get("image"):
            await provide_image(client, obj["metadata"]["namespace"])
