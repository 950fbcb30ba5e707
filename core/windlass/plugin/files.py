"""Plugins that are one file in a directory, with neither distribution nor installation.

$ cat /etc/windlass/plugins.d/cheap_nodes.py      # plugin `cheap-nodes`
"""

import sys
from collections.abc import Iterable
from dataclasses import dataclass
from importlib import import_module
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from types import ModuleType

from windlass.config.cluster_plugins import extend_path
from windlass.errors import PluginError
from windlass.parts import PARTS

SUFFIX = ".py"
IGNORED_PREFIXES = ("_", ".", "#", "~")
"""Private modules, hidden files, and editors' locks and backups."""
WORLD_WRITABLE = 0o002


@dataclass(frozen=True, slots=True)
class PluginFile:
    """A plugin file that is used like an entry point."""

    path: Path
    dist = None

    @property
    def name(self) -> str:
        """The file's name, written as plugins' names are."""
        return self.path.stem.replace("_", "-")

    @property
    def module(self) -> str:
        """The argument for `load_module`."""
        return str(self.path)

    def load(self) -> ModuleType:
        """Import it."""
        return load_module(self.module)


def find_files(directories: Iterable[str]) -> list[PluginFile]:
    """Return the plugins of these directories, each once. Missing directories are skipped."""
    found: dict[tuple[str, Path], PluginFile] = {}
    for directory in directories:
        for path in sorted(Path(directory).absolute().glob(f"*{SUFFIX}")):
            if path.name.startswith(IGNORED_PREFIXES) or path.is_dir():
                continue
            found.setdefault((path.name, path.resolve()), PluginFile(path))
    return list(found.values())


def module_name(reference: str) -> str:
    """Return the key in `sys.modules` of what `load_module` imports."""
    return f"windlass_plugin_file_{Path(reference).stem}" if reference.endswith(SUFFIX) else reference


def load_module(reference: str) -> ModuleType:
    """Import a module by its name, or a file by its path, under a name that clashes with no installed module."""
    extend_path()
    if not reference.endswith(SUFFIX):
        return import_module(reference)
    path = Path(reference)
    if path.stat().st_mode & WORLD_WRITABLE:
        raise PluginError(f"{path} is world-writable; review its contents, then run `chmod o-w` on it")
    name = module_name(reference)
    if PARTS and getattr(sys.modules.get(name), "__file__", None) == reference:
        return sys.modules[name]  # another server has loaded it, and a second run would register its metrics twice
    spec = spec_from_file_location(name, path)
    if spec is None or spec.loader is None:
        raise PluginError(f"{path} is not a Python file")
    module = sys.modules[name] = module_from_spec(spec)
    try:
        spec.loader.exec_module(module)
    except BaseException:
        del sys.modules[name]
        raise
    return module
