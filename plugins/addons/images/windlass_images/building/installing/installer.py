"""Runs uv to unpack a project's dependencies for the image's interpreter. The calls block.

Requirements files and exported lock files are passed to uv as text. Every other declaration first becomes a
pylock.toml. uv may build source distributions here, but gets no compiler, whose output would be for this machine. A
package that needs one causes an UnbuiltError. The caller then compiles it in a container, and installs again.
"""

import re
import shutil
import tomllib
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from importlib.metadata import Distribution, distributions
from pathlib import Path
from typing import Any

import tomli_w

from windlass_images.building import requirements
from windlass_images.building.declarations import PYLOCK, UV_LOCK, Declaration, Format
from windlass_images.building.errors import BuildError, Report
from windlass_images.building.indexes import AS_PIP, index_variables
from windlass_images.building.installing.exporting import export_lock
from windlass_images.building.installing.stubs import write_stubs
from windlass_images.building.installing.uv import Uv, UvError, target_options, uv_platform
from windlass_images.building.interpreter import Interpreter
from windlass_images.building.packages import PYPROJECT, Document, normalized
from windlass_images.building.sources import read_text
from windlass_images.building.versions import check_version
from windlass_images.image import digest_of

NO_WHEEL = re.compile(r"no usable wheels|no wheels|--no-build|Building source distributions|binary distribution")
FAILED_BUILD = re.compile(
    r"Failed to (?:download and )?build `([^`]+)`.*(?:build backend returned an error|not compatible with)"
)
OWN_BUILDS = "--config-setting=windlass=no-compiler"
"""uv caches built wheels by their settings. So neither the user's environments nor an image get the other's wheels."""
NO_COMPILER = dict.fromkeys(("CC", "CXX", "FC", "CARGO", "RUSTC"), "false")
LOCAL_PLATFORM = re.compile(r"^Tag: .*-linux_\w+$", re.MULTILINE)


class NoWheelError(BuildError):
    """A package has no wheel, and may not be built or has no source distribution."""


class UnbuiltError(BuildError):
    """A package, given as `name==version` or `name @ URL`, has no wheel and cannot be built on this machine."""

    def __init__(self, requirement: str, output: str) -> None:
        super().__init__(f"{requirement} needs a compiler")
        self.output = output
        self.requirement = requirement
        self.name = normalized(re.split(r"[^\w.-]", requirement)[0])


