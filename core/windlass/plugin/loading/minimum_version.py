"""Check the oldest Windlass that a plugin supports.

This is for plugin files, which no installer sees. A package depends on `windlass-orchestrator` instead.
"""

import re
from importlib.machinery import PathFinder
from importlib.util import find_spec
from pathlib import Path

from windlass.plugin.files import SUFFIX
from windlass.version import __version__

ATTRIBUTE = "windlass_minimum_version"
_ASSIGNMENT = re.compile(rf"""^{ATTRIBUTE}\b[^=\n]*= *["']([^"'\n]*)["']""", re.MULTILINE)
_VERSION = re.compile(r"([0-9]{1,9})(?:\.([0-9]{1,9}))?(?:\.([0-9]{1,9}))?")


def version_error(minimum: object, version: str = __version__) -> str:
    """Describe why a Windlass does not meet a plugin's minimum version; '' if it does, or if there is none."""
    if minimum is None:
        return ""
    if not isinstance(minimum, str) or not _VERSION.fullmatch(minimum):
        return f'{ATTRIBUTE} is {minimum!r}; use a string such as "{__version__}"'
    if _numbers(minimum) <= _numbers(version):
        return ""
    return f"requires Windlass {minimum} or later, but this is {version}; upgrade Windlass, or install an older plugin"


def minimum_in_source(module: str) -> str | None:
    """Read a module's minimum version without importing it, which would fail first on a name that is still missing."""
    try:
        return minimum_in_text(Path(_source_file(module)).read_text(errors="replace"))
    except OSError, ImportError, ValueError:  # the import reports it
        return None


def minimum_in_text(source: str) -> str | None:
    """Return the minimum version that a module's source assigns."""
    found = _ASSIGNMENT.search(source)
    return found[1] if found else None


def _source_file(module: str) -> str:
    if module.endswith(SUFFIX):
        return module
    package, *submodules = module.split(".")
    spec = find_spec(package)
    for name in submodules:
        if spec is not None:
            spec = PathFinder.find_spec(name, list(spec.submodule_search_locations or ()))
    if spec is None or spec.origin is None:
        raise ModuleNotFoundError(module)
    return spec.origin


def _numbers(version: str) -> list[int]:
    found = _VERSION.match(version)
    assert found is not None
    return [int(number) for number in found.groups("0")]
