"""Bundles that need no package index: of a placeholder for Windlass, or of this checkout with the tests' libraries."""

import platform
import sys
import sysconfig
from importlib import metadata
from pathlib import Path

from tests.support.environments import windlass_wheel, write_wheel
from windlass.version import __version__
from windlass_cluster.resolving.installed import repack
from windlass_cluster.wheelhouse import Platform, Wheelhouse
from windlass_machines.bundling.writing import write

HERE = Platform(platform.machine(), f"{sys.version_info.major}.{sys.version_info.minor}", "2.17")
PLACEHOLDER = """
import json, os, pathlib, sys

def main():
    if sys.argv[1] == "version":
        return print("windlass {release}")
    call = {{"arguments": sys.argv[1:], "links": os.environ.get("PIP_FIND_LINKS"), "index": os.environ.get("PIP_INDEX_URL")}}
    with open(pathlib.Path(sys.prefix, "calls"), "a") as file:
        print(json.dumps(call), file=file)
    print("working", file=sys.stderr, flush=True)
    return int(sys.argv[1] == os.environ.get("FAILING_COMMAND"))
"""
"""A `windlass` that records its calls in its environment."""


def pip_wheel(directory):
    """Write the wheel of the tests' pip."""
    directory.mkdir(parents=True, exist_ok=True)
    return repack(metadata.distribution("pip"), directory)


def placeholder_wheel(directory, version, *requirements, lock=None):
    files = {
        "windlass_cluster/__init__.py": PLACEHOLDER.format(release=version),
        f"windlass_orchestrator-{version}.dist-info/entry_points.txt": "[console_scripts]\nwindlass = windlass_cluster:main\n",
    }
    if lock:
        files["windlass_cluster/constraints.txt"] = lock
    headers = f"Metadata-Version: 2.1\nName: windlass-orchestrator\nVersion: {version}\n"
    headers += "".join(f"Requires-Dist: {line}\n" for line in requirements)
    return write_wheel(directory, "windlass_orchestrator", version, files, headers)


def write_bundle(path, wheel, release, libraries=(), *, plugins=(), images=(), platforms=(HERE,)):
    with path.open("wb") as file:
        write(Wheelhouse(release, wheel, dict.fromkeys(platforms, libraries), plugins), images, file)
    return path


def checkout_bundle(directory):
    """Write a bundle of this checkout. Its only library besides pip puts those of the tests on the path."""
    links = directory / "libraries"
    links.mkdir()
    for entry in Path(sysconfig.get_path("purelib")).iterdir():
        if not entry.name.startswith(("windlass", "__editable__", "pip")):
            (links / entry.name).symlink_to(entry)
    libraries = write_wheel(directory, "libraries", "1", {"libraries.pth": f"{links}\n"})
    wheel = windlass_wheel(directory)
    return write_bundle(directory / "windlass.bundle", wheel, __version__, [libraries, pip_wheel(directory)])
