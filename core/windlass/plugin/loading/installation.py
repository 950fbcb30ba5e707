"""Keep other distributions apart from Windlass's own files, and advise on an installation that lacks some.

An add-on's distribution has the same package as the full distribution. Installers overwrite the files without a word,
and delete them when either distribution is uninstalled.
"""

from collections.abc import Iterable
from importlib import metadata

from windlass.config.interpreter import OWN_PYTHON
from windlass.errors import PluginError
from windlass.version import OWN_DISTRIBUTION

PIP = f"{OWN_PYTHON} -m pip"
"""The `pip` on the PATH usually belongs to another environment."""
REINSTALL = (
    f"reinstall Windlass from its repository or wheel with `{PIP} install --force-reinstall --no-deps SOURCE`, "
    "or with uv if that installed it"
)
MISSING_FILES = f"Windlass's files are incomplete, as after `pip uninstall` of an add-on; {REINSTALL}"
RENAME = "To use your own copy of an add-on, rename its package and keep the names of its plugins"
SAME_PACKAGE = f"it has the same package as the built-in plugin, so one copy has replaced or hides the other. {RENAME}"


def check_packages(names: Iterable[str]) -> None:
    """Raise PluginError if Windlass has one of these top-level packages."""
    own = (metadata.distribution(OWN_DISTRIBUTION).read_text("top_level.txt") or "").split()
    if shared := sorted({name.removesuffix(".py") for name in names}.intersection(own)):
        raise PluginError(f"nothing was installed: the package {shared[0]} is already a part of Windlass. {RENAME}")


def check_removable(name: str) -> None:
    """Raise PluginError if uninstalling a distribution would delete files of Windlass."""
    own, other = (
        {file.locate() for file in metadata.files(distribution) or ()} for distribution in (OWN_DISTRIBUTION, name)
    )
    if own & other:
        raise PluginError(f"{name} shares its files with Windlass; run `{PIP} uninstall {name}`, and then {REINSTALL}")


def core_advice() -> str:
    """Return what to do about a missing part of Windlass, or '' if the full distribution is installed."""
    is_core_alone = metadata.version(OWN_DISTRIBUTION).endswith("+core")
    return "only the core of Windlass is installed; install the root of its repository" if is_core_alone else ""
