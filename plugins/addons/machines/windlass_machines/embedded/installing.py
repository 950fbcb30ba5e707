"""`install`: put Windlass into a virtual environment on this machine.

A marker file is in the environment from its creation until it is complete. Only a directory with that marker is ever
deleted, so an interrupted installation can be repeated, and no other directory is touched.
"""

import fcntl
import os
import platform
import shutil
import sys
import venv
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from windlass_machines.embedded.contents import Bundle, Manifest, Target, scratch_directory
from windlass_machines.embedded.programs import (
    BundleError,
    offline_environment,
    output_of,
    progress,
    release_of,
    report,
)

PREFIX = Path("/opt/windlass")
BIN_DIR = Path("/usr/local/bin")
UNFINISHED = ".unfinished-installation"
PYTHON = f"{sys.version_info.major}.{sys.version_info.minor}"
SITE_PACKAGES = f"lib/python{PYTHON}/site-packages"
UPGRADE_SWITCH = "windlass-release.pth"


def install(bundle: Bundle, prefix: Path, bin_dir: Path, *, replaces: bool) -> None:
    """Install the bundle's release, unless `prefix` has it. Raises BundleError and OSError."""
    target = _choose_target(bundle.manifest)
    command = prefix / "bin/windlass"
    link = bin_dir / "windlass"
    if os.path.lexists(link) and link.resolve() != command.resolve():
        raise BundleError(f"{link} exists and is not a link to {command}; remove it, or choose another --bin-dir")
    os.umask(0o022)  # every user may run the command
    with scratch_directory() as scratch:
        wheels = [bundle.extract(name, scratch) for name in (bundle.manifest.windlass, *target.libraries)]
        with _locked(prefix):
            if _is_unused(prefix):
                _create(bundle, prefix, wheels)
            elif replaces:
                _replace(bundle, prefix, wheels)
            else:
                _check_same_release(bundle, prefix)
            bundle.keep_installer(prefix)
            if not os.path.lexists(link):
                bin_dir.mkdir(parents=True, exist_ok=True)
                link.symlink_to(command)
    report(f"Windlass {bundle.manifest.release} is installed in {prefix}")


def install_temporarily(bundle: Bundle, prefix: Path) -> Path:
    """Install the bundle's release into a new directory, and return its command. Raises BundleError and OSError."""
    names = (bundle.manifest.windlass, *_choose_target(bundle.manifest).libraries)
    venv.create(prefix, symlinks=True)
    wheels = [bundle.extract(name, prefix) for name in names]
    _run_pip(prefix, wheels, "install", "--no-deps", "--no-compile", *wheels)
    return prefix / "bin/windlass"


def _choose_target(manifest: Manifest) -> Target:
    if sys.platform != "linux":
        raise BundleError("a bundle installs Windlass only on Linux; install it with pip or uv here")
    machine = platform.machine()
    target = manifest.target_for(machine, PYTHON)
    if target is None:
        versions = " or ".join(one.python for one in manifest.targets if one.machine == machine)
        if versions:
            advice = f"install Python {versions}, and run the bundle with that"
        else:
            advice = f"write one with `--platform {machine}`"
        targets = ", ".join(map(str, manifest.targets))
        raise BundleError(f"this is Python {PYTHON} on {machine}, but the bundle is for {targets}; {advice}")
    library, version = platform.libc_ver()
    problem = manifest.find_glibc_problem(version if library == "glibc" else "")
    if problem:
        raise BundleError(problem)
    return target


@contextmanager
def _locked(prefix: Path) -> Iterator[None]:
    """Create the directory, and wait for any other installation into it, such as one whose SSH connection was lost."""
    prefix.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(prefix, os.O_RDONLY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            progress(f"Waiting for another installation into {prefix}")
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def _is_unused(prefix: Path) -> bool:
    """Return whether the directory is empty or unfinished. Raises BundleError if it has anything but Windlass."""
    if (prefix / UNFINISHED).exists() or not any(prefix.iterdir()):
        return True
    if not (prefix / "bin/windlass").exists():
        raise BundleError(f"{prefix} has files that are not Windlass's; move them, or choose another --prefix")
    return False


def _create(bundle: Bundle, prefix: Path, wheels: Sequence[Path]) -> None:
    progress(f"Installing Windlass {bundle.manifest.release}")
    marker = prefix / UNFINISHED
    marker.touch()
    for left_over in prefix.iterdir():
        if left_over.is_dir() and not left_over.is_symlink():
            shutil.rmtree(left_over)
        elif left_over != marker:
            left_over.unlink()
    venv.create(prefix, symlinks=True)  # with pip, this would need Debian's python3-venv
    _run_pip(prefix, wheels, "install", "--no-deps", *wheels)
    release_of(prefix / "bin/windlass")
    os.sync()
    marker.unlink()


def _replace(bundle: Bundle, prefix: Path, wheels: Sequence[Path]) -> None:
    """Install over another release. The environment's plugins stay."""
    site = prefix / SITE_PACKAGES
    if not site.is_dir():
        raise BundleError(f"{prefix} is not for Python {PYTHON}; to change its Python, see Upgrading in the manual")
    if (site / UPGRADE_SWITCH).exists():
        raise BundleError(f"`windlass upgrade` is changing {prefix}; wait for it, or run `windlass upgrade --cancel`")
    progress(f"Replacing the installation with Windlass {bundle.manifest.release}")
    _run_pip(prefix, wheels, "uninstall", "--yes", "windlass")  # the name of the distribution before 0.7.0
    _run_pip(prefix, wheels, "install", "--no-deps", "--force-reinstall", *wheels)
    os.sync()
    progress("If Windlass runs on this machine, run `windlass plugins check` and `windlass restart`")


def _check_same_release(bundle: Bundle, prefix: Path) -> None:
    try:
        installed = release_of(prefix / "bin/windlass")
    except BundleError as error:
        raise BundleError(f"{error}\nTo repair the installation in {prefix}, pass --replace") from None
    if installed != bundle.manifest.release:
        raise BundleError(
            f"{prefix} has Windlass {installed}, and the bundle has {bundle.manifest.release}; upgrade a cluster with "
            "`load`, or pass --replace to change only this machine"
        )


def _run_pip(prefix: Path, wheels: Sequence[Path], *arguments: str | Path) -> None:
    pip = next(wheel for wheel in wheels if wheel.name.startswith("pip-"))
    output_of("pip", [prefix / "bin/python", "-I", pip / "pip", "--quiet", *arguments], offline_environment(pip.parent))
