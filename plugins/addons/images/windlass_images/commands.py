"""`windlass images push|delete`."""

import os
import tarfile
import tempfile
from collections.abc import Collection, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import click

from windlass import ConfigError, WindlassError
from windlass.client import Client, HttpRequest
from windlass.commands import Connection, plugin_options
from windlass_images.architectures import node_architectures, platform_warning
from windlass_images.building.bases import Bases, archive_path
from windlass_images.building.cache import Cache, Entry, default_directory
from windlass_images.image import Image, digest_of
from windlass_images.imported.deleting import delete_import
from windlass_images.imported.storing import store_archive
from windlass_images.options import namespace_option, reference_for
from windlass_images.pushing import push_platforms
from windlass_images.references import REGISTRY
from windlass_images.remote import repository_path, send
from windlass_oci import platforms
from windlass_oci.content import MAX_UNPACKED_BYTES, ImageArchive


def default_name(image: str) -> str:
    """Return `NAME:TAG` without an image's registry, its user and its digest."""
    if image.startswith(f"{REGISTRY}/"):
        return image.partition("@")[0].split("/", 2)[-1]
    return image.partition("@")[0].rpartition("/")[2]


def _read_image(source: str, machine: str) -> tuple[Image, Sequence[str]]:
    """Return an image and its names. It is kept in the cache of builds, so that no layer is compressed twice."""
    bases = Bases(Cache(default_directory()), None, click.echo)
    # Any other directory may be a project that has the name of its Docker image.
    path = Path(source) if Path(source, "oci-layout").is_file() else archive_path(source, Path())
    if path is None:
        config, *layers = bases.from_docker(source, machine).blobs
        return Image.of(config, layers), [source]
    if not (path / "oci-layout").is_file() and not path.is_file():
        raise ConfigError(f"{source} is neither an archive nor a directory with an OCI layout")
    key = ["pushed", *_version_of(path), machine, os.uname().machine]
    entry = bases.cache.load(key) or bases.cache.save(key, _copy_image(bases, source, path, machine))
    config, *layers = entry.blobs
    return Image.of(config, layers), entry.facts["names"]


def _version_of(path: Path) -> list[object]:
    """Return what changes with an archive or a layout. A layout's index names all else by digest."""
    if path.is_dir():
        return [digest_of((path / "index.json").read_bytes()), *sorted(blob.name for blob in path.glob("blobs/*/*"))]
    status = path.stat()
    return [str(path), status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns]


def _copy_image(bases: Bases, source: str, path: Path, machine: str) -> Entry:
    with tempfile.TemporaryDirectory(prefix=".", dir=bases.cache.directory) as scratch:
        if path.is_dir():
            path = _pack_layout(path, Path(scratch, "layout.tar"))
        with ImageArchive.opened(path, limit=MAX_UNPACKED_BYTES, machine=machine, scratch=Path(scratch)) as archive:
            images = archive.images(accept_mislabelled=not machine)
            if len(images) > 1:
                raise ConfigError(f"{source} has {len(images)} images; save the one to push by itself")
            return Entry(bases.copy(archive, images[0]).blobs, {"names": images[0].names})


def _for_architectures(source: str, image: Image, names: Sequence[str], architectures: Collection[str]) -> list[Image]:
    """Return this machine's image, and the source's other platforms for the nodes that cannot run it."""
    images = [image]
    for architecture in sorted(architectures):
        if any(platforms.runs_on(found.read_platform(), architecture) for found in images):
            continue
        with suppress(WindlassError):  # the source has no such platform, which the caller reports
            other, other_names = _read_image(source, platforms.machine_of(architecture))
            if other_names[:1] == names[:1] and platforms.runs_on(other.read_platform(), architecture):
                images.append(other)
    return images


def _pack_layout(directory: Path, path: Path) -> Path:
    with tarfile.open(path, "w", dereference=True) as tar:
        for name in ("index.json", "blobs"):
            tar.add(directory / name, name)
    return path


