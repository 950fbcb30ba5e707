"""`windlass images build`."""

import asyncio
import functools
import json
import shlex
from collections.abc import Callable
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any

import click

from windlass.client import Client
from windlass.commands import Connection, plugin_options
from windlass.plugin.hostfs.files import atomic_file
from windlass_images.architectures import node_architectures, platform_warning
from windlass_images.building.bases import archive_path
from windlass_images.building.builder import PythonBuild
from windlass_images.building.scripts import inline_metadata
from windlass_images.building.session import Builder, image_name
from windlass_images.building.settings import PLACES
from windlass_images.image import write_archive
from windlass_images.options import namespace_option, reference_for
from windlass_images.pushing import parse_reference, push_image
from windlass_images.references import PushedReference


@dataclass(frozen=True, slots=True)
class _Options:
    path: Path
    tag: str
    base: str
    platform: str
    output: Path | None
    pull: bool
    no_cache: bool
    namespace: str
    commands: tuple[str, ...]
    debian_packages: tuple[str, ...]
    no_collectstatic: bool
    dependencies: Path | None
    extras: tuple[str, ...]
    groups: tuple[str, ...]
    run_in: str | None
    backend: bool | None
    procfile: bool | None
    bytecode: bool | None

    @property
    def name(self) -> str:
        return self.tag or image_name(self.path.stem if self.path.is_file() else self.path.name)

    @property
    def settings(self) -> dict[str, Any]:
        """The keys of `[tool.windlass.build]` that the command line overrides."""
        given = {
            "commands": list(self.commands),
            "debian-packages": list(self.debian_packages),
            "dependencies": self.dependencies and str(self.dependencies),
            "extras": list(self.extras),
            "groups": list(self.groups),
            "run-in": self.run_in,
        }
        values: dict[str, Any] = {key: value for key, value in given.items() if value}
        switches = {"backend": self.backend, "procfile": self.procfile, "bytecode": self.bytecode}
        values |= {key: value for key, value in switches.items() if value is not None}
        if self.no_collectstatic:
            values["collectstatic"] = False
        return values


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
@click.argument("path", type=click.Path(path_type=Path, exists=True, resolve_path=True))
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
@click.option("--no-cache", is_flag=True, help="Install the dependencies and run the commands again.")
@click.option(
    "--dependencies", type=click.Path(path_type=Path), help="Lock or requirements file, relative to the project."
)
@click.option("--extra", "extras", multiple=True, metavar="NAME", help="Install an extra. Repeatable.")
@click.option("--group", "groups", multiple=True, metavar="NAME", help="Install a dependency group. Repeatable.")
@click.option("--debian-package", "debian_packages", multiple=True, metavar="NAME", help="Add a package. Repeatable.")
@click.option("--run", "commands", multiple=True, metavar="COMMAND", help="Run a command in the image. Repeatable.")
@click.option("--no-collectstatic", is_flag=True, help="Do not collect a Django project's static files.")
@click.option("--backend/--no-backend", default=None, help="Run the project's build backend.  [default: if needed]")
@click.option("--procfile/--no-procfile", default=None, help="Take the command from a Procfile.  [default: if any]")
@click.option("--bytecode/--no-bytecode", default=None, help="Compile the libraries' modules.  [default: no]")
@click.option("--run-in", type=click.Choice(PLACES), help="Where commands run.  [default: the first that works]")
@namespace_option
@_connecting_on_demand
@plugin_options("windlass-images")
async def build(client: Client, connection: Connection, options: _Options) -> None:
    """Build an image of a Python project.

    PATH is a directory with a pyproject.toml, a setup.py, a lock file or a requirements.txt, or it is a script.
    Needs no Docker. Pushes the image to the cluster, and prints its reference by digest.
    """
    await _build(options, client, reference_for(options.name, options.namespace, connection))


async def _build(options: _Options, client: Client | None, reference: PushedReference) -> None:
    if reference.digest:
        raise click.BadParameter("a digest cannot be chosen; use NAME or NAME:TAG", param_hint="--tag")
    base = archive_path(options.base, Path.cwd()) or options.base
    excluded = [options.output] if options.output else []
    directory = options.path
    script = ""
    if options.path.is_file():
        directory = options.path.parent
        script = options.path.name
    if script and not script.endswith(".py") and inline_metadata(options.path) is None:
        raise click.BadParameter(f"{options.path} is neither a directory nor a Python script", param_hint="PATH")
    project = PythonBuild(
        directory,
        base,
        pull=options.pull,
        no_cache=options.no_cache,
        excluded=excluded,
        script=script,
        settings=options.settings,
        namespace=reference.namespace,
    )
    with Builder.opened(client, functools.partial(click.echo, err=True)) as builder:
        image = await builder.from_python(project, options.platform)
        command = json.loads(image.blobs[0].path.read_bytes())["config"].get("Cmd") or ()
        click.echo(f"default command: {shlex.join(command).encode('unicode_escape').decode() or 'none'}", err=True)
        if " ".join(command) in ("", "python", "python3"):
            click.echo("warning: the project names no command; add a Procfile, or give the pods a `command`", err=True)
        if options.output:
            with atomic_file(options.output, mode=0o644) as file:
                write_archive(image, f"{reference.name}:{reference.tag}", file)
            click.echo(f"{reference.name}@{image.digest}")
            return
        assert client is not None
        platform = image.read_platform()
        pushed = await push_image(client, reference.namespace, reference.name, image, tag=reference.tag)
    click.echo(f"pushed {reference}: sent {pushed.sent_bytes / 1e6:.2f} MB", err=True)
    if options.platform:
        warning = platform_warning(str(reference), [platform], await node_architectures(client))
        if warning:
            click.echo(f"warning: {warning}", err=True)
    click.echo(pushed.reference)
