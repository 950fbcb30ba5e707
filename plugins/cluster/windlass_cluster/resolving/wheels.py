"""Read a wheel without installing or importing it."""

import hashlib
import zipfile
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path
from typing import Any, Self

from packaging.requirements import Requirement
from packaging.utils import parse_wheel_filename

from windlass.errors import PluginError
from windlass.plugin.hookspecs import PROJECT

LOCK_FILE = "windlass_cluster/constraints.txt"
"""Where `setup.py` puts the repository's lock."""


@dataclass(frozen=True, slots=True)
class Wheel:
    """A wheel on this machine. `name` is normalized, and `entry_points` has the module of each of its plugins."""

    path: Path
    name: str
    version: str
    sha256: str
    requires: tuple[Requirement, ...]
    requires_python: str
    entry_points: dict[str, str]

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read the metadata. Raises PluginError if the file is not a wheel."""
        try:
            name, version, *_ = parse_wheel_filename(path.name)
            with path.open("rb") as file:
                digest = hashlib.file_digest(file, "sha256").hexdigest()
            with zipfile.ZipFile(path) as archive:
                distribution = _distribution(archive)
                requires = tuple(map(Requirement, distribution.requires or ()))
                python = str(distribution.metadata.json.get("requires_python", ""))
                plugins = {entry.name: entry.module for entry in distribution.entry_points.select(group=PROJECT)}
        except (OSError, ValueError, TypeError, zipfile.BadZipFile) as error:
            raise PluginError(f"{path.name} is not a valid wheel: {error}") from None
        return cls(path, name, str(version), digest, requires, python, plugins)

    def as_file(self) -> dict[str, Any]:
        """Return what identifies the file in the API."""
        return {"filename": self.path.name, "sha256": self.sha256, "size": self.path.stat().st_size}

    def locked_libraries(self) -> list[Requirement]:
        """Return the versions that a release of Windlass was tested with. Other wheels have none."""
        with zipfile.ZipFile(self.path) as archive:
            if LOCK_FILE not in archive.namelist():
                return []
            text = archive.read(LOCK_FILE).decode(errors="replace")
        lines = [line.partition("#")[0].strip() for line in text.splitlines()]
        try:
            return [Requirement(line) for line in lines if line]
        except ValueError as error:
            raise PluginError(f"{self.path.name} has an invalid {LOCK_FILE}: {error}") from None


def write_placeholder(directory: Path, name: str, version: str) -> Path:
    """Write a wheel without contents or dependencies, which a resolver takes instead of querying an index."""
    stem = f"{name.replace('-', '_')}-{version}"
    path = directory / f"{stem}-py3-none-any.whl"
    files = {
        "METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n",
        "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        "RECORD": "",
    }
    with zipfile.ZipFile(path, "w") as wheel:
        for file, text in files.items():
            # ZipInfo has a fixed date, so the same arguments give the same hash.
            wheel.writestr(zipfile.ZipInfo(f"{stem}.dist-info/{file}"), text)
    return path


def _distribution(archive: zipfile.ZipFile) -> metadata.Distribution:
    for folder in zipfile.Path(archive).iterdir():
        if folder.name.endswith(".dist-info") and (folder / "METADATA").exists():
            return metadata.PathDistribution(folder)  # type: ignore[arg-type, unused-ignore]
    raise ValueError("it has no METADATA file")
