"""The installed distributions, as pip sees them.

`importlib.metadata` also lists what is not installed: the folder `~AME-1.0.dist-info` that an interrupted pip leaves,
macOS's `._NAME-1.0.dist-info`, a folder without metadata, and a copy that an earlier one on the path hides.
"""

from collections.abc import Iterable
from importlib import metadata
from typing import Any

from packaging.utils import canonicalize_name


def installed_distributions(path: Iterable[str] | None = None) -> list[metadata.Distribution]:
    """Return the first distribution of each name on a module path, by default `sys.path`."""
    found = metadata.distributions() if path is None else metadata.distributions(path=list(path))
    by_name: dict[str, metadata.Distribution] = {}
    for distribution in found:
        name = _installed_name(distribution)
        if name[:1].isalnum():
            by_name.setdefault(canonicalize_name(name), distribution)
    return list(by_name.values())


def installed_entry_points(group: str) -> metadata.EntryPoints:
    """Return a group's entry points in all installed distributions."""
    entries = (entry for distribution in installed_distributions() for entry in distribution.entry_points)
    return metadata.EntryPoints(entries).select(group=group)


def location_of(distribution: metadata.Distribution) -> str:
    """Return the path of a distribution's metadata, for messages."""
    return str(_folder_of(distribution) or distribution.locate_file(""))


def _folder_of(distribution: metadata.Distribution) -> Any:
    """Return the path of the metadata, which pip reads from the same attribute. A custom finder may have none."""
    return getattr(distribution, "_path", None)


def _installed_name(distribution: metadata.Distribution) -> str:
    """Return the name in the folder's name, which is faster than parsing METADATA. '' if there is no metadata."""
    folder = _folder_of(distribution)
    if folder is None or folder.name == "EGG-INFO":
        return distribution.name or ""
    if folder.is_dir() and not any((folder / name).exists() for name in ("METADATA", "PKG-INFO")):
        return ""
    return str(folder.name).rpartition(".")[0].partition("-")[0]
