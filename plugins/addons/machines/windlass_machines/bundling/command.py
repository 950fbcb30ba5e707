"""`windlass bundle`."""

import platform
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from itertools import product
from pathlib import Path
from typing import Any

import click

from windlass import WindlassError
from windlass.plugin.hostfs.files import atomic_file
from windlass_cluster.wheelhouse import OLDEST_GLIBC, Platform, collect_wheels
from windlass_machines.bundling.images import collect_images
from windlass_machines.bundling.writing import write
from windlass_machines.embedded.contents import KEPT_NAME, Bundle, scratch_directory, sha256_of
from windlass_machines.embedded.main import describe
from windlass_machines.embedded.programs import BundleError
from windlass_machines.signals import sigterm_interrupts


@click.command()
@click.argument("source", default="", metavar="[SOURCE]")
@click.option(
    "-o",
    "--output",
    type=click.Path(path_type=Path, dir_okay=False),
    default=KEPT_NAME,
    show_default=True,
    help="File to write.",
)
@click.option(
    "--platform",
    "architectures",
    multiple=True,
    metavar="PLATFORM",
    help="linux/amd64 or linux/arm64. Repeatable.  [default: this machine's]",
)
@click.option(
    "--python",
    "pythons",
    multiple=True,
    metavar="VERSION",
    help="The machines' version of Python, such as 3.14. Repeatable.  [default: this machine's]",
)
@click.option("--glibc", default=OLDEST_GLIBC, show_default=True, help="The oldest C library of the machines.")
@click.option("--plugin", "plugins", multiple=True, help="A name, wheel, sdist, folder or git URL. Repeatable.")
@click.option("--image", "images", multiple=True, help="An image's name, or an archive of images. Repeatable.")
@click.option("-i", "--index-url", help="Package index.  [default: from pip's configuration]")
@click.option("--extra-index-url", multiple=True, help="Additional package index. Repeatable.")
@click.option("-f", "--find-links", multiple=True, help="Folder or page with wheels. Repeatable.")
@click.option("--no-index", is_flag=True, help="Use only --find-links.")
def bundle(source: str, output: Path, plugins: Sequence[str], images: Sequence[str], **options: Any) -> None:
    """Write one file with Windlass, its locked libraries, plugins, images and the list of system packages.

    SOURCE is Windlass's wheel, a clone's folder or a git URL. The default is the release that runs this command.

    At the site, `python3 FILE install` installs Windlass on a machine. `python3 FILE load` gives a running cluster the
    release, the plugins and the images. Neither needs a package index or a registry.
    """
    platforms = _platforms(options["architectures"], options["pythons"], options["glibc"])
    machines = list(dict.fromkeys(one.machine for one in platforms))
    _check_replaceable(output)
    try:
        with sigterm_interrupts(), ExitStack() as stack:
            file = stack.enter_context(atomic_file(output, mode=0o644, sync=True))  # fails before the downloads
            saved = collect_images(images, machines, stack.enter_context(scratch_directory()))
            collecting = collect_wheels(platforms, source=source, plugins=plugins, pip_options=_pip_options(options))
            manifest = write(stack.enter_context(collecting), saved, file)
    except OSError as error:
        raise WindlassError(f"cannot write {output}: {error}") from None
    with output.open("rb") as written:
        digest = sha256_of(written)
    click.echo(describe(manifest))
    click.echo(f"Wrote {output} ({output.stat().st_size / 1e6:.0f} MB, SHA-256 {digest})")


def _platforms(architectures: Sequence[str], pythons: Sequence[str], glibc: str) -> list[Platform]:
    own_python = f"{sys.version_info.major}.{sys.version_info.minor}"
    pairs = product(architectures or [platform.machine()], pythons or [own_python])
    return list(dict.fromkeys(Platform.parse(architecture, python, glibc) for architecture, python in pairs))


def _check_replaceable(output: Path) -> None:
    if not output.exists():
        return
    try:
        Bundle.read(output)
    except BundleError:
        raise WindlassError(f"{output} exists and is not a bundle; delete it, or choose another --output") from None


def _pip_options(options: dict[str, Any]) -> list[str]:
    words = ["--no-index"] if options["no_index"] else []
    if options["index_url"]:
        words += ["--index-url", options["index_url"]]
    words += [f"--extra-index-url={url}" for url in options["extra_index_url"]]
    return words + [f"--find-links={location}" for location in options["find_links"]]