def _machine_of(_context: click.Context, _option: click.Parameter, platform: str) -> str:
    try:
        return platforms.machine_of(platform) if platform else ""
    except ValueError as error:
        raise click.BadParameter(str(error)) from error


@click.command()
@click.argument("source", metavar="IMAGE")
@click.argument("name", default="", metavar="[NAME[:TAG]]")
@click.option("--platform", "machine", default="", callback=_machine_of, help="Platform to take, such as linux/arm64.")
@click.option("--imported", is_flag=True, help="Store an archive's images under their own names, for all namespaces.")
@namespace_option
@plugin_options("windlass-images")
def push(connection: Connection, source: str, name: str, machine: str, namespace: str, *, imported: bool) -> None:
    """Push a local image to the cluster, for the pods of one namespace.

    IMAGE is an image in the local Docker, the path of an archive, or a directory with an OCI layout. NAME is by default
    the last part of its own name. Of several platforms, it pushes this machine's and the nodes'. Prints the reference
    by digest.

    With --imported, this is the first step of `images import`. Nodes then fetch the images within five minutes.
    """
    if imported:
        if name or machine or namespace:
            raise click.UsageError("--imported cannot be combined with a name, --platform or --namespace")
        _push_imported(connection, Path(source))
        return
    try:
        image, own_names = _read_image(source, machine)
    except OSError as error:
        raise ConfigError(f"cannot read {source}: {error}") from error
    if not name and not own_names:
        raise ConfigError(f"the image in {source} has no name; add NAME:TAG to the command")
    reference = reference_for(name or default_name(own_names[0]), namespace, connection)
    if reference.digest:
        raise ConfigError(f"{reference} has a digest, which only the push can determine; add NAME:TAG to the command")
    architectures = set(connection.run_light(node_architectures))
    images = [image] if machine else _for_architectures(source, image, own_names, architectures)
    pushed = connection.run_light(lambda client: push_platforms(client, reference, images))
    blobs = {blob for image in images for blob in image.blobs}
    size = sum(len(image.manifest) for image in images) + sum(blob.size for blob in blobs)
    click.echo(f"pushed {reference}: sent {pushed.sent_bytes / 1e6:.2f} of {size / 1e6:.2f} MB", err=True)
    warning = platform_warning(str(reference), [image.read_platform() for image in images], architectures)
    if warning:
        click.echo(f"warning: {warning}", err=True)
    click.echo(pushed.reference)


def _push_imported(connection: Connection, archive: Path) -> None:
    try:
        connection.run_light(lambda client: store_archive(client, archive, partial(click.echo, err=True)))
    except OSError as error:
        raise ConfigError(f"cannot copy {archive}: {error}") from error


@click.command()
@click.argument("names", nargs=-1, required=True, metavar="NAME[:TAG|@DIGEST]...")
@click.option("--force", is_flag=True, help="Delete an image even if a workload, an old revision or a release uses it.")
@click.option("--imported", is_flag=True, help="Delete imported images, from the cluster and from every node.")
@namespace_option
@plugin_options("windlass-images")
def delete(connection: Connection, names: Sequence[str], namespace: str, *, force: bool, imported: bool) -> None:
    """Delete pushed images. A digest is deleted with all its tags, or with its last tag unless it is in use."""
    if imported:
        if namespace:
            raise click.UsageError("--imported cannot be combined with --namespace")
        for index, name in enumerate(names):
            delete_one = partial(delete_import, name=name, force=force, later=names[index + 1 :])
            for warning in connection.run_light(delete_one):
                click.echo(f"warning: {warning}", err=True)
            click.echo(f"deleted {name}")
        return
    references = [reference_for(name, namespace, connection) for name in names]

    async def delete_all(client: Client) -> None:
        for reference in references:
            path = f"{repository_path(reference.namespace, reference.name)}/manifests/{reference.version}"
            await send(client.transport, HttpRequest("DELETE", path, [("force", "true")] if force else []))
            click.echo(f"deleted {reference}")

    connection.run_light(delete_all)
