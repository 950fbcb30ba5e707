"""Each distribution declares exactly the libraries and the add-ons that it imports."""

import re
import sys
from functools import cache
from importlib import metadata

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from setuptools.config.expand import find_packages

from tests.support.addons import ADDONS, NAMES, packages_of, project_of
from tests.support.repository import ROOT
from windlass.version import OWN_DISTRIBUTION

IMPORT = re.compile(r"^ *(?:from ([\w.]+) import [\w(]|import ([\w.]+)(?: as \w+)?(?:  #.*)?$)", re.MULTILINE)
ADDON_OF = {package.name: name for name in NAMES for package in packages_of(ADDONS / name)}
KUBERNETES = [ROOT / "hostagent", *(folder for folder in ROOT.glob("plugins/*") if folder != ADDONS)]
TEST_KIT = ("windlass/testing/", "windlass_pytest/", "/templates/", "/testing.py", "windlass/typed/mypy_plugin.py")
"""What runs only in tests and checks, whose libraries are the author's to install."""


def imported_by(*folders):
    """Return the modules that the folders' packages import, apart from the standard library."""
    paths = (path for folder in folders for package in packages_of(folder) for path in package.rglob("*.py"))
    texts = (path.read_text() for path in paths if not any(part in str(path) for part in TEST_KIT))
    found = {first or second for text in texts for first, second in IMPORT.findall(text)}
    return {name for name in found if name.partition(".")[0] not in sys.stdlib_module_names}


@cache
def distributions():
    return {**metadata.packages_distributions(), "google": ["protobuf"]}


def libraries_of(*folders):
    packages = {name.partition(".")[0] for name in imported_by(*folders) if not name.startswith("windlass")}
    return {canonicalize_name(distributions().get(package, [package])[0]) for package in packages}


def names(requirements):
    return {canonicalize_name(Requirement(line).name) for line in requirements}


def settings_of(project):
    return project.get("tool", {}).get("windlass", {})


@pytest.mark.parametrize("name", NAMES)
def test_an_addons_dependencies_are_the_imported_libraries(name):
    project = project_of(ADDONS / name)["project"]
    optional = [line for lines in project.get("optional-dependencies", {}).values() for line in lines]
    assert names([*project["dependencies"], *optional]) - {OWN_DISTRIBUTION} == libraries_of(ADDONS / name)


@pytest.mark.parametrize("name", NAMES)
def test_only_an_extension_is_published_and_depends_on_windlass(name):
    """Windlass has a built-in add-on's files, so no installer may bring both together."""
    document = project_of(ADDONS / name)
    is_built_in = settings_of(document).get("built-in", True)
    assert ("Private :: Do Not Upload" in document["project"].get("classifiers", ())) == is_built_in
    assert (OWN_DISTRIBUTION in names(document["project"]["dependencies"])) != is_built_in


def test_cores_dependencies_are_the_imported_libraries():
    """Only the scheduler's Protocols import NumPy, and the scheduler brings it."""
    used = libraries_of(ROOT / "core") - {"numpy"}
    assert names(project_of(ROOT / "core")["project"]["dependencies"]) == used


def test_the_root_adds_what_its_plugins_import_besides_cores_libraries():
    """`zoneinfo` reads tzdata, and core uses uvloop if it is installed. pip is imported only by a process that has found one."""
    project, of_core = project_of(ROOT), names(project_of(ROOT / "core")["project"]["dependencies"])
    used = libraries_of(*KUBERNETES) | {"tzdata", "uvloop"}
    assert names(settings_of(project)["dependencies"]) == used - {"pip", *of_core}


@pytest.mark.parametrize("name", NAMES)
def test_an_addon_declares_the_others_that_it_imports(name):
    imported = {ADDON_OF.get(module.partition(".")[0], name) for module in imported_by(ADDONS / name)}
    assert imported - {name} == set(settings_of(project_of(ADDONS / name)).get("add-ons", ()))


def test_every_addon_has_a_project_and_a_readme():
    assert sorted(folder.name for folder in ADDONS.iterdir() if folder.is_dir()) == NAMES
    assert [name for name in NAMES if not (ADDONS / name / "README.md").is_file()] == []


@pytest.mark.parametrize("name", NAMES)
def test_the_root_packages_exactly_the_built_in_addons(name):
    folders = project_of(ROOT)["tool"]["setuptools"]["packages"]["find"]["where"]
    assert (f"plugins/addons/{name}" in folders) == settings_of(project_of(ADDONS / name)).get("built-in", True)


def test_bytecode_that_git_leaves_behind_does_not_hide_a_moved_package(tmp_path):
    (tmp_path / "plugins/runtime/windlass_oci/__pycache__").mkdir(parents=True)
    (tmp_path / "hostagent/windlass_oci").mkdir(parents=True)
    (tmp_path / "hostagent/windlass_oci/__init__.py").touch()
    folders = {}
    find_packages(
        **project_of(ROOT)["tool"]["setuptools"]["packages"]["find"], fill_package_dir=folders, root_dir=tmp_path
    )
    assert folders == {"windlass_oci": "hostagent/windlass_oci"}
