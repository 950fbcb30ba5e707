"""What only a package's build backend can provide, as far as its files show. The calls block."""

import os
import re
from typing import Any

from windlass_images.building.declarations import Declaration, Format
from windlass_images.building.packages import Package, normalized, requirement_name
from windlass_images.building.setup_files import UNKNOWN, assignments, builds_files, lines, setup_arguments
from windlass_images.building.sources import read_text

FILES = "generated files"
DEPENDENCIES = "dependencies"
ENTRY_POINTS = "entry points"
METADATA = "metadata"
"""Most programs work without this one."""

DEFAULT_BACKEND = "setuptools.build_meta:__legacy__"
PLAIN_BACKENDS = re.compile(r"(setuptools|hatchling|flit(_core)?|poetry(_dynamic_versioning)?|pdm|uv_build)\b")
PLAIN_REQUIREMENTS = re.compile(
    r"setuptools|wheel|pip|build|hatchling|flit(-core)?|poetry(-core)?|pdm-(backend|pep517)|uv-build|.*readme"
)
DESCRIBING_PLUGINS = re.compile(r".*(scm|vcs|version|requirements|toml|packaging).*")
HATCH_TABLES = ("tool.hatch.build", "tool.hatch.build.targets.wheel")
BUILDING_KEYS = (
    *(f"{table}.{key}" for table in HATCH_TABLES for key in ("force-include", "shared-data", "shared-scripts")),
    *(f"tool.setuptools.{key}" for key in ("ext-modules", "cmdclass", "script-files", "data-files")),
    *(f"tool.pdm.build.{key}" for key in ("custom-hook", "run-setuptools", "wheel-data")),
    "tool.poetry.build",
    "tool.flit.external-data",
    "tool.uv.build-backend.data",
    "build-system.backend-path",
)


def backend_of(package: Package) -> str:
    """Return the object that has the hooks of PEP 517."""
    return package.pyproject.get("build-system.build-backend", DEFAULT_BACKEND)


def build_requirements(package: Package) -> list[str]:
    """Return what the backend needs. It would name those of Hatch's hooks too, but that costs another container."""
    declared = package.pyproject.get("build-system.requires", ["setuptools>=40.8.0"])
    hooks = [hook for hook in _hatch_hooks(package).values() if isinstance(hook, dict)]
    enabled = [hook for hook in hooks if hook.get("enable-by-default", True)]
    return [*lines(declared), *(text for hook in enabled for text in lines(hook.get("dependencies")))]


def needs_of(package: Package, declaration: Declaration) -> list[str]:
    """Return what an installation without the backend would lack."""
    pyproject = package.pyproject
    if package.is_virtual:
        return []
    setup = _setup_of(package)
    dynamic = pyproject.get("project.dynamic", list[str]())
    has_dynamic_entry_points = any(key in dynamic for key in ("scripts", "gui-scripts", "entry-points"))
    has_other_entry_points = has_dynamic_entry_points or any(
        map(pyproject.find, ("project.gui-scripts", "tool.poetry.plugins"))
    )
    if pyproject.find("tool.poetry.version"):
        has_dynamic_version = bool(pyproject.find("tool.poetry-dynamic-versioning.enable"))
    else:
        has_dynamic_version = "version" in dynamic
    needs = {
        FILES: builds_files(setup) or _declares_files(package),
        DEPENDENCIES: _hides_dependencies(package, setup, declaration),
        ENTRY_POINTS: not isinstance(setup.get("entry_points", {}), dict),
        METADATA: setup or has_other_entry_points or has_dynamic_version,
    }
    return [need for need, applies in needs.items() if applies]


def as_declared(package: Package) -> Package:
    """Return the package with what its setup.py and setup.cfg state literally."""
    setup = {key: value for key, value in _setup_of(package).items() if value is not UNKNOWN}
    if not setup:
        return package
    tables = {key: value for key, value in setup.items() if isinstance(value, dict)}
    groups = {name: assignments(value) for name, value in tables.get("entry_points", {}).items()}
    fields = {
        "name": setup.get("name"),
        "version": str(setup.get("version") or ""),
        "dependencies": lines(setup.get("install_requires")),
        "optional-dependencies": {name: lines(value) for name, value in tables.get("extras_require", {}).items()},
        "scripts": groups.pop("console_scripts", {}),
        "entry-points": groups,
    }
    return package.completed(fields, roots=[tables.get("package_dir", {}).get("", ".")])


def _setup_of(package: Package) -> dict[str, Any]:
    return setup_arguments(package.directory) if backend_of(package).startswith("setuptools") else {}


def _hatch_hooks(package: Package) -> dict[str, Any]:
    tables = (package.pyproject.get(f"{table}.hooks", dict[str, Any]()) for table in HATCH_TABLES)
    return {name: hook for table in tables for name, hook in table.items()}


def _declares_files(package: Package) -> bool:
    """Return whether the build configuration suggests that the wheel has files that the source lacks."""
    pyproject = package.pyproject
    names = map(requirement_name, build_requirements(package))
    sources = [pyproject.find(f"{table}.sources") for table in HATCH_TABLES]
    signs = [
        not PLAIN_BACKENDS.match(backend_of(package)),
        any(not PLAIN_REQUIREMENTS.fullmatch(name) and not DESCRIBING_PLUGINS.fullmatch(name) for name in names),
        any(map(pyproject.find, BUILDING_KEYS)),
        any(found and found != ["src"] for found in sources),
        _hatch_hooks(package).keys() - {"vcs", "version"},
        builds_files({"package_dir": pyproject.get("tool.setuptools.package-dir", dict[str, Any]())}),
        (package.directory / "pdm_build.py").is_file(),
        re.search(
            r"^\[build.*(hooks|force-include|shared-)", read_text(package.directory / "hatch.toml"), re.MULTILINE
        ),
    ]
    return any(signs)


def _hides_dependencies(package: Package, setup: dict[str, Any], declaration: Declaration) -> bool:
    """Return whether the package may need more than the declaration and its own files list."""
    if declaration.format not in (Format.UNLOCKED, Format.REQUIREMENTS):
        return False
    pyproject = package.pyproject
    requested = declaration.requested_packages()
    if package.directory == declaration.project.directory and package.directory not in requested:
        return False  # the requirements do not list the project, so they are meant to be complete
    dynamic = pyproject.get("project.dynamic", list[str]())
    has_extras = requested.get(package.directory, True)
    if has_extras and ("optional-dependencies" in dynamic or setup.get("extras_require") is UNKNOWN):
        return True
    if pyproject.find("project") is not None and "dependencies" not in dynamic:
        return False
    if _repeats_requirements(package, declaration):
        return False
    return (
        "dependencies" in dynamic
        or setup.get("install_requires") is UNKNOWN
        or bool(pyproject.find("tool.poetry.dependencies"))
    )


def _repeats_requirements(package: Package, declaration: Declaration) -> bool:
    """Return whether a package reads its dependencies from the requirements file, or Poetry has exported them to it."""
    if declaration.format is not Format.REQUIREMENTS:
        return False
    of_poetry = set(map(normalized, package.pyproject.get("tool.poetry.dependencies", dict[str, Any]())))
    if of_poetry:
        return of_poetry <= {"python", *map(requirement_name, declaration.requirements().splitlines())}
    path = re.escape(os.path.relpath(declaration.path, package.directory))
    texts = [read_text(package.directory / name) for name in ("setup.py", "setup.cfg")]
    texts.append(str(package.pyproject.find("tool.setuptools.dynamic.dependencies")))
    return any(re.search(rf"""(["']|file:\s*){path}\b""", text) for text in texts)
