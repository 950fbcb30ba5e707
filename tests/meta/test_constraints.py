"""`constraints.txt` locks every dependency on every supported platform. `make lock` updates it."""

import re
from importlib import metadata

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.support.addons import ADDONS, NAMES, project_of
from tests.support.repository import ROOT

LINES = [line for line in (ROOT / "constraints.txt").read_text().splitlines() if not line.startswith("#")]
PYTHONS = ["3.14", "3.15"]
PLATFORMS = [("linux", "x86_64"), ("linux", "aarch64"), ("darwin", "x86_64"), ("darwin", "arm64")]


def declared():
    root = project_of(ROOT)
    lines = [*root["build-system"]["requires"], *root["tool"]["windlass"]["dependencies"]]
    lines += root["project"]["optional-dependencies"]["dev"]
    for folder in (ROOT / "core", *(ADDONS / name for name in NAMES)):
        project = project_of(folder)
        lines += project["build-system"]["requires"]
        lines += project["project"]["dependencies"]
    return [line for line in lines if not line.startswith("windlass-orchestrator")]


def applicable(lines, environment):
    return [one for one in map(Requirement, lines) if not one.marker or one.marker.evaluate(environment)]


def locked_versions(environment):
    pins = applicable(LINES, environment)
    versions = {pin.name: str(pin.specifier).removeprefix("==") for pin in pins}
    assert len(versions) == len(pins), "a package has two versions"
    return versions


def test_each_line_is_one_version_without_a_registry():
    """pip also rejects constraints with extras."""
    assert [line for line in LINES if not re.fullmatch(r"[a-z0-9-]+==[\w.]+( ; [^/@]+)?", line)] == []


def test_uv_has_one_version_for_all_platforms():
    """The set-up reads that line to install the installer."""
    assert len([line for line in LINES if re.fullmatch(r"uv==[\d.]+", line)]) == 1


@pytest.mark.parametrize("python", PYTHONS)
@pytest.mark.parametrize(("system", "machine"), PLATFORMS)
def test_the_lock_satisfies_every_declared_dependency(python, system, machine):
    environment = {
        "python_version": python,
        "python_full_version": f"{python}.2",
        "sys_platform": system,
        "platform_machine": machine,
    }
    versions = locked_versions(environment)
    for requirement in applicable(declared(), environment):
        version = versions.get(canonicalize_name(requirement.name))
        assert version, f"{requirement} is not locked; run `make lock`"
        assert version in requirement.specifier, f"{requirement} is locked at {version}; run `make lock`"


def test_the_lock_covers_indirect_dependencies():
    versions = locked_versions({})
    needed = set()
    for distribution in metadata.distributions():
        if versions.get(canonicalize_name(distribution.name)) == distribution.version:
            needed.update(canonicalize_name(one.name) for one in applicable(distribution.requires or (), {"extra": ""}))
    assert needed, "no locked version is installed"
    assert needed - set(versions) == set()
