"""Has uv unpack a project's dependencies for the image's interpreter. The calls block.

Only wheels are installed, because a source distribution would be compiled for this machine.
"""

import os
import re
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import tomli_w
from uv import find_uv_bin

from windlass_images.building.declarations import PYLOCK, PYPROJECT, REQUIREMENTS, UV_LOCK
from windlass_images.building.errors import BuildError
from windlass_images.building.interpreter import Interpreter
from windlass_images.building.packages import Document, Package, normalized
from windlass_images.building.sources import read_text
from windlass_images.building.versions import check_version

UV_SECONDS = 3600
MANYLINUX_MINORS = (17, 28, *range(31, 41))
"""The versions of glibc that uv's `--python-platform` has."""
DIRECTORY_LINE = re.compile(
    r"\s*(?:(?:-e|--editable)[=\s]*)?(?:file:)?(?P<path>\.[^\s\[]*|[\w-]+/[^\s\[]*)(?P<extras>\[.*\])?\s*(#.*)?"
)
NO_WHEEL = re.compile(r"no usable wheels|no wheels|--no-build|Building source distributions|binary distribution")


def uv_platform(interpreter: Interpreter) -> str:
    """Return uv's name for the newest platform whose wheels run on an interpreter. Raises BuildError."""
    if interpreter.machine not in ("x86_64", "aarch64"):
        raise BuildError(f"dependencies cannot be installed for {interpreter.machine}; write a Dockerfile")
    if interpreter.glibc_minor is None:
        return f"{interpreter.machine}-unknown-linux-musl"
    usable = [minor for minor in MANYLINUX_MINORS if minor <= interpreter.glibc_minor]
    if not usable:
        raise BuildError(f"the base image's glibc 2.{interpreter.glibc_minor} is too old; choose a newer base image")
    return f"{interpreter.machine}-manylinux_2_{usable[-1]}"


