"""What every command must know about the installed entry points.

`importlib.metadata` takes a seventh of `windlass get`, so the usual installation is read without it: folders on
`sys.path`, and no third-party plugin. Any other is left to that module.
"""

import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from importlib.machinery import PathFinder
from pathlib import Path

from windlass.errors import ConfigError
from windlass.version import FORMER_DISTRIBUTION, OWN_DISTRIBUTION

PROJECT = "windlass"
"""The entry point group of plugins. It is also in `hookspecs`, which imports far more."""
_OWN_FOLDER = re.compile(rf"{OWN_DISTRIBUTION.replace('-', '_')}-[^-]+\.dist-info")


def own_entry_points(group: str) -> dict[str, str]:
    """Return the targets of Windlass's own entry points in a group, by name."""
    own = next((folder for folder in _metadata_folders() if _is_own(folder)), None)
    if own is not None and _is_path_plain():
        section = _read(own).partition(f"[{group}]\n")[2].partition("\n[")[0]
        if found := dict(re.findall(r"^(\S+?) *= *(\S+)$", section, re.MULTILINE)):
            return found
    from importlib import metadata  # noqa: PLC0415 - see above

    return {
        entry.name: entry.value for entry in metadata.distribution(OWN_DISTRIBUTION).entry_points.select(group=group)
    }


def has_third_party_entry_points() -> bool:
    """Return whether another distribution has a plugin."""
    others = (folder for folder in _metadata_folders() if not _is_own(folder))
    if _is_path_plain() and not any(f"[{PROJECT}]" in _read(folder) for folder in others):
        return False
    from importlib import metadata  # noqa: PLC0415 - see above

    from windlass.distributions import installed_entry_points  # noqa: PLC0415 - see above

    own = set(metadata.distribution(OWN_DISTRIBUTION).entry_points)
    return not own.issuperset(installed_entry_points(PROJECT))


def check_sole_owner() -> None:
    """Raise ConfigError if a distribution with Windlass's former name has its files too, which installers allow."""
    folders = list(_metadata_folders())
    for own in filter(_is_own, folders):
        prefix = f"{own.rpartition('/')[0]}/{FORMER_DISTRIBUTION}-"
        if any(folder.startswith(prefix) and _read(folder) for folder in folders):  # not an upgrade's placeholder
            raise ConfigError(
                f"the distributions {FORMER_DISTRIBUTION} and {OWN_DISTRIBUTION} own the same files in {sys.prefix}. "
                "The first is a release before 0.7.0, or an unrelated project that a plugin depends on. "
                f"Run `{sys.executable} -m pip uninstall {FORMER_DISTRIBUTION} {OWN_DISTRIBUTION}` (or `uv pip "
                "uninstall`), and install Windlass again"
            )


def _is_path_plain() -> bool:
    """Return whether no distribution can be in an archive or an egg, or come from a custom finder."""
    has_finder = any(finder is not PathFinder and hasattr(finder, "find_distributions") for finder in sys.meta_path)
    has_archive = any(Path(entry).is_file() or Path(entry).suffix == ".egg" for entry in sys.path)
    return not (has_finder or has_archive)


def _metadata_folders() -> Iterator[str]:
    for entry in sys.path:
        with suppress(OSError):
            names = os.listdir(entry or ".")  # noqa: PTH208 - a Path for each file would take longer than the rest
            folders = (name for name in names if name.lower().endswith((".dist-info", ".egg-info")))
            yield from (f"{entry or '.'}/{name}" for name in folders if name[0].isalnum())


def _is_own(folder: str) -> bool:
    return bool(_OWN_FOLDER.fullmatch(folder.rpartition("/")[2]))


def _read(folder: str) -> str:
    try:
        with open(f"{folder}/entry_points.txt", "rb", buffering=0) as file:  # noqa: PTH123 - as above
            return file.read().decode(errors="replace").replace("\r\n", "\n")
    except OSError:
        return ""
