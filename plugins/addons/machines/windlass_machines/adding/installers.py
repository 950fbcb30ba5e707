"""Provide, for each kind of machine, a bundle that installs the release of this machine."""

import sys
from collections.abc import Sequence
from pathlib import Path

import click

from windlass import WindlassError
from windlass_cluster.wheelhouse import Platform, collect_wheels, running_release
from windlass_machines.adding.ssh import MachineError
from windlass_machines.bundling.writing import write
from windlass_machines.embedded.contents import KEPT_NAME, Bundle, Target
from windlass_machines.embedded.programs import BundleError


class Installers:
    """Writes the installers into `directory`. The methods block, and only one thread may call them.

    They come from the bundle that the user has `given`. Without one, they come from the bundle that installed this
    machine if it has the platform, and otherwise from the package index.
    """

    def __init__(self, given: Path | None, directory: Path) -> None:
        self._directory = directory
        self._is_given = given is not None
        self._bundle = _read_given(given) if given else _read_kept()
        self._written: dict[Platform, Path] = {}

    def choose(self, platforms: Sequence[Platform]) -> Platform:
        """Return the first of a machine's platforms that the bundle has, or else the first."""
        return next(filter(self._target_for, platforms), platforms[0])

    def provide(self, platform: Platform) -> Path:
        """Return the installer for a machine's platform. Raises MachineError."""
        if platform not in self._written:
            self._written[platform] = self._write(platform)
        return self._written[platform]

    def _write(self, platform: Platform) -> Path:
        target = self._target_for(platform)
        if target:
            return self._cut(target, self._path_for(platform))
        options = f"--platform {platform.machine} --python {platform.python} --glibc {platform.glibc}"
        advice = f"run `windlass bundle {options}` on a connected machine, and pass its file as --bundle"
        if self._is_given:
            raise MachineError(f"the bundle is not for {platform} with glibc {platform.glibc}; {advice}")
        try:
            return _download(platform, self._path_for(platform))
        except WindlassError as error:
            raise MachineError(f"{error}\n  Without a package index, {advice}") from None

    def _target_for(self, platform: Platform) -> Target | None:
        if self._bundle is None or self._bundle.manifest.find_glibc_problem(platform.glibc):
            return None
        return self._bundle.manifest.target_for(platform.machine, platform.python)

    def _path_for(self, platform: Platform) -> Path:
        return self._directory / f"{platform.machine}-{platform.python}-{platform.glibc}.bundle"

    def _cut(self, target: Target, path: Path) -> Path:
        assert self._bundle is not None
        try:
            with path.open("wb") as file:
                self._bundle.write_installer([target], file)
        except BundleError as error:
            raise MachineError(str(error)) from None
        return path


def _download(platform: Platform, path: Path) -> Path:
    with collect_wheels([platform]) as wheels, path.open("wb") as file:
        write(wheels, (), file)
    return path


def _read_given(path: Path) -> Bundle:
    try:
        bundle = Bundle.read(path)
    except BundleError as error:
        raise WindlassError(str(error)) from None
    if bundle.manifest.release != running_release():
        raise WindlassError(
            f"{path} has Windlass {bundle.manifest.release}, but this machine has {running_release()}; give a bundle "
            f"of that release, or first run `windlass upgrade {path}`"
        )
    return bundle


def _read_kept() -> Bundle | None:
    path = Path(sys.prefix, KEPT_NAME)
    if not path.exists():
        return None
    try:
        bundle = Bundle.read(path)
    except BundleError as error:
        click.echo(f"warning: {error}", err=True)
        return None
    return bundle if bundle.manifest.release == running_release() else None