class Installer:
    """Installs into `prefix`, inside an empty `scratch` directory. Every method raises BuildError."""

    def __init__(self, project: Package, declaration: Path, interpreter: Interpreter, scratch: Path) -> None:
        self._project = project
        self._declaration = declaration
        self._interpreter = interpreter
        self._lock_path = scratch / PYLOCK
        self.prefix = scratch / "prefix"

    def install(self) -> list[Path]:
        """Install the wheels. Return the directories of the other packages, whose source is in the project."""
        check_version(self._project.pyproject, "project.requires-python", self._interpreter)
        if self._declaration.name == REQUIREMENTS:
            return self._install_requirements()
        if self._declaration.name == PYLOCK:
            return self._install_lock(self._declaration)
        output = ("--format", PYLOCK, "--output-file", str(self._lock_path))
        if self._declaration.name == UV_LOCK:
            # `--locked` would need a local Python of the project's version. The result is checked against pyproject.toml.
            self._uv("export", "--frozen", "--no-default-groups", "--no-emit-project", *output)
        elif self._project.pyproject.find("project.dependencies"):
            self._uv("pip", "compile", *self._target(), *output, PYPROJECT)
        else:
            return []
        return self._install_lock(self._lock_path)

    def _install_lock(self, path: Path) -> list[Path]:
        lock = Document.read(path)
        check_version(Document(self._declaration, lock.content), "requires-python", self._interpreter)
        wheels = []
        directories = []
        try:
            for package in lock.get("packages", list[Any]()):
                if "directory" in package:
                    directories.append(self._inside_project(path.parent / package["directory"]["path"]))
                else:
                    wheels.append(_with_absolute_paths(package, path.parent))
        except (KeyError, TypeError, AttributeError) as error:
            raise BuildError(
                f"{self._declaration} is invalid: a package has a missing or wrong field: {error}"
            ) from error
        # uv would compare `requires-python` with this machine's interpreter.
        content = {key: value for key, value in lock.content.items() if key != "requires-python"}
        self._lock_path.write_text(tomli_w.dumps(content | {"packages": wheels}), encoding="utf-8")
        self._install("--requirements", str(self._lock_path))
        return directories

    def _install_requirements(self) -> list[Path]:
        lines = []
        packages = {self._project.directory: ""}
        for line in read_text(self._declaration).splitlines():
            found = DIRECTORY_LINE.fullmatch(line)
            if found and (self._project.directory / found["path"]).is_dir():
                packages[self._inside_project(self._project.directory / found["path"])] = found["extras"] or ""
                lines.append("")  # uv's errors have line numbers
            else:
                lines.append(line)
        arguments = ["--requirements", "-"]
        if any(re.match(r"[^#]*--hash\b", line) for line in lines):
            arguments.append("--require-hashes")
        else:
            lines += _declared_requirements({Package(directory): extras for directory, extras in packages.items()})
        self._install(*arguments, text="\n".join(lines))
        return list(packages)

    def _inside_project(self, directory: Path) -> Path:
        resolved = directory.resolve()
        if not resolved.is_relative_to(self._project.directory):
            raise BuildError(
                f"{self._declaration}: the dependency {resolved} is outside the project; "
                "build a directory that contains both, or depend on a wheel"
            )
        return resolved

    def _target(self) -> list[str]:
        return [
            f"--python-version={self._interpreter.version}",
            f"--python-platform={uv_platform(self._interpreter)}",
            "--only-binary=:all:",
        ]

    def _install(self, *arguments: str, text: str = "") -> None:
        placement = ("--prefix", str(self.prefix), "--link-mode=copy", "--no-compile-bytecode")
        self._uv("pip", "install", *self._target(), *placement, *arguments, text=text)

    def _uv(self, *arguments: str, text: str = "") -> None:
        # uv needs some interpreter, but the target's version and platform replace its own.
        command = [
            find_uv_bin(),
            *arguments,
            "--python",
            sys.executable,
            "--no-python-downloads",
            "--quiet",
            "--color=never",
        ]
        try:
            done = subprocess.run(  # noqa: S603 - no shell
                command,
                input=os.fsencode(text),
                cwd=self._project.directory,
                capture_output=True,
                check=False,
                timeout=UV_SECONDS,
            )
        except subprocess.TimeoutExpired:
            raise BuildError(f"uv did not install {self._declaration} within {UV_SECONDS} s") from None
        if done.returncode:
            raise BuildError(self._explain(done.stderr.decode(errors="replace").strip()))

    def _explain(self, output: str) -> str:
        target = f"Python {self._interpreter.version} on {uv_platform(self._interpreter)}"
        if NO_WHEEL.search(" ".join(output.split())):
            return (
                f"{self._declaration}: a dependency has no wheel for {target}; choose a version or a base image that has one, "
                f"provide a wheel with `find-links`, or write a Dockerfile. uv reported:\n{output}"
            )
        return f"cannot install {self._declaration} for {target}. uv reported:\n{output}"


def _with_absolute_paths(package: dict[str, Any], directory: Path) -> dict[str, Any]:
    """Return a package of a lock file in `directory`, for a lock file in another."""

    def located(file: dict[str, Any]) -> dict[str, Any]:
        return file | {"path": str(directory / file["path"])} if "path" in file else file

    files: dict[str, Any] = {key: located(package[key]) for key in ("archive", "sdist") if key in package}
    if "wheels" in package:
        files["wheels"] = [located(wheel) for wheel in package["wheels"]]
    return package | files


def _declared_requirements(extras_by_package: Mapping[Package, str]) -> list[str]:
    """Return what local packages, with extras such as `[postgres,redis]`, need from an index."""
    requirements: list[str] = []
    # An index may have a stranger's package of the same name.
    from_elsewhere: set[str] = set()
    for package, extras in extras_by_package.items():
        from_elsewhere.update(
            map(normalized, [package.name, *package.pyproject.get("tool.uv.sources", dict[str, Any]())])
        )
        requirements += map(str, package.pyproject.get("project.dependencies", list[Any]()))
        for extra in re.findall(r"[\w-]+", extras):
            requirements += map(str, package.pyproject.get(f"project.optional-dependencies.{extra}", list[Any]()))
    return [text for text in requirements if normalized(re.split(r"[^\w.-]", text.strip())[0]) not in from_elsewhere]
