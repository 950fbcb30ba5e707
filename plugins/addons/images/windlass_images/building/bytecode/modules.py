"""Finds the modules in layers that have no bytecode, and writes the layer that adds it. The calls block."""

import os
import posixpath
import re
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from windlass_images.building.interpreter import OPAQUE, WHITEOUT, absolute_path
from windlass_images.building.layers import MTIME
from windlass_images.image import Blob, Layer, LayerWriter
from windlass_oci.content import Entry, as_archive_errors, layer_entries

SELDOM_IMPORTED = re.compile(r"/tests/|/python3\.\d+/(test|idlelib|lib2to3|turtledemo)/|-packages/pip/")
"""The tests of libraries such as pandas are larger than their code."""
MAX_SOURCE_BYTES = 8 << 20
"""The compiler needs about a hundred times a module's size in memory."""


@dataclass(frozen=True, slots=True)
class _File:
    """An entry of a layer. A module's source is at `offset` in the spool file."""

    entry: Entry
    offset: int | None = None


class Modules:
    """The libraries of Python 3.`minor` in some layers, from the lowest up. Raises ArchiveError.

    A layer may have gigabytes, so it is read only once. Its sources are appended to the file `spool`.
    """

    def __init__(self, layers: Sequence[Blob], minor: int, spool: IO[bytes]) -> None:
        self._minor = minor
        self._spool = spool
        self._library = re.compile(rf"/lib(64)?/python3(\.{minor})?/")
        self._files: dict[str, _File] = {}
        for layer in layers:
            self._apply(layer)
        self.uncompiled = sorted(filter(self._needs_bytecode, self._files))
        # CUDA's many large packages have only empty modules, which are not worth a layer each.
        if not any(self._files[path].entry.size for path in self.uncompiled):
            self.uncompiled = []

    def source(self, path: str) -> bytes:
        """Return the content of one of `uncompiled`, while the spool file is open."""
        file = self._files[path]
        assert file.offset is not None
        self._spool.seek(file.offset)
        return self._spool.read(file.entry.size)

    def write_layer(self, compiled: Mapping[str, Path], directory: Path) -> Layer:
        """Write a layer with bytecode files, which are given by their modules' paths."""
        files = {self._bytecode_path(path): file for path, file in compiled.items()}
        parents = {parent for path in files for parent in _parents(path)}
        writer = LayerWriter(directory)
        with writer.opened() as stream, tarfile.open(fileobj=stream, mode="w", encoding="utf-8") as tar:
            for path in sorted(parents):
                tar.addfile(self._directory_header(path))
            for path, file in files.items():
                header = _header(path, 0o644)
                header.size = file.stat().st_size
                with file.open("rb") as content:
                    tar.addfile(header, content)
        return writer.layer

    def _apply(self, layer: Blob) -> None:
        """Apply the next layer. A whiteout entry deletes a path, and an opaque one empties a directory."""
        added = {}
        removed_trees = []
        with layer.open() as file, as_archive_errors():
            for entry, read in layer_entries(file, layer.size):
                path = absolute_path(entry.name)
                parent, name = posixpath.split(path)
                if name == OPAQUE:
                    removed_trees.append(posixpath.join(parent, ""))
                elif name.startswith(WHITEOUT):
                    removed = posixpath.join(parent, name.removeprefix(WHITEOUT))
                    self._files.pop(removed, None)
                    removed_trees.append(f"{removed}/")
                elif self._is_module(path, entry):
                    added[path] = _File(entry, self._spool.seek(0, os.SEEK_END))
                    self._spool.write(read(entry.size))
                else:
                    added[path] = _File(entry)
        prefixes = tuple(removed_trees)
        kept = {path: found for path, found in self._files.items() if not path.startswith(prefixes)}
        self._files = kept | added

    def _is_module(self, path: str, entry: Entry) -> bool:
        if not path.endswith(".py") or not self._library.search(path) or SELDOM_IMPORTED.search(path):
            return False
        if entry.kind != tarfile.REGTYPE or entry.extents is not None:
            return False
        is_public = bool(entry.mode & 0o004)  # every user can read the bytecode
        return is_public and entry.size <= MAX_SOURCE_BYTES

    def _needs_bytecode(self, path: str) -> bool:
        if self._files[path].offset is None:
            return False
        target = self._bytecode_path(path)
        if target in self._files:
            return False
        # The new layer's directories would replace a symlink.
        parents = (self._files[parent] for parent in _parents(target) if parent in self._files)
        return all(parent.entry.kind == tarfile.DIRTYPE for parent in parents)

    def _bytecode_path(self, path: str) -> str:
        parent, name = posixpath.split(path)
        return f"{parent}/__pycache__/{name.removesuffix('.py')}.cpython-3{self._minor}.pyc"

    def _directory_header(self, path: str) -> tarfile.TarInfo:
        """Repeat a directory's owner and mode, since the highest layer decides them. A new one gets its parent's."""
        header = _header(path, 0o755)
        header.type = tarfile.DIRTYPE
        existing = self._files.get(path) or self._files.get(path.removesuffix("/__pycache__"))
        if existing:
            header.mode = existing.entry.mode
            header.uid = existing.entry.uid
            header.gid = existing.entry.gid
        return header


def _header(path: str, mode: int) -> tarfile.TarInfo:
    header = tarfile.TarInfo(path.removeprefix("/"))
    header.mode = mode
    header.mtime = MTIME
    return header


def _parents(path: str) -> Iterator[str]:
    parent = posixpath.dirname(path)
    while parent != "/":
        yield parent
        parent = posixpath.dirname(parent)
