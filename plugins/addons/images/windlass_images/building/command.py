"""`windlass images build`."""

import asyncio
import functools
from collections.abc import Callable
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any

import click

from windlass.client import Client
from windlass.commands import Connection, plugin_options
from windlass.plugin.hostfs.files import atomic_file
from windlass_images.building.bases import archive_path
from windlass_images.building.builder import PythonBuild
from windlass_images.building.session import Builder, image_name
from windlass_images.image import write_archive
from windlass_images.options import namespace_option, reference_for
from windlass_images.pushing import parse_reference, push_image
from windlass_images.references import PushedReference


@dataclass(frozen=True, slots=True)
class _Options:
    directory: Path
    tag: str
    base: str
    platform: str
    output: Path | None
    pull: bool
    no_cache: bool
    namespace: str

    @property
    def name(self) -> str:
        return self.tag or image_name(self.directory.name)


def _checked_output(_context: click.Context, _option: click.Parameter, path: Path | None) -> Path | None:
    if path is None:
        return None
    if not path.parent.is_dir():
        raise click.BadParameter(f"the directory {path.parent} does not exist")
    if path.exists() and not path.is_file():  # the archive would replace a pipe or a device
        raise click.BadParameter(f"{path} is not a regular file")
    return path


def _connecting_on_demand(command: Callable[..., None]) -> Callable[..., None]:
    """Skip the connection when an archive is written, so that it needs no cluster."""

    @functools.wraps(command)
    def run(**arguments: Any) -> None:
        options = _Options(**{option.name: arguments.pop(option.name) for option in fields(_Options)})
        if options.output and PushedReference.parse(options.base) is None:
            asyncio.run(_build(options, None, parse_reference("default", options.name)))
        else:
            command(options=options, **arguments)

    return run


@click.command()
@click.argument("directory", type=click.Path(path_type=Path, exists=True, file_okay=False, resolve_path=True))
@click.option("-t", "--tag", default="", metavar="NAME[:TAG]", help="Name of the image.  [default: the directory's]")
@click.option(
    "--base",
    default="",
    metavar="IMAGE",
    help="Base image: a name, docker-daemon:NAME or an archive.  [default: python:VERSION-slim]",
)
@click.option(
    "--platform",
    default="",
    metavar="linux/ARCH",
    help="Platform of the image.  [default: the nodes', or this machine's for an archive]",
)
@click.option(
    "-o",
    "--output",
    type=click.Path(path_type=Path, dir_okay=False, resolve_path=True),
    callback=_checked_output,
    help="Write an archive instead of pushing.",
)
@click.option("--pull", is_flag=True, help="Check the registry for a newer base image.")
@click.option("--no-cache", is_flag=True, help="Install the dependencies again.")
@namespace_option
@_connecting_on_demand
@plugin_options("windlass-images")
async def build(client: Client, connection: Connection, options: _Options) -> None:
    """Build an image of a Python project.

    DIRECTORY has a pyproject.toml or a requirements.txt. Needs no Docker. Pushes the image to the cluster, and prints
    its reference by digest, which is the same for the same input.
    """
    await _build(options, client, reference_for(options.name, options.namespace, connection))


async def _build(options: _Options, client: Client | None, reference: PushedReference) -> None:
    if reference.digest:
        raise click.BadParameter("a digest cannot be chosen; use NAME or NAME:TAG", param_hint="--tag")
    base = archive_path(options.base, Path.cwd()) or options.base
    excluded = [options.output] if options.output else []
    project = PythonBuild(options.directory, base, pull=options.pull, no_cache=options.no_cache, excluded=excluded)
    with Builder.opened(client, functools.partial(click.echo, err=True)) as builder:
        image = await builder.from_python(project, options.platform)
        if options.output:
            with atomic_file(options.output, mode=0o644) as file:
                write_archive(image, f"{reference.name}:{reference.tag}", file)
            click.echo(f"{reference.name}@{image.digest}")
            return
        assert client is not None
        pushed = await push_image(client, reference.namespace, reference.name, image, tag=reference.tag)
    click.echo(f"pushed {reference}: sent {pushed.sent_bytes / 1e6:.2f} MB", err=True)
    click.echo(pushed.reference)
