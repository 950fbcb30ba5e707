"""Describe a machine's Python environment, and decide whether wheels that were resolved for one fit another."""

import re
import sys
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from packaging import tags
from packaging.markers import Marker, default_environment
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import InvalidName, canonicalize_name, parse_wheel_filename
from packaging.version import InvalidVersion, Version

from windlass.distributions import installed_distributions
from windlass.version import FORMER_DISTRIBUTION

Environment = Mapping[str, Any]
"""The result of `describe_environment`."""
Build = Mapping[str, Any]
"""The result of `Resolution.as_build`."""


def describe_environment(path: Iterable[str] | None = None) -> dict[str, Any]:
    """Return this interpreter's markers and wheel tags, and the distributions on `path` or `sys.path`, as JSON."""
    supported = list(tags.sys_tags())
    distributions: dict[str, str] = {}
    for distribution in installed_distributions(sys.path if path is None else path):
        fields = distribution.metadata.json
        with suppress(InvalidName, InvalidVersion):
            version = Version(str(fields.get("version")))
            distributions.setdefault(canonicalize_name(str(fields.get("name")), validate=True), str(version))
    return {
        "markers": dict(default_environment()),
        "abis": list(dict.fromkeys(tag.abi for tag in supported if tag.abi not in ("abi3", "none"))),
        "platforms": list(dict.fromkeys(tag.platform for tag in supported if tag.platform != "any")),
        "distributions": dict(sorted(distributions.items())),
    }


def python_version(environment: Environment) -> str:
    """Return the Python version without the suffix of a pre-release."""
    return Version(environment["markers"]["python_full_version"].removesuffix("+")).base_version


def describe_platform(environment: Environment) -> str:
    """Return a summary such as `Python 3.14 on x86_64 with glibc 2.36`."""
    markers = environment["markers"]
    summary = f"Python {markers['python_version']} on {markers['platform_machine']}"
    for platform in environment["platforms"]:
        found = re.match(r"(many|musl)linux_(\d+)_(\d+)_", platform)
        if found:
            library = "glibc" if found[1] == "many" else "musl"
            return f"{summary} with {library} {found[2]}.{found[3]}"
    return summary


def supports(environment: Environment, filename: str) -> bool:
    """Return whether the environment can install a wheel with this file name."""
    version = Version(python_version(environment)).release[:2]
    platforms = environment["platforms"]
    supported = {
        *tags.cpython_tags(version, environment["abis"], platforms),
        *tags.compatible_tags(version, f"cp{version[0]}{version[1]}", platforms),
    }
    *_, offered = parse_wheel_filename(filename)
    return not supported.isdisjoint(offered)


def applies(marker: Marker, environment: Environment, extra: str) -> bool:
    """Return whether a dependency with this marker is needed in the environment."""
    return marker.evaluate({**environment["markers"], "extra": extra})


def find_mismatch(build: Build, environment: Environment) -> str:
    """Return why the environment cannot run a build, or '' if it can. Pure."""
    installed = environment["distributions"]
    for file in build["files"]:
        if not supports(environment, file["filename"]):
            return f"{file['filename']} does not support {describe_platform(environment)}"
        name, version, *_ = parse_wheel_filename(file["filename"])
        if name in installed and Version(installed[name]) != version:
            return f"it needs {name} {version}, but Windlass's environment has {installed[name]}"
    if not SpecifierSet(build.get("python", "")).contains(python_version(environment)):
        return f"it needs Python {build['python']}, not {python_version(environment)}"
    for requirement in map(Requirement, build.get("provided", ())):
        if requirement.name == FORMER_DISTRIBUTION:  # an earlier release has recorded the build
            continue
        found = installed.get(requirement.name)
        if found is None or not requirement.specifier.contains(found, prereleases=True):
            return f"it needs {requirement}, but Windlass's environment has {found or 'no version of it'}"
    for skipped in build.get("skipped", ()):
        if applies(Marker(skipped["marker"]), environment, skipped["extra"]):
            return f"it needs {skipped['name']} if {skipped['marker']}"
    return ""
