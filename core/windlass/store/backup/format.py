"""The file of a backup: a header line, records, a trailer with counts and a checksum; all of it gzipped.

    {"format":"windlass-backup","version":1,"made":"2026-01-01T12:00:00Z"}
    {"t":"O","k":"core/pods/default/web","r":17,"n":812}        an object as it was listed, and its 812 bytes
    {"t":"P","k":"core/pods/default/web","r":19,"n":830}        written while the listing went on
    {"t":"D","k":"core/pods/default/old","r":20,"n":0}          deleted meanwhile
    {"t":"E","objects":1,"changes":2,"revision":20,"sha256":"..."}

Objects come first, each once; changes after them, in order: applying all of it gives the store as of `revision`.
Reading and writing are streamed: one object is in memory at a time.

The files that plugins save come last, in parts. Each part is the deletion of a key that no store has, but with a value.
"""

import gzip
import hashlib
import zlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import IO, Any, NamedTuple, Protocol

import orjson

from windlass.errors import BackupError
from windlass.store.interface import LARGEST_VALUE_BYTES

FORMAT = "windlass-backup"
VERSION = 1
OBJECT = "O"
PUT = "P"
DELETE = "D"
END = "E"
GZIP_WBITS = 16 + zlib.MAX_WBITS
MAX_LINE_BYTES = 64 << 10
COMPRESSION = 3
SAVED_PREFIX = "windlass.dev/savedfiles/_/"
PART_BYTES = 256 << 10
"""Within every store's limit for a record."""


class Record(NamedTuple):
    """One object or change. `value` is empty for a deletion."""

    type: str
    key: str
    value: bytes
    revision: int


@dataclass(frozen=True, slots=True)
class Summary:
    """The summary of a complete backup."""

    made: str
    objects: int
    changes: int
    revision: int


class Output(Protocol):
    """Where a backup is written: a binary file, or a layer above one."""

    def write(self, data: bytes, /) -> object:
        """Append the data. Blocks."""
        ...

    def flush(self) -> object:
        """Pass on what is buffered. Blocks."""
        ...


class BackupWriter:
    """Writes a backup into a binary file. It is incomplete until `end` is called."""

    def __init__(self, file: Output, made: str) -> None:
        self._made = made
        self._file = file
        # `GzipFile` would buffer 512 KiB, of which the encryption makes several copies.
        self._compressor = zlib.compressobj(COMPRESSION, wbits=GZIP_WBITS)
        self._sha = hashlib.sha256()
        self._objects = self._changes = 0
        self._parts = 0
        self._line({"format": FORMAT, "version": VERSION, "made": made})

    def write(self, record: Record) -> None:
        """Append a record."""
        self._line({"t": record.type, "k": record.key, "r": record.revision, "n": len(record.value)})
        self._put(record.value + b"\n")
        if record.type == OBJECT:
            self._objects += 1
        else:
            self._changes += 1

    def write_saved(self, files: Mapping[str, bytes]) -> None:
        """Append the plugins' files."""
        for name, content in files.items():
            key = SAVED_PREFIX + name.encode().hex()  # a name may have characters that a key must not
            for start in range(0, len(content) or 1, PART_BYTES):
                self.write(Record(DELETE, key, content[start : start + PART_BYTES], 0))
                self._parts += 1

    def end(self, revision: int) -> Summary:
        """Append the trailer and finish the compression; the file itself stays open."""
        counts = {"objects": self._objects, "changes": self._changes, "revision": revision}
        self._line({"t": END, **counts, "sha256": self._sha.hexdigest()})
        self._file.write(self._compressor.flush())
        return Summary(self._made, self._objects, self._changes - self._parts, revision)

    def _line(self, fields: dict[str, Any]) -> None:
        self._put(orjson.dumps(fields) + b"\n")

    def _put(self, data: bytes) -> None:
        self._sha.update(data)
        if compressed := self._compressor.compress(data):
            self._file.write(compressed)


class BackupReader:
    """Reads a backup. Iterate once; `summary` is set once the iteration has finished without BackupError."""

    def __init__(self, file: IO[bytes]) -> None:
        self._gzip = gzip.GzipFile(fileobj=file, mode="rb")
        self._sha = hashlib.sha256()
        self.summary: Summary | None = None
        self.saved: dict[str, list[bytes]] = {}
        """The parts of the plugins' files, which the iteration does not yield."""

    def __iter__(self) -> Iterator[Record]:
        """Yield the records. Raises BackupError if the file is truncated, damaged or of an unknown version."""
        try:
            yield from self._records()
        except (OSError, EOFError, zlib.error) as error:
            raise BackupError(f"the file is not a backup, or is truncated or damaged: {error}") from error
        except (KeyError, TypeError, ValueError) as error:
            raise BackupError(f"the backup is damaged: {error!r}") from error

    def _records(self) -> Iterator[Record]:
        header = self._header()
        objects = changes = 0
        while True:
            digest = self._sha.hexdigest()
            fields = self._line()
            if fields["t"] == END:
                self._finish(header, fields, (objects, changes, digest))
                return
            record = self._record(fields)
            if record.key.startswith(SAVED_PREFIX):
                name = bytes.fromhex(record.key.removeprefix(SAVED_PREFIX)).decode()
                self.saved.setdefault(name, []).append(record.value)
            else:
                yield record
            if fields["t"] == OBJECT:
                objects += 1
            else:
                changes += 1

    def _header(self) -> dict[str, Any]:
        header = self._line()
        if header.get("format") != FORMAT:
            raise BackupError("the file is not a Windlass backup")
        if header.get("version") != VERSION:
            raise BackupError(
                f"the backup has version {header.get('version')}; this Windlass reads version {VERSION}. "
                "Upgrade Windlass"
            )
        return header

    def _record(self, fields: dict[str, Any]) -> Record:
        size = int(fields["n"])
        if fields["t"] not in (OBJECT, PUT, DELETE) or not 0 <= size <= LARGEST_VALUE_BYTES:
            raise BackupError(f"the backup is damaged: unexpected record of type {fields['t']} and {size} bytes")
        data = self._gzip.read(size + 1)
        if len(data) != size + 1 or data[-1:] != b"\n":
            raise BackupError("the backup is truncated")
        self._sha.update(data)
        return Record(fields["t"], str(fields["k"]), data[:-1], int(fields["r"]))

    def _finish(self, header: dict[str, Any], fields: dict[str, Any], found: tuple[int, int, str]) -> None:
        if (fields["objects"], fields["changes"], fields["sha256"]) != found:
            raise BackupError("the backup is damaged: its checksum does not match")
        if self._gzip.read(1):
            raise BackupError("the backup is damaged: there is data after the trailer")
        changes = found[1] - sum(map(len, self.saved.values()))
        self.summary = Summary(str(header["made"]), found[0], changes, int(fields["revision"]))

    def _line(self) -> dict[str, Any]:
        line = self._gzip.readline(MAX_LINE_BYTES)
        if not line.endswith(b"\n"):
            raise BackupError("the backup is truncated")
        self._sha.update(line)
        fields = orjson.loads(line)
        if not isinstance(fields, dict):
            raise BackupError("the backup is damaged: a line is not a JSON object")
        return fields
