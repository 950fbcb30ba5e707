"""Write collected wheels and images as a bundle."""

from collections.abc import Iterable, Sequence
from importlib.resources import files
from pathlib import Path
from typing import IO

from windlass_cluster.wheelhouse import Wheelhouse
from windlass_machines.bundling.images import SavedImages
from windlass_machines.bundling.packages import package_list
from windlass_machines.embedded.contents import (
    PACKAGES,
    Image,
    Manifest,
    Plugin,
    Target,
    scratch_directory,
    write_bundle,
)
from windlass_oci import platforms

LAUNCHER = "launcher.py"


def write(wheels: Wheelhouse, images: Sequence[SavedImages], output: IO[bytes]) -> Manifest:
    """Write the bundle, and return its manifest. Raises OSError."""
    members: dict[str, Path] = {}

    def add_wheels(paths: Iterable[Path]) -> list[str]:
        named = {f"wheels/{path.name}": path for path in paths}
        members.update(named)
        return list(named)

    (windlass,) = add_wheels([wheels.windlass])
    targets = [Target(one.machine, one.python, add_wheels(paths)) for one, paths in wheels.libraries.items()]
    glibc = min(platform.glibc for platform in wheels.libraries)
    manifest = Manifest(wheels.release, glibc, windlass, targets)
    for plugin in wheels.plugins:
        own = add_wheels(plugin.own)
        libraries = add_wheels(plugin.libraries)
        manifest.plugins.append(Plugin(plugin.name, plugin.version, list(plugin.extras), own, libraries))
    for number, image in enumerate(images, 1):
        name = f"images/{number}.tar"
        members[name] = image.path
        manifest.images.append(Image(name, image.names, [platforms.native(machine) for machine in image.machines]))
    with scratch_directory() as directory:
        packages = directory / PACKAGES
        packages.write_text(package_list(list(wheels.libraries)))
        write_bundle(manifest, {PACKAGES: packages, **members}, program_modules(), output)
    return manifest


def program_modules() -> dict[str, bytes]:
    """Return the source files of the program in a bundle, by their names in its ZIP."""
    modules = {"windlass_machines/__init__.py": b""}
    for file in sorted(files("windlass_machines.embedded").iterdir(), key=lambda file: file.name):
        if file.name == LAUNCHER:
            modules["__main__.py"] = file.read_bytes()
        elif file.name.endswith(".py"):
            modules[f"windlass_machines/embedded/{file.name}"] = file.read_bytes()
    return modules
