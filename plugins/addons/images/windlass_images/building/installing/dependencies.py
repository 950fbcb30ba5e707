"""Installs the dependencies, and finds a way for each that needs a compiler."""

import asyncio
import os
import tempfile
from collections.abc import Sequence
from pathlib import Path
from shlex import quote

from windlass_images.building.cache import Entry
from windlass_images.building.declarations import Declaration, Format
from windlass_images.building.errors import BuildError, OtherPythonError, Report
from windlass_images.building.installing.compiling import LIBRARIES, compile_wheel, unpack_wheel
from windlass_images.building.installing.environment import write_environment
from windlass_images.building.installing.installer import Installer, UnbuiltError
from windlass_images.building.interpreter import Interpreter
from windlass_images.building.packages import Package
from windlass_images.building.running.steps import Steps
from windlass_images.building.stack import Stack
from windlass_images.building.versions import DEFAULT_FIRST, MAX_CHOICES


def announce(declaration: Declaration, interpreter: Interpreter, report: Report) -> None:
    """Report that a project's dependencies are about to be installed."""
    project = declaration.project
    has_file = declaration.path.is_file()
    source = declaration.path if has_file else f"the dependencies of {project.directory}"
    report(f"installing {source} for Python {interpreter.version} on {interpreter.machine}")
    if declaration.format is Format.UNLOCKED and project.pyproject.find("project.dependencies"):
        command = "uv lock" if project.pyproject.path.suffix == ".toml" else f"uv lock --script {quote(project.script)}"
        advice = f"create one with `{command}`" if has_file else "pin them in a requirements.txt that also has `-e .`"
        report(f"warning: without a lock file, another build may get newer versions; {advice}")


async def install_dependencies(
    declaration: Declaration, base: Stack, steps: Steps, debian_packages: Sequence[str], other_versions: Sequence[str]
) -> Entry:
    """Return a cache entry with the layers.

    Its facts are their `diff_ids` by name, and the `local_packages` and `debian_packages` that the image also needs.

    Raises OtherPythonError if one of `other_versions` has a wheel that would have to be compiled, and BuildError.
    """
    project = declaration.project
    interpreter = base.interpreter
    known = {package.directory: package for package in declaration.local}
    with tempfile.TemporaryDirectory(prefix=".", dir=steps.cache.directory) as scratch:
        installer = Installer(declaration, interpreter, Path(scratch), steps.report)
        while True:
            try:
                directories = await asyncio.to_thread(installer.install)
                local = [known.get(path) or Package(path) for path in directories if path != project.directory]
                break
            except UnbuiltError as unbuilt:
                version = await asyncio.to_thread(_version_with_wheel, installer, unbuilt, other_versions)
                if version:
                    raise OtherPythonError(unbuilt.requirement, version) from None
                installer.compiled[unbuilt.name] = await _compile(installer, unbuilt, base, steps, debian_packages)
        for line in await asyncio.to_thread(installer.older_wheels):
            steps.report(line)
        layers = await asyncio.to_thread(write_environment, installer, local, steps.cache)
    facts = {
        "diff_ids": [[name, layer.diff_id] for name, layer in layers.items()],
        "local_packages": [_relative(package, project) for package in local],
        "debian_packages": [
            LIBRARIES[name][1] for name in installer.compiled if name in LIBRARIES and interpreter.has_apt
        ],
    }
    return Entry([layer.blob for layer in layers.values()], facts)


def _relative(package: Package, project: Package) -> str:
    return os.path.relpath(package.directory, project.directory)


def _version_with_wheel(installer: Installer, unbuilt: UnbuiltError, versions: Sequence[str]) -> str:
    """Return the first of these Python versions for which the package has a wheel, or ''."""
    for version in versions:
        minor = int(version.split(".")[1])
        if installer.has_wheel(unbuilt.requirement, minor):
            return version
    return ""


async def _compile(
    installer: Installer, unbuilt: UnbuiltError, base: Stack, steps: Steps, debian_packages: Sequence[str]
) -> Path:
    try:
        source = await asyncio.to_thread(installer.source_of, unbuilt)
        layer = await compile_wheel(unbuilt.name, source, base, steps, debian_packages)
        return await asyncio.to_thread(unpack_wheel, layer, installer.wheel_directory)
    except BuildError as error:
        versions = [f"3.{minor}" for minor in DEFAULT_FIRST[:MAX_CHOICES] if minor != base.interpreter.minor]
        version = await asyncio.to_thread(_version_with_wheel, installer, unbuilt, versions)
        ways = []
        if version:
            ways.append(f"use Python {version}, for which it has one")
        if unbuilt.name == "psycopg2":
            ways.append("depend on psycopg2-binary")
        ways += ["name the libraries that it needs in `debian-packages`", "provide a wheel with `find-links`"]
        raise BuildError(
            f"{installer.declaration.path}: {unbuilt.requirement} has no wheel for Python {base.interpreter.version} "
            f"on {base.interpreter.machine}: {error}\nTo build the image, {'; '.join(ways)}; or write a Dockerfile"
        ) from error
