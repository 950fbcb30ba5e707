"""Puts a base image, the dependency layer and the code layer together."""

import asyncio
import posixpath
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from windlass.errors import WindlassError
from windlass_images.building.bases import Bases
from windlass_images.building.cache import Cache, Entry
from windlass_images.building.declarations import PYPROJECT, find_declaration, fingerprint
from windlass_images.building.errors import BuildError, Report
from windlass_images.building.interpreter import DEFAULT_PATH, ENVIRONMENT, PYTHON, Interpreter, find_interpreter
from windlass_images.building.layers import CREATED, Directory, Member, write_layer
from windlass_images.building.packages import Package, normalized
from windlass_images.building.sources import select_files
from windlass_images.image import Blob, Image, Layer, canonical_json
from windlass_oci import platforms
from windlass_oci.content import parse_base_configuration

WORKING_DIRECTORY = "/app"
MAIN_MODULES = ("main.py", "app.py")


@dataclass(frozen=True, slots=True)
class PythonBuild:
    """What to build. Paths are resolved. `base` is an image's name or an archive, and `excluded` are files to leave out."""

    directory: Path
    base: str | Path = ""
    pull: bool = False
    no_cache: bool = False
    excluded: Collection[Path] = ()


async def build_python(build: PythonBuild, machine: str, bases: Bases, scratch: Path) -> Image:
    """Build an image, whose own blobs are written to `scratch`. Raises BuildError and OSError."""
    project = Package(build.directory)
    declaration = find_declaration(project, bases.report)
    base_name = build.base or _default_base(project)
    try:
        base = await bases.fetch(base_name, machine, pull=build.pull)
        config = _read_config(base.blobs[0], machine)
        interpreter = await asyncio.to_thread(_interpreter_of, base, config, machine, bases.cache)
    except WindlassError as error:
        advice = "" if build.base else "; choose another with --base, or with `build.x-windlass.base` in a Compose file"
        raise BuildError(f"cannot use the base image {base_name}: {error}{advice}") from error
    steps = _Steps(build, project, interpreter, bases.cache, bases.report)
    dependencies = await asyncio.to_thread(steps.dependency_layer, declaration)
    code = await asyncio.to_thread(steps.code_layer, dependencies.facts["local_packages"], scratch)
    layers = {"dependencies": Layer(dependencies.blobs[0], dependencies.facts["diff_id"]), "code": code}
    config = _extended(config, layers, _default_command(project), machine)
    config_blob = Blob.stored(canonical_json(config), scratch)
    return Image.of(config_blob, [*base.blobs[1:], *(layer.blob for layer in layers.values())])


def _default_base(project: Package) -> str:
    from windlass_images.building.versions import default_base  # noqa: PLC0415 - `packaging` is slow to import

    return default_base(project)


def _read_config(blob: Blob, machine: str) -> dict[str, Any]:
    try:
        return parse_base_configuration(blob.path.read_bytes(), machine)
    except ValueError as error:
        raise BuildError(str(error)) from error


def _variables_of(config: Mapping[str, Any]) -> dict[str, str]:
    assignments = (text.partition("=") for text in config["config"].get("Env") or ())
    return {name: value for name, _, value in assignments}


def _interpreter_of(base: Entry, config: Mapping[str, Any], machine: str, cache: Cache) -> Interpreter:
    key = ["interpreter", base.blobs[0].digest, machine]
    if entry := cache.load(key):
        return Interpreter(**entry.facts)
    interpreter = find_interpreter(base.blobs[1:], _variables_of(config), machine)
    cache.save(key, Entry(facts=asdict(interpreter)))
    return interpreter


@dataclass(frozen=True, slots=True)
class _Steps:
    """The two layers of a build. The calls block."""

    build: PythonBuild
    project: Package
    interpreter: Interpreter
    cache: Cache
    report: Report

    def dependency_layer(self, declaration: Path) -> Entry:
        key = ["dependencies", asdict(self.interpreter), fingerprint(self.project, declaration)]
        if not self.build.no_cache and (entry := self.cache.load(key)):
            return entry
        from windlass_images.building.dependencies import build_dependencies  # noqa: PLC0415 - it is slow to import

        self.report(f"installing {declaration} for Python {self.interpreter.version} on {self.interpreter.machine}")
        if declaration.name == PYPROJECT and self.project.pyproject.find("project.dependencies"):
            self.report("warning: without a lock file, another build may get newer versions; create one with `uv lock`")
        entry = build_dependencies(self.project, declaration, self.interpreter, self.cache.directory)
        return self.cache.save(key, entry)

    def code_layer(self, local_packages: Sequence[str], scratch: Path) -> Layer:
        excluded = {*self.build.excluded, self.cache.directory}
        if isinstance(self.build.base, Path):
            excluded.add(self.build.base)
        files = select_files(self.build.directory, excluded, self.report)
        members: dict[str, Member] = {f"{WORKING_DIRECTORY}/{name}": member for name, member in files.items()}
        members[WORKING_DIRECTORY] = Directory()
        site_packages = self.interpreter.site_packages()
        for path in local_packages:
            location = f"{WORKING_DIRECTORY}/{path}"
            if not any(name.startswith(f"{location}/") for name in members):
                raise BuildError(f"the dependency {self.build.directory / path} is excluded by an ignore file")
            members |= Package(self.build.directory / path).installed_files(location, site_packages)
        members |= self.project.installed_files(WORKING_DIRECTORY, site_packages)
        return write_layer(members, scratch)


def _default_command(project: Package) -> list[str]:
    """Return the project's only script, or the one with its name, or its main module. It is empty without any."""
    for name in project.scripts:
        if len(project.scripts) == 1 or normalized(name) == normalized(project.name):
            return [name]
    return next((["python", name] for name in MAIN_MODULES if (project.directory / name).is_file()), [])


def _extended(base: Mapping[str, Any], layers: Mapping[str, Layer], command: list[str], machine: str) -> dict[str, Any]:
    """Return the configuration of an image that adds layers to a base."""
    variables = _variables_of(base)
    variables["PATH"] = f"{ENVIRONMENT}/bin:{variables.get('PATH', DEFAULT_PATH)}"
    variables["VIRTUAL_ENV"] = ENVIRONMENT
    variables.setdefault("PYTHONUNBUFFERED", "1")  # or logs would arrive late
    defaults = base["config"] | {
        "Env": [f"{name}={value}" for name, value in variables.items()],
        "WorkingDir": WORKING_DIRECTORY,
    }
    entrypoint = defaults.get("Entrypoint")
    if entrypoint and PYTHON.fullmatch(posixpath.basename(entrypoint[0])):
        del defaults["Entrypoint"]  # as in distroless images; it would bypass the virtual environment
    if command:
        defaults["Cmd"] = command
    diff_ids = [*base["rootfs"].get("diff_ids", ()), *(layer.diff_id for layer in layers.values())]
    config = {
        "os": "linux",
        "architecture": platforms.native(machine).removeprefix("linux/"),
        **base,
        "created": CREATED,
        "config": defaults,
        "rootfs": {"type": "layers", "diff_ids": diff_ids},
    }
    if base.get("history"):  # it needs an entry for every layer, or none at all
        added = [{"created": CREATED, "created_by": f"windlass images build: {name}"} for name in layers]
        config["history"] = [*base["history"], *added]
    return config
