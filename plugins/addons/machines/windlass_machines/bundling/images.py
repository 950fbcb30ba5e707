"""Turn the arguments of `--image` into archives that `windlass images import` takes."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import click

from windlass import WindlassError
from windlass_images.public import archive_path, save_image
from windlass_oci import platforms
from windlass_oci.content import MAX_UNPACKED_BYTES, ArchiveError, ImageArchive, normal_name


@dataclass(frozen=True, slots=True)
class SavedImages:
    """An archive, the names of its images, and the machines of the bundle that can run them."""

    path: Path
    names: list[str]
    machines: list[str]


def collect_images(sources: Sequence[str], machines: Sequence[str], directory: Path) -> list[SavedImages]:
    """Return archives for the sources, which are files or names. Downloads go to `directory`. Raises WindlassError."""
    saved: list[SavedImages] = []
    for source in dict.fromkeys(sources):
        path = archive_path(source, Path())
        if path is not None:
            saved.append(_inspect(path, machines, directory))
            continue
        for machine in machines:
            saved.append(_download(source, machine, directory / f"image-{len(saved)}.tar"))
    _check_coverage(saved, machines)
    return saved


def _check_coverage(saved: Sequence[SavedImages], machines: Sequence[str]) -> None:
    """Warn of a name that lacks a platform. Raises WindlassError if it has one twice: the site would keep only one."""
    counts = Counter((normal_name(name), machine) for one in saved for name in one.names for machine in one.machines)
    for name in dict.fromkeys(name for name, _ in counts):
        for machine in machines:
            platform = platforms.native(machine)
            if counts[name, machine] > 1:
                raise WindlassError(f"more than one --image has {name} for {platform}; leave one out, or rename it")
            if not counts[name, machine]:
                click.echo(f"warning: the bundle lacks {name} for {platform}", err=True)


def _download(name: str, machine: str, path: Path) -> SavedImages:
    if "@" in name:
        raise WindlassError(f"--image {name}: an imported image is found only by its tag; name it without the digest")
    platform = platforms.native(machine)
    click.echo(f"Collecting {name} for {platform}", err=True)
    try:
        with path.open("wb") as file:
            saved_name = save_image(name, machine, file)
    except WindlassError as error:
        raise WindlassError(
            f"cannot get {name} for {platform}: {error}. For an image that has only some of the platforms, give "
            "--image the file from `docker save`"
        ) from error
    return SavedImages(path, [saved_name], [machine])


def _inspect(path: Path, machines: Sequence[str], scratch: Path) -> SavedImages:
    names: list[str] = []
    matching = []
    errors = []
    for machine in machines:
        try:
            with ImageArchive.opened(path, limit=MAX_UNPACKED_BYTES, machine=machine, scratch=scratch) as archive:
                images = archive.images()
        except ArchiveError as error:
            errors.append(str(error))
            continue
        except OSError as error:
            raise WindlassError(f"--image {path}: {error.strerror}") from None
        if not all(image.names for image in images):
            raise WindlassError(f"--image {path}: an image has no name; save it by its name, not by its ID")
        names += [name for image in images for name in image.names]
        matching.append(machine)
    if not matching:
        raise WindlassError(f"--image {path}: {errors[0]}")
    return SavedImages(path, list(dict.fromkeys(map(normal_name, names))), matching)
