"""`windlass images promote`. The manifests pass through unchanged, and the registry copies the layers itself."""

import click

from windlass import WindlassError
from windlass.client import Client, HttpRequest, Transport
from windlass.commands import Connection, plugin_options
from windlass_images.options import namespace_option, reference_for
from windlass_images.pulling import PushedManifest, PushedRepository
from windlass_images.pushing import ensure_namespace, parse_reference
from windlass_images.references import PushedReference
from windlass_images.remote import REPLICATION_SECONDS, repository_path, send
from windlass_oci.content import parse_contents


@click.command()
@click.argument("image", metavar="NAME[:TAG|@DIGEST]")
@click.option("--to", "target", required=True, metavar="NAMESPACE", help="Namespace that gets the image.")
@click.option("--create-namespace", is_flag=True, help="Create that namespace if it does not exist.")
@namespace_option
@plugin_options("windlass-images")
def promote(connection: Connection, image: str, target: str, namespace: str, *, create_namespace: bool) -> None:
    """Copy a pushed image to another namespace, and print the reference that manifests there should name.

    The copy has the same digest and no tag, so no running workload changes. The layers stay in the cluster.
    """
    source = reference_for(image, namespace, connection)
    promoted = connection.run_light(
        lambda client: promote_image(client, source, target, create_namespace=create_namespace)
    )
    click.echo(f"promoted {source} to namespace {target}", err=True)
    click.echo(promoted)


async def promote_image(
    client: Client, source: PushedReference, namespace: str, *, create_namespace: bool = False
) -> PushedReference:
    """Copy an image with all its platforms, and return its reference by digest. Raises WindlassError."""
    target = parse_reference(namespace, source.name)
    promotion = _Promotion(client.transport, source, target)
    root = await promotion.read(source.version)  # only once, since a tag may be pushed again meanwhile
    if create_namespace:
        await ensure_namespace(client, namespace)
    await promotion.copy(root)
    return target.pinned(root.digest)


class _Promotion:
    """Copies between two repositories."""

    def __init__(self, transport: Transport, source: PushedReference, target: PushedReference) -> None:
        self._transport = transport
        self._source = f"{source.namespace}/{source.name}"
        self._target_path = repository_path(target.namespace, target.name)
        self._copied: set[str] = set()
        self.read = PushedRepository(transport, source.namespace, source.name).manifest

    async def copy(self, manifest: PushedManifest) -> None:
        """Copy a manifest or an index, after all that it lists."""
        contents = parse_contents(manifest.data)
        for child in contents.manifests:
            if child.digest not in self._copied:
                await self.copy(await self.read(child.digest))
        for blob in contents.blobs:
            if not await self._mount(blob.digest):
                raise WindlassError(f"the registry did not copy blob {blob.digest}; push the image to that namespace")
        for blob in contents.external:  # the source has such a layer only if it was uploaded
            await self._mount(blob.digest)
        path = f"{self._target_path}/manifests/{manifest.digest}"
        request = HttpRequest("PUT", path, (), {"Content-Type": contents.media_type}, manifest.data)
        await send(self._transport, request, REPLICATION_SECONDS)
        self._copied.add(manifest.digest)

    async def _mount(self, digest: str) -> bool:
        """Return whether the target has a blob now."""
        params = [("mount", digest), ("from", self._source)]
        request = HttpRequest("POST", f"{self._target_path}/blobs/uploads/", params)
        response = await send(self._transport, request, REPLICATION_SECONDS)
        if response.status == 201:
            return True
        await send(self._transport, HttpRequest("DELETE", response.headers["location"]))  # it has opened an upload
        return False
