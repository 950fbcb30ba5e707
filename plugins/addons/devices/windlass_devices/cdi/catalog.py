"""The CDI devices that the specifications in a list of directories define."""

import os
import stat
import threading
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from windlass import Obj, RuntimeDriverError
from windlass_devices.cdi.directories import specification_files
from windlass_devices.cdi.specification import Specification, SpecificationError, parse_specification

MAX_FILE_BYTES = 3 << 20
REPORTED_PROBLEMS = 3


@dataclass(frozen=True, slots=True)
class Catalog:
    """The valid specifications of each directory, and why the other files were ignored.

    A later directory has precedence.
    """

    specifications: Mapping[str, Sequence[Specification]]
    problems: Sequence[str]

    def find(self, name: str) -> tuple[Specification, Obj]:
        """Return the specification and the edits of a device such as `nvidia.com/gpu=0`. Raises RuntimeDriverError."""
        kind, _, device = name.partition("=")
        for specifications in reversed(list(self.specifications.values())):
            defining = [found for found in specifications if found.kind == kind and device in found.devices]
            if len(defining) > 1:
                paths = " and ".join(found.path for found in defining[:2])
                raise RuntimeDriverError(f"the CDI device {name} is defined in both {paths}; remove one of them")
            if defining:
                return defining[0], defining[0].devices[device]
        ignored = "".join(f"; ignored {problem}" for problem in self.problems[:REPORTED_PROBLEMS])
        raise RuntimeDriverError(f"the CDI device {name} is not defined in {' or '.join(self.specifications)}{ignored}")

    def of_kind(self, kind: str) -> list[Specification]:
        """Return the specifications of a kind in the last directory that has any."""
        for specifications in reversed(list(self.specifications.values())):
            matching = [found for found in specifications if found.kind == kind]
            if matching:
                return matching
        return []


class CatalogReader:
    """Reads the directories, and parses a file again only after it has changed. Thread-safe."""

    def __init__(self, directories: Sequence[str]) -> None:
        self._directories = directories
        self._lock = threading.Lock()
        self._parsed: dict[tuple[str, int, int, int], Specification | str] = {}

    def read(self) -> Catalog:
        """Return the current catalog. Blocks."""
        with self._lock:
            earlier = self._parsed
            self._parsed = {}
            entries = {directory: self._read_directory(directory, earlier) for directory in self._directories}
        specifications = {
            directory: [entry for entry in found if isinstance(entry, Specification)]
            for directory, found in entries.items()
        }
        problems = [entry for found in entries.values() for entry in found if isinstance(entry, str)]
        return Catalog(specifications, problems)

    def _read_directory(
        self, directory: str, earlier: Mapping[tuple[str, int, int, int], Specification | str]
    ) -> list[Specification | str]:
        """Return the specification or the problem of each file."""
        entries: list[Specification | str] = []
        try:
            paths = specification_files(directory)
        except OSError as error:
            return [f"{directory}: {error.strerror}"]
        for path in paths:
            try:
                status = path.stat()
                version = (str(path), status.st_ino, status.st_ctime_ns, status.st_size)
                self._parsed[version] = earlier.get(version) or _parse(path, status)
            except OSError as error:
                entries.append(f"{path}: {error.strerror}")
            else:
                entries.append(self._parsed[version])
        return entries


def _parse(path: Path, status: os.stat_result) -> Specification | str:
    if not stat.S_ISREG(status.st_mode):
        return f"{path}: not a regular file"
    if status.st_size > MAX_FILE_BYTES:
        return f"{path}: larger than {MAX_FILE_BYTES} bytes"
    try:
        return parse_specification(str(path), path.read_bytes())
    except SpecificationError as error:
        return str(error)
