"""Check the oldest Windlass that a plugin supports.

This is for plugin files, which no installer sees. A package depends on `windlass-orchestrator` instead.
"""

import re
from importlib.machinery import PathFinder
from importlib.util import find_spec
from pathlib import Path

from packaging.version import Version

from windlass.plugin.files import SUFFIX
from windlass.version import __version__

ATTRIBUTE = "windlass_minimum_version"
_ASSIGNMENT = re.compile(rf"""^{ATTRIBUTE}\b[^=\n]*= *["']([^"'\n]*)["']""", re.MULTILINE)
_VERSION = re.compile(r"[0-9]{1,9}(\.[0-9]{1,9}){0,2}")


def version_error(minimum: object) -> str:
    """Describe why Windlass does not meet a plugin's minimum version; '' if it does, or if there is none."""
    if minimum is None:
        return ""
    if not isinstance(minimum, str) or not _VERSION.fullmatch(minimum):
        return f'{ATTRIBUTE} is {minimum!r}; use a string such as "{__version__}"'
    if Version(minimum) <= Version(__version__):
        return ""
    advice = "upgrade Windlass, or install an older plugin"
    return f"requires Windlass {minimum} or later, but this is {__version__}; {advice}"


def minimum_in_source(module: str) -> str | None:
    """Read a module's minimum version without importing it, which would fail first on a name that is still missing."""
    try:
        found = _ASSIGNMENT.search(Path(_source_file(module)).read_text(errors="replace"))
    except OSError, ImportError, ValueError:  # the import reports it
        return None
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
