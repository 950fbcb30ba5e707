"""Stacks the layers of a Python project.

From the lowest up, they are the base image, Debian packages, dependencies, bytecode, results of commands, and code.
"""

import asyncio
import os
import posixpath
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from windlass.errors import WindlassError
from windlass_images.building.bases import Bases
from windlass_images.building.bytecode.layering import bytecode_layers
from windlass_images.building.cache import Entry
from windlass_images.building.declarations import find_declaration, find_project, fingerprint
from windlass_images.building.errors import BuildError, OtherPythonError
from windlass_images.building.interpreter import Interpreter, find_interpreter
from windlass_images.building.layers import Directory, Member
from windlass_images.building.local_packages import LocalPackages
from windlass_images.building.packages import PYPROJECT, Package
from windlass_images.building.running.steps import Steps
from windlass_images.building.scripts import imported_names
from windlass_images.building.settings import PLACES, Settings
from windlass_images.building.sources import select_files
from windlass_images.building.stack import WORKING_DIRECTORY, Stack, variables_of
from windlass_images.building.startup import default_command
from windlass_images.image import Image, Layer
from windlass_oci.content import parse_base_configuration

if TYPE_CHECKING:
    from windlass_images.building.running.containers import Containers

WORKSPACE_DIRECTORY = "/workspace"
"""Where the image has the other members of a uv workspace."""
CONFIGURATION_VARIABLES = ("UV_CONFIG_FILE", "PIP_CONFIG_FILE", "NETRC")


@dataclass(frozen=True, slots=True)
class PythonBuild:
    """What to build. Paths are resolved.

    `base` is an image's name or an archive, and `excluded` are files to leave out. `script` names a file in `directory`
    for the image to run. `settings` override the keys of `[tool.windlass.build]`. Steps that need a container run in a
    pod of `namespace`, or else in the local Docker. If neither works, `is_preview` skips them. With `create_namespace`,
    such a step creates a missing namespace.

    An image `for_any_command` has no command of its own, and every user can write to its code. `included` maps paths
    below /app to files or directories that are sent in spite of ignore files. `on_code` gets the paths below /app of
    the local files and directories that are sent. The default base image has the version `python` if the project
    accepts that.
    """

    directory: Path
    base: str | Path = ""
    pull: bool = False
    no_cache: bool = False
    excluded: Collection[Path] = ()
    script: str = ""
    settings: Mapping[str, Any] = field(default_factory=dict)
    namespace: str = ""
    create_namespace: bool = False
    is_preview: bool = False
    for_any_command: bool = False
    included: Mapping[str, Path] = field(default_factory=dict)
    on_code: Callable[[Collection[str]], None] | None = None
    python: str = ""


async def build_python(build: PythonBuild, machine: str, bases: Bases, scratch: Path) -> Image:
    """Build an image, whose own blobs are written to `scratch`. Raises BuildError and OSError."""
    return await _Build(build, machine, bases, scratch).run()


def _normal(path: Path) -> Path:
    return Path(os.path.normpath(path))


