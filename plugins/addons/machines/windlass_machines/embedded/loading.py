"""`load`: give a running cluster the bundle's release, plugins and images, with the cluster's own `windlass`."""

import os
import shutil
import sys
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from windlass_machines.embedded.contents import KEPT_NAME, Bundle, Manifest, Plugin, scratch_directory
from windlass_machines.embedded.installing import PREFIX, install_temporarily
from windlass_machines.embedded.programs import BundleError, offline_environment, progress, release_of, report, succeeds

PARTS = ("release", "plugins", "images")
"""In the order in which they are loaded: a new plugin may need the new release."""
CONNECTION_OPTIONS = ("--data-dir", "--kubeconfig", "--context")
OPTIONS_OF = {
    "release": (*CONNECTION_OPTIONS, "--settle-seconds", "--backup", "--no-backup", "--passphrase-file"),
    "plugins": (*CONNECTION_OPTIONS, "--settle-seconds"),
    "images": CONNECTION_OPTIONS,
}


@dataclass(frozen=True, slots=True)
class Loader:
    """`options` are the user's, by flag. That of a switch has the value None."""

    bundle: Bundle
    windlass: Path
    options: Mapping[str, str | None]
    scratch: Path

    def load_release(self) -> None:
        """Upgrade the machines that lack the release."""
        manifest = self.bundle.manifest
        switches = ["--if-outdated"] if self._has_release() else []
        windlass = self.windlass
        if release_of(windlass).startswith("0.6."):  # it rejects a wheel with the distribution's new name
            windlass = install_temporarily(self.bundle, self.scratch / "upgrader")
        if not self._run("release", windlass, "builtin:upgrade", str(self.scratch / manifest.windlass), *switches):
            raise BundleError("cannot load the bundle's release")
        prefix = self.windlass.resolve().parents[1]
        if (prefix / "pyvenv.cfg").exists() and self._has_release():
            try:
                self.bundle.keep_installer(prefix)
            except OSError as error:
                progress(f"warning: cannot write {prefix / KEPT_NAME}, so `machines add` needs --bundle: {error}")

    def load_plugins(self) -> None:
        """Install the plugins on the cluster, also for the targets that have no machine yet."""
        manifest = self.bundle.manifest
        if manifest.plugins:
            later = _target_options(manifest) if self._has_release() else []
            requirements = [_requirement(plugin, self.scratch) for plugin in manifest.plugins]
            if not self._run("plugins", self.windlass, "plugins", "install", "--cluster", *later, *requirements):
                raise BundleError("cannot load the bundle's plugins")

    def load_images(self) -> None:
        """Store the images in the cluster, from which each node fetches them, also one that is off now."""
        failed = []
        for image in self.bundle.manifest.images:
            progress(f"Storing {image}")
            path = self.bundle.extract(image.file, self.scratch)
            if not self._run("images", self.windlass, "images", "push", "--imported", str(path)):
                failed.append(image)
            path.unlink()  # so that the disk needs space for only one
        if failed:
            raise BundleError(f"cannot store {'; '.join(map(str, failed))}")

    def _has_release(self) -> bool:
        return release_of(self.windlass) == self.bundle.manifest.release

    def _run(self, part: str, windlass: Path, *arguments: str) -> bool:
        """Run `windlass` with those of the user's options that apply to a part. Return whether it has succeeded."""
        command = [str(windlass), *arguments]
        for flag, value in self.options.items():
            if flag in OPTIONS_OF[part]:
                command.append(flag if value is None else f"{flag}={value}")
        return succeeds(command, offline_environment(self.scratch / "wheels"))


def load(bundle: Bundle, parts: Collection[str], options: Mapping[str, str | None]) -> None:
    """Load some of `PARTS`. Raises BundleError and OSError."""
    windlass = _find_windlass()
    pending = [part for part in PARTS if part in parts and _has(bundle.manifest, part)]
    if not pending:
        raise BundleError(f"{bundle.path} has no {' and no '.join(parts)}")
    bundle.verify()
    with scratch_directory() as scratch:
        for name in bundle.manifest.sha256:
            if name.startswith("wheels/"):
                bundle.extract(name, scratch)
        loader = Loader(bundle, windlass, options, scratch)
        steps = {"release": loader.load_release, "plugins": loader.load_plugins, "images": loader.load_images}
        for index, part in enumerate(pending):
            try:
                steps[part]()
            except BundleError as error:
                raise BundleError(f"{error}{_describe_rest(pending[index + 1 :])}") from None
    report(f"Loaded the bundle's {_listed(pending)}")


def _has(manifest: Manifest, part: str) -> bool:
    return bool({"release": manifest.release, "plugins": manifest.plugins, "images": manifest.images}[part])


def _describe_rest(skipped: Sequence[str]) -> str:
    not_loaded = f", so its {_listed(skipped)} were not loaded" if skipped else ""
    return f"{not_loaded}; fix the error above, and run this command again"


def _listed(parts: Sequence[str]) -> str:
    return " and ".join(filter(None, (", ".join(parts[:-1]), parts[-1])))


def _find_windlass() -> Path:
    """Prefer the environment of this Python, which is Windlass's own if `windlass upgrade` has started the bundle."""
    folders = [str(Path(sys.executable).parent), os.environ.get("PATH", os.defpath), str(PREFIX / "bin")]
    found = shutil.which("windlass", path=os.pathsep.join(folders))
    if found is None:
        raise BundleError("Windlass is not installed; run the bundle's `install`, and then `windlass up`")
    return Path(found)


def _target_options(manifest: Manifest) -> list[str]:
    machines = [f"--platform={target.machine}" for target in manifest.targets]
    pythons = [f"--python={target.python}" for target in manifest.targets]
    return list(dict.fromkeys([*machines, *pythons, f"--glibc={manifest.glibc}"]))


def _requirement(plugin: Plugin, scratch: Path) -> str:
    """Name the file if possible, because a plugin that was built again may have kept its version."""
    extras = f"[{','.join(plugin.extras)}]" if plugin.extras else ""
    if len(plugin.own) == 1:
        return f"{scratch / plugin.own[0]}{extras}"
    return f"{plugin.name}{extras}=={plugin.version}"