class Installer:
    """Installs into `prefix`, inside an empty `scratch` directory. Every method raises BuildError.

    `compiled` has the wheels that replace source distributions, by normalized name. They are in `wheel_directory`.
    """

    def __init__(self, declaration: Declaration, interpreter: Interpreter, scratch: Path, report: Report) -> None:
        self.declaration = declaration
        self.interpreter = interpreter
        self.prefix = scratch / "prefix"
        self.wheel_directory = scratch / "wheels"
        self.wheel_directory.mkdir()
        self.compiled: dict[str, Path] = {}
        self._project = declaration.project
        self._scratch = scratch
        self._only_wheels: set[str] = set()
        self._locked: dict[str, dict[str, Any]] = {}
        self._stubs: dict[Path, Path] = {}
        settings = (declaration.path, self._project.pyproject.path, self._project.directory / "uv.toml")
        self._uv = Uv(self._project.directory, index_variables(map(read_text, settings)), report)

    def install(self) -> list[Path]:
        """Install the wheels, and return the local packages' directories. After an UnbuiltError, call it again."""
        check_version(self._project.pyproject, "project.requires-python", self.interpreter)
        try:
            return self._try_once()
        except UnbuiltError as unbuilt:
            if unbuilt.name in self._only_wheels:
                raise
            self._only_wheels.add(unbuilt.name)  # another version may have a wheel
            try:
                return self.install()
            except NoWheelError:
                raise unbuilt from None
            finally:
                self._only_wheels.remove(unbuilt.name)

    def _try_once(self) -> list[Path]:
        shutil.rmtree(self.prefix, ignore_errors=True)
        try:
            if self.declaration.format in (Format.REQUIREMENTS, Format.EXPORTED):
                directories = self._install_requirements()
            else:
                directories = self._install_lock(self._write_pylock())
        except UvError as error:
            raise self._explain(str(error)) from error
        for name, package in self.installed().items():
            may_be_built_here = name not in self._only_wheels and name not in self.compiled
            # A build may have found a compiler in spite of `NO_COMPILER`.
            if may_be_built_here and LOCAL_PLATFORM.search(package.read_text("WHEEL") or ""):
                raise UnbuiltError(f"{name}=={package.version}", "it has built a wheel for this machine")
        originals = {stub: directory for directory, stub in self._stubs.items()}
        return [self._local(originals.get(directory.resolve(), directory)) for directory in directories]

    def installed(self) -> dict[str, Distribution]:
        """Return the installed packages by normalized name."""
        site_packages = [str(path) for path in self.prefix.glob("lib*/*/site-packages")]
        return {normalized(package.name): package for package in distributions(path=site_packages)}

    def has_wheel(self, requirement: str, minor: int) -> bool:
        """Return whether an index has a wheel of a pinned package for a version of Python."""
        interpreter = replace(self.interpreter, minor=minor, patch=None)
        return "==" in requirement and "wheels" in self._look_up(requirement, interpreter, "--only-binary=:all:")

    def older_wheels(self) -> list[str]:
        """Return a line for each package that was built from source although an allowed version has a wheel."""
        if self.declaration.format not in (Format.UNLOCKED, Format.REQUIREMENTS):
            return []
        built = {
            name: package.version for name, package in self.installed().items() if package.read_text("uv_build.json")
        }
        text, _ = requirements.split_directories(self._text, self._project.directory)
        text = "\n".join([text, *requirements.declared_requirements(self.declaration.local)])
        options = (*target_options(self.interpreter), "--only-binary=:all:", f"--format={PYLOCK}", "-")
        try:
            output = self._uv.run("pip compile", *options, text=text) if built else ""
        except UvError:  # so UV_NO_BUILD would not work
            return []
        lines = []
        for package in tomllib.loads(output).get("packages", ()):
            name = package["name"]
            if name in built and "wheels" in package:
                advice = f"UV_NO_BUILD=1 takes the wheel of {package['version']} instead"
                lines.append(f"{name} {built[name]} was built from source; {advice}")
        return lines

    def source_of(self, unbuilt: UnbuiltError) -> Mapping[str, Any]:
        """Return a package's source archive, described as in pylock.toml."""
        package = self._locked.get(unbuilt.requirement) or self._locked.get(unbuilt.name)
        package = package or self._look_up(unbuilt.requirement, self.interpreter)
        source: Mapping[str, Any] = package.get("sdist") or package.get("archive") or {}
        digest = source.get("hashes", {}).get("sha256")
        # Requirements with hashes allow only those files, so no other archive may be compiled.
        is_permitted = not requirements.HASH.search(self._text) or f"sha256:{digest}" in self._text
        if not source or not is_permitted or unbuilt.name in self.compiled:
            raise BuildError(f"it cannot be compiled in a container. uv reported:\n{unbuilt.output}")
        return source

    def _look_up(self, requirement: str, interpreter: Interpreter, *options: str) -> dict[str, Any]:
        text = "\n".join([*requirements.INDEX_LINE.findall(self._text), requirement])
        arguments = (*target_options(interpreter), *options, "--no-deps", f"--format={PYLOCK}", "-")
        with suppress(UvError):
            output = self._uv.run("pip compile", *arguments, text=text, variables=self._strategy | NO_COMPILER)
            return _with_absolute_paths(tomllib.loads(output)["packages"][0], self._project.directory)
        return {}

    @cached_property
    def _text(self) -> str:
        """The requirements, or '' for a declaration that becomes a pylock.toml."""
        if self.declaration.format is Format.EXPORTED:
            return export_lock(self.declaration, self._uv, self._scratch)
        return self.declaration.requirements()

    @property
    def _strategy(self) -> dict[str, str]:
        """The variables that make uv search all indexes for the packages of an exported lock file.

        An export does not state which package comes from which index. Its hashes make it safe to search them all.
        """
        return AS_PIP if self.declaration.format is Format.EXPORTED and requirements.HASH.search(self._text) else {}

    def _write_pylock(self) -> Path:
        if self.declaration.format is Format.PYLOCK:
            return self.declaration.path
        path = self._scratch / "pylock.resolved.toml"
        output = (f"--format={PYLOCK}", f"--output-file={path}")
        selection = self.declaration.selection()
        if self.declaration.format is Format.UV_LOCK:
            is_script = self.declaration.path.name != UV_LOCK
            chosen = [f"--script={self._project.script}"] if is_script else ["--no-default-groups", "--no-emit-project"]
            # `--locked` would need a local Python of the project's version.
            # The result is checked against pyproject.toml instead.
            self._uv.run("export", "--frozen", *chosen, *selection, *output)
        elif any(package.is_completed for package in self.declaration.local):
            self._stubs = write_stubs(self.declaration.local, self._scratch)
            stub = self._stubs[self._project.directory] / PYPROJECT
            groups = [f"--group={stub}:{name}" for name in self.declaration.groups]
            extras = replace(self.declaration, groups=()).selection()
            self._pip(self._uv, "compile", *extras, *groups, *output, str(stub))
        elif self._project.pyproject.find("project.dependencies") or selection:
            self._pip(self._uv, "compile", *selection, *output, str(self.declaration.path))
        else:
            path.write_text('lock-version = "1.0"\ncreated-by = "windlass"\n')
        return path

    def _install_lock(self, path: Path) -> list[Path]:
        lock = Document.read(path)
        check_version(Document(self.declaration.path, lock.content), "requires-python", self.interpreter)
        packages = []
        directories = []
        try:
            for package in lock.get("packages", list[Any]()):
                if "directory" in package:
                    directories.append(path.parent / package["directory"]["path"])
                else:
                    packages.append(self._installable(_with_absolute_paths(package, path.parent)))
        except (KeyError, TypeError, AttributeError) as error:
            raise BuildError(
                f"{self.declaration.path} is invalid: a package has a missing or wrong field: {error}"
            ) from error
        # uv would compare `requires-python` with this machine's interpreter.
        content = {key: value for key, value in lock.content.items() if key != "requires-python"}
        (self._scratch / PYLOCK).write_text(tomli_w.dumps(content | {"packages": packages}), encoding="utf-8")
        self._install(f"--requirements={self._scratch / PYLOCK}")
        return directories

    def _installable(self, package: dict[str, Any]) -> dict[str, Any]:
        """Return a package of a lock file, with its compiled wheel if it has one."""
        name = normalized(package["name"])
        version = package.get("version")
        self._locked[f"{name}=={version}" if "sdist" in package else name] = package
        if name not in self.compiled or (version and f"-{version}-" not in self.compiled[name].name):
            return package
        wheel = {"path": str(self.compiled[name]), "hashes": {"sha256": self._digest(name).removeprefix("sha256:")}}
        return {key: package[key] for key in ("name", "version", "marker") if key in package} | {"wheels": [wheel]}

    def _digest(self, name: str) -> str:
        return digest_of(self.compiled[name].read_bytes())

    def _install_requirements(self) -> list[Path]:
        text, directories = requirements.split_directories(self._text, self._project.directory)
        local = [
            self._project.directory,
            *map(self._local, directories),
            *(package.directory for package in self.declaration.local),
        ]
        arguments = ["--requirements", "-"]
        for name in self.compiled:
            text = requirements.with_hash(text, name, self._digest(name))
        if self.compiled:
            text += f"\n--find-links {self.wheel_directory.as_uri()}"
        if self.declaration.format is Format.EXPORTED:  # it is complete, and its git dependencies have no hashes
            arguments.append("--no-deps")
        elif requirements.HASH.search(text):
            arguments.append("--require-hashes")
        else:
            text = "\n".join([text, *requirements.declared_requirements(self.declaration.local)])
        self._install(*arguments, text=text)
        return list(dict.fromkeys(local))

    def _local(self, directory: Path) -> Path:
        resolved = directory.resolve()
        if not resolved.is_relative_to(self._project.workspace):
            raise BuildError(
                f"{self.declaration.path}: the dependency {resolved} is outside the project; "
                "build a directory that contains both, or depend on a wheel"
            )
        return resolved

    def _install(self, *arguments: str, text: str = "") -> None:
        placement = (f"--prefix={self.prefix}", "--link-mode=hardlink", "--no-compile-bytecode")
        uv = self._uv if self.declaration.format is Format.REQUIREMENTS else self._uv.without_constraints()
        self._pip(uv, "install", *placement, *arguments, text=text)

    def _pip(self, uv: Uv, command: str, *arguments: str, text: str = "") -> None:
        only_wheels = [":all:"] if uv.is_set("UV_NO_BUILD") else sorted(self._only_wheels)
        options = [*target_options(self.interpreter), OWN_BUILDS, *(f"--only-binary={name}" for name in only_wheels)]
        uv.run(f"pip {command}", *options, *arguments, text=text, variables=self._strategy | NO_COMPILER)

    def _explain(self, output: str) -> BuildError:
        target = f"Python {self.interpreter.version} on {uv_platform(self.interpreter)}"
        flowed = " ".join(output.split())
        found = FAILED_BUILD.search(flowed)
        if found:
            return UnbuiltError(found[1], output)
        if NO_WHEEL.search(flowed):
            return NoWheelError(
                f"{self.declaration.path}: a dependency has no wheel for {target}; "
                "choose a version or a base image that has one, provide a wheel with `find-links`, "
                f"or write a Dockerfile. uv reported:\n{output}"
            )
        return BuildError(f"cannot install {self.declaration.path} for {target}. uv reported:\n{output}")


def _with_absolute_paths(package: dict[str, Any], directory: Path) -> dict[str, Any]:
    """Return a package of a lock file in `directory`, for a lock file in another."""

    def located(file: dict[str, Any]) -> dict[str, Any]:
        return file | {"path": str(directory / file["path"])} if "path" in file else file

    files: dict[str, Any] = {key: located(package[key]) for key in ("archive", "sdist") if key in package}
    if "wheels" in package:
        files["wheels"] = [located(wheel) for wheel in package["wheels"]]
    return package | files