class _Build:
    def __init__(self, build: PythonBuild, machine: str, bases: Bases, scratch: Path) -> None:
        self._build = build
        self._machine = machine
        self._bases = bases
        self._scratch = scratch
        self._cache = bases.cache
        self._report = bases.report
        if build.for_any_command and not build.script:
            self._project = Package(build.directory)
        else:
            self._project = find_project(build.directory, build.script)
        self._settings = Settings.read(self._project.pyproject, build.settings)
        self._declaration = find_declaration(self._project, self._settings, self._report)
        self._fingerprint = fingerprint(self._declaration)
        self._steps = Steps(self._containers, self._cache, scratch, self._report, build.no_cache, build.is_preview)
        self._selected: dict[Path, dict[str, Member]] = {}

    async def run(self) -> Image:
        local, dependencies = await self._base_and_dependencies()
        base = local.base
        directories = [_normal(self._project.directory / path) for path in dependencies.facts["local_packages"]]
        others = [await local.get(directory) for directory in directories]
        project = await local.get(self._project.directory)
        code = await asyncio.to_thread(self._code, project, others, base.interpreter)
        packages = dict.fromkeys([*self._settings.debian_packages, *dependencies.facts["debian_packages"]])
        stack = await self._steps.add_packages(base, list(packages))
        stack = stack.with_layers(**dependencies.layers)
        stack = stack.with_layers(**await self._bytecode(base, dependencies))
        if self._build.for_any_command:
            stack = await self._steps.add_code(stack, code, self._settings, WORKING_DIRECTORY)
            return stack.image(self._scratch)
        stack = await self._steps.add_code(stack, code, self._settings)
        shell = base.interpreter.shell
        command = default_command(self._project, project, shell, self._report, procfile=self._settings.procfile)
        return stack.image(self._scratch, command)

    async def _bytecode(self, base: Stack, dependencies: Entry) -> dict[str, Layer]:
        """Return the bytecode layers. A service has none by default: a new digest would replace its containers."""
        setting = self._settings.bytecode
        is_wanted = self._build.for_any_command if setting is None else setting
        if not is_wanted:
            return {}
        is_required = bool(setting) and not self._build.is_preview
        return await bytecode_layers(base, dependencies.layers, self._steps, is_required=is_required)

    def _containers(self) -> Containers:
        from windlass_images.building.running.containers import Containers  # noqa: PLC0415 - few builds run a step

        places = [self._settings.run_in] if self._settings.run_in else PLACES
        return Containers(self._bases.client, self._build.namespace, places, self._report, self._build.create_namespace)

    def _load(self, key: object) -> Entry | None:
        return None if self._build.no_cache else self._cache.load(key)

    async def _base_and_dependencies(self) -> tuple[LocalPackages, Entry]:
        """Choose the base image. The default one has another Python version if that has a wheel that is missing."""
        if self._build.base:
            base = await self._base(self._build.base)
            return await self._dependencies(base, ())
        from windlass_images.building.versions import python_versions  # noqa: PLC0415 - `packaging` is slow to import

        untried = sorted(python_versions(self._declaration), key=lambda version: version != self._build.python)
        runtime = self._project.directory / "runtime.txt"
        if len(untried) > 1 and runtime.is_file():
            self._report(
                f"warning: {runtime} is not read; to choose the version of Python, write it to .python-version"
            )
        key = ["version", list(untried), self._machine, self._fingerprint]
        entry = self._load(key)  # an earlier build may have found that only another version has all wheels
        version = entry.facts["version"] if entry else untried[0]
        while True:
            untried.remove(version)
            base = await self._base(f"python:{version}-slim")
            try:
                return await self._dependencies(base, untried)
            except OtherPythonError as other:
                self._report(f"{other}; to choose another, write it to .python-version")
                version = other.version
                self._cache.save(key, Entry(facts={"version": version}))

    async def _base(self, name: str | Path) -> Stack:
        try:
            entry = await self._bases.fetch(name, self._machine, pull=self._build.pull)
            return await asyncio.to_thread(self._read_base, entry)
        except WindlassError as error:
            message = f"cannot use the base image {name}: {error}"
            if not self._build.base:
                message += "; choose another with --base, or with `build.x-windlass.base` in a Compose file"
            raise BuildError(message) from error

    def _read_base(self, base: Entry) -> Stack:
        config_blob, *layers = base.blobs
        try:
            config = parse_base_configuration(config_blob.path.read_bytes(), self._machine)
        except ValueError as error:
            raise BuildError(str(error)) from error
        key = ["interpreter and programs", config_blob.digest, self._machine]
        entry = self._cache.load(key)
        if entry is None:
            interpreter = find_interpreter(layers, variables_of(config), self._machine)
            entry = self._cache.save(key, Entry(facts=asdict(interpreter)))
        return Stack(config, layers, Interpreter(**entry.facts))

    async def _dependencies(self, base: Stack, other_versions: Sequence[str]) -> tuple[LocalPackages, Entry]:
        local = LocalPackages(self._declaration, self._settings, base, self._steps, self._code_of)
        declaration = await local.complete_declaration()
        packages = self._settings.debian_packages
        key: list[object] = ["dependencies", asdict(base.interpreter), packages, self._fingerprint]
        described = {declaration.project: frozenset[str](), **declaration.local}
        key += [package.requirements(extras) for package, extras in described.items() if package.is_completed]
        entry = self._load(key)
        if entry:
            return local, entry
        from windlass_images.building.installing import dependencies  # noqa: PLC0415 - it is slow

        dependencies.announce(declaration, base.interpreter, self._report)
        entry = await dependencies.install_dependencies(declaration, base, self._steps, packages, other_versions)
        return local, self._cache.save(key, entry)

    def _code_of(self, directory: Path) -> tuple[str, dict[str, Member]]:
        """Return a local package's place in the image, and its files together with the project's. Blocks."""
        project = self._project
        # A script outside a project may be in any directory, so only the modules that it imports are sent.
        is_alone = self._build.script and project.pyproject.path.name != PYPROJECT
        if project.directory not in self._selected:
            only = imported_names(project.directory / project.script) if is_alone else ()
            self._selected[project.directory] = self._files(project.directory, WORKING_DIRECTORY, only)
        is_inside = directory.is_relative_to(project.directory)
        if is_inside:
            location = posixpath.normpath(f"{WORKING_DIRECTORY}/{directory.relative_to(project.directory)}")
        else:
            location = posixpath.normpath(f"{WORKSPACE_DIRECTORY}/{directory.relative_to(project.workspace)}")
        if directory not in self._selected:
            self._selected[directory] = self._files(directory, location) if is_alone or not is_inside else {}
        return location, self._selected[project.directory] | self._selected[directory]

    def _code(self, project: Package, others: Sequence[Package], interpreter: Interpreter) -> dict[str, Member]:
        """Return the files of the project, and those that install it and its local packages. Blocks."""
        _, members = self._code_of(project.directory)
        for name, included in self._build.included.items():
            location = posixpath.normpath(f"{WORKING_DIRECTORY}/{name}")
            members |= self._files(included, location, ignores=False) if included.is_dir() else {location: included}
        if self._build.on_code:
            self._build.on_code({name.removeprefix(f"{WORKING_DIRECTORY}/") for name in members} - {WORKING_DIRECTORY})
        if project.script and f"{WORKING_DIRECTORY}/{project.script}" not in members:
            raise BuildError(f"the script {project.directory / project.script} is excluded by an ignore file")
        site_packages = interpreter.site_packages()
        for package in others:
            location, files = self._code_of(package.directory)
            members = files | members
            if not any(name.startswith(f"{location}/") for name in members):
                raise BuildError(f"the dependency {package.directory} is excluded by an ignore file")
            members |= package.installed_files(location, site_packages)
        return members | project.installed_files(WORKING_DIRECTORY, site_packages)

    def _files(
        self, directory: Path, location: str, only: Collection[str] = (), *, ignores: bool = True
    ) -> dict[str, Member]:
        # These files may have the passwords of package indexes.
        configurations = [Path(os.environ[name]) for name in CONFIGURATION_VARIABLES if os.environ.get(name)]
        excluded = {*self._build.excluded, self._cache.directory, *configurations}
        if isinstance(self._build.base, Path):
            excluded.add(self._build.base)
        files = select_files(directory, excluded, self._report, only, ignores=ignores)
        return {location: Directory(), **{f"{location}/{name}": member for name, member in files.items()}}
