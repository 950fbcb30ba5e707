"""Which directories of a pod stand for which local ones."""

import os
import posixpath
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from windlass import ConfigError
from windlass_images.public import Program
from windlass_run.manifests import SCRATCH
from windlass_run.options import Options
from windlass_run.programs import APP


class Place(NamedTuple):
    """A directory in the pod and the local one that it stands for. Both paths are absolute.

    A run's first place is its working directory or project, and the others are its outputs.
    """

    remote: str
    local: Path


def is_below(path: str, directory: str) -> bool:
    """Return whether a pod's path is a directory or inside it."""
    return f"{path}/".startswith(f"{directory}/")


def place_of(places: Sequence[Place], path: str) -> Place | None:
    """Return the innermost place that has a pod's path. An output goes before the working directory."""
    around = [place for place in reversed(places) if is_below(path, place.remote)]
    return max(around, key=lambda place: len(place.remote), default=None)


def is_shared_with_user(places: Sequence[Place], place: Place) -> bool:
    """Return whether a local directory has more than results, as with `--output .:/results`."""
    return any(path.is_relative_to(place.local) for path in (places[0].local, Path.cwd(), Path.home()))


def remote_path(program: Program, options: Options, path: str) -> str:
    """Return the absolute form of a path in the pod."""
    return posixpath.normpath(posixpath.join(SCRATCH if options.image else program.directory, path))


def places_of(program: Program, options: Options) -> list[Place]:
    """Return the places of a new run. They are checked now, not after hours of work. Raises ConfigError."""
    if options.image:
        places = [Place(SCRATCH, program.cwd)]
    else:
        places = [Place(APP, program.home if program.cwd.is_relative_to(program.home) else program.cwd)]
    for text in options.outputs:
        local, colon, path = text.partition(":")
        if not local or (colon and not path) or "\n" in text:
            raise ConfigError(f"output must be DIR or DIR:PATH, not {text!r}")
        directory = Path(os.path.normpath(program.cwd / Path(local).expanduser()))
        check_directory(directory)
        place = Place(remote_path(program, options, path or local), directory)
        if place.remote == "/" or (not options.image and is_below(program.directory, place.remote)):
            raise ConfigError(f"the output {text} would hide the code; leave it out, as changed files come back anyway")
        if any(other.remote == place.remote and other != place for other in places[1:]):
            raise ConfigError(f"two outputs name the path {path or local}; each path can go to one directory")
        if place not in places[1:]:
            places.append(place)
    return places


def places_in(directory: Path, root: str, outputs: Sequence[str]) -> list[Place]:
    """Return places that put all files of a run into one directory. `root` and `outputs` are not trusted."""
    if len(outputs) == 1:
        return [Place(root, directory), Place(outputs[0], directory)]
    names = [posixpath.normpath("/" + path.removeprefix(f"{root}/")).lstrip("/") for path in outputs]
    return [Place(root, directory), *(Place(path, directory / name) for path, name in zip(outputs, names, strict=True))]


def check_directory(directory: Path) -> None:
    """Raise ConfigError unless files can be written to a directory, which need not exist."""
    existing = next(path for path in (directory, *directory.absolute().parents) if os.path.lexists(path))
    if not (existing.is_dir() and os.access(existing, os.W_OK)):
        raise ConfigError(
            f"cannot put the output into {directory}: {existing} is not a directory that you can write to"
        )


def counted_files(count: int) -> str:
    """Return a number of files for a message."""
    return "1 file" if count == 1 else f"{count} files"


def shown(*paths: Path, limit: int = 5) -> str:
    """Return local paths for a message."""
    names = [str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path) for path in paths[:limit]]
    rest = f" and {len(paths) - limit} more" if len(paths) > limit else ""
    return ", ".join(names) + rest
