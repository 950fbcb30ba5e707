"""Reads a tar as Go's archive/tar does, in a fixed amount of memory. The calls block, so use a thread.

Python's tarfile is not used. It keeps every extended header of a chain and every sparse map in memory without a limit,
applies global headers to all later entries, and requires the padding after the last file, which some builders omit.
"""

import re
import struct
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from tarfile import (
    AREGTYPE,
    BLKTYPE,
    CHRTYPE,
    CONTTYPE,
    DIRTYPE,
    FIFOTYPE,
    GNU_MAGIC,
    GNUTYPE_LONGLINK,
    GNUTYPE_LONGNAME,
    GNUTYPE_SPARSE,
    LNKTYPE,
    REGTYPE,
    SYMTYPE,
    XGLTYPE,
    XHDTYPE,
)
from typing import IO

from windlass_oci.formats.streams import ArchiveError, BoundedReader

BLOCK = 512
HEADER = struct.Struct("100s8s8s8s12s12s8sc100s8s64x8s8s155s8x4s")
MAX_HEADER_BYTES = 1 << 20
"""The limit of an extended header or a sparse map, as in Go."""
MAX_TOTAL_HEADER_BYTES = 512 << 20
"""The limit of all of them in one tar. They compress well, and are slow to parse."""
MAX_NAME_BYTES = 4096
EXTENSIONS = (GNUTYPE_LONGNAME, GNUTYPE_LONGLINK, XHDTYPE, XGLTYPE)
WITHOUT_DATA = (LNKTYPE, SYMTYPE, CHRTYPE, BLKTYPE, DIRTYPE, FIFOTYPE)
XATTR = b"SCHILY.xattr."
SPARSE_MAP = b"GNU.sparse.map"
PAX_LENGTH = re.compile(rb"(\d{1,9}) ")
PAX_TIME = re.compile(rb"(-?)(\d{1,19})(?:\.(\d{0,9})\d*)?")
NANOSECONDS = 10**9


@dataclass(slots=True)
class Entry:
    """A file in a tar. `kind` is one of tarfile's types, and always REGTYPE for a regular file.

    The data follows in the stream. For a sparse file, `extents` has the offset and length of each stored part.
    """

    name: bytes
    kind: bytes
    link: bytes
    mode: int
    uid: int
    gid: int
    size: int
    mtime_ns: int
    device: tuple[int, int] = (0, 0)
    xattrs: dict[bytes, bytes] = field(default_factory=dict)
    extents: Sequence[tuple[int, int]] | None = None


class TarReader:
    """The entries of the tar in a stream. Raises ArchiveError and ValueError."""

    def __init__(self, stream: IO[bytes] | BoundedReader) -> None:
        self._stream = stream
        self._header_bytes = 0

    def __iter__(self) -> Iterator[Entry]:
        """Yield each entry while the stream is at its data. What the caller does not read is skipped."""
        extensions: dict[bytes, bytes] = {}
        while block := self._read_header():
            entry = _parse_header(block)
            if entry.kind in EXTENSIONS:
                self._count(entry.size, len(block) + entry.size)
                extensions[entry.kind] = self._read_exactly(entry.size)
                self._stream.read(-entry.size % BLOCK)
                if entry.kind == XGLTYPE:  # containerd ignores its content
                    extensions.clear()
                continue
            records = _apply_extensions(entry, extensions)
            extensions.clear()
            stored = 0 if entry.kind in WITHOUT_DATA else entry.size
            if entry.kind == GNUTYPE_SPARSE:
                self._read_gnu_sparse(entry, block)
            end = self._stream.tell() + stored
            if records and entry.kind == REGTYPE:
                self._read_pax_sparse(entry, records)
            _validate(entry, end - self._stream.tell())
            yield entry
            if self._stream.seek(end) != end:
                raise ValueError("the tar ends in the middle of a file")
            self._stream.read(-stored % BLOCK)

    def _read_header(self) -> bytes:
        """Return the next header, or nothing at the end. The two blocks of zeros that mark it are optional."""
        block = self._stream.read(BLOCK)
        if not block.strip(b"\0"):
            if self._stream.read(BLOCK).strip(b"\0"):
                raise ValueError("invalid header after the end of the tar")
            return b""
        if len(block) < BLOCK:
            raise ValueError("the tar ends in the middle of a header")
        return block

    def _read_exactly(self, size: int) -> bytes:
        data = self._stream.read(size)
        if len(data) < size:
            raise ValueError("the tar ends in the middle of a header")
        return data

    def _count(self, header_bytes: int, added_bytes: int) -> None:
        """Check the size of one header, and add to the total."""
        if not 0 <= header_bytes <= MAX_HEADER_BYTES:
            raise ArchiveError(f"a tar header of {header_bytes} bytes exceeds the limit of {MAX_HEADER_BYTES}")
        self._header_bytes += added_bytes
        if self._header_bytes > MAX_TOTAL_HEADER_BYTES:
            raise ArchiveError(f"the extended headers of a tar exceed the limit of {MAX_TOTAL_HEADER_BYTES} bytes")

    def _map_blocks(self) -> Iterator[bytes]:
        """Yield as many blocks of a sparse map as the caller takes."""
        size = 0
        while True:
            size += BLOCK
            self._count(size, BLOCK)
            yield self._read_exactly(BLOCK)

    def _read_gnu_sparse(self, entry: Entry, header: bytes) -> None:
        """Read a map in GNU's own format. A table has pairs of numbers, and then a flag that another table follows."""
        entry.kind = REGTYPE
        entry.size = _number(header[483:495])
        extents = []
        blocks = self._map_blocks()
        table = header[386:483]
        while True:
            pairs = struct.iter_unpack("12s12s", table[:-1])
            extents += [(_number(offset), _number(length)) for offset, length in pairs if offset[0]]
            if not table[-1]:
                break
            table = next(blocks)[:505]
        entry.extents = extents

    def _read_pax_sparse(self, entry: Entry, records: dict[bytes, bytes]) -> None:
        """Read a map in a pax format, if there is one. Version 1.0 has it before the data, and 0.x in the records."""
        if (records.get(b"GNU.sparse.major"), records.get(b"GNU.sparse.minor")) == (b"1", b"0"):
            numbers = self._read_map_lines()
        elif records.get(SPARSE_MAP):
            numbers = records[SPARSE_MAP].split(b",")
        else:
            return
        entry.name = records.get(b"GNU.sparse.name") or entry.name
        entry.size = int(records.get(b"GNU.sparse.size") or records.get(b"GNU.sparse.realsize") or entry.size)
        entry.extents = list(zip(map(int, numbers[::2]), map(int, numbers[1::2]), strict=True))

    def _read_map_lines(self) -> list[bytes]:
        """Return the numbers of a map whose first line is the number of pairs."""
        blocks = self._map_blocks()
        text = bytearray(next(blocks))
        wanted = 1 + 2 * int(text.partition(b"\n")[0])
        lines = text.count(b"\n")
        while lines < wanted:
            block = next(blocks)
            lines += block.count(b"\n")
            text += block
        return bytes(text).split(b"\n")[1:wanted]


def _text(raw: bytes) -> bytes:
    return raw.partition(b"\0")[0]


def _number(raw: bytes) -> int:
    """Parse an octal number, or a binary one, which the first bit marks."""
    if raw[0] == 0xFF:
        return int.from_bytes(raw, signed=True)
    if raw[0] & 0x80:
        return int.from_bytes(bytes([raw[0] & 0x7F]) + raw[1:])
    try:
        return int(_text(raw.strip(b" \0")) or b"0", 8)
    except ValueError:
        raise ValueError("invalid header in the tar") from None


def _has_checksum(block: bytes, expected: int) -> bool:
    counted = block[:148] + b" " * 8 + block[156:]
    # The low half of an Adler-32 is 1 plus the sum of up to 256 bytes, and is much faster than `sum`.
    total = (zlib.adler32(counted[:256]) & 0xFFFF) + (zlib.adler32(counted[256:]) & 0xFFFF) - 2
    return expected == total or expected == sum(struct.unpack("512b", counted))  # some old programs add signed bytes


def _parse_header(block: bytes) -> Entry:
    name, mode, uid, gid, size, mtime, checksum, kind, link, magic, major, minor, prefix, trailer = HEADER.unpack(block)
    if not _has_checksum(block, _number(checksum)):
        raise ValueError("invalid header in the tar")
    entry = Entry(
        name=_text(name),
        kind=kind,
        link=_text(link),
        mode=_number(mode) & 0o7777,
        uid=_number(uid),
        gid=_number(gid),
        size=_number(size),
        mtime_ns=_number(mtime) * NANOSECONDS,
    )
    if kind in (CHRTYPE, BLKTYPE):
        entry.device = (_number(major), _number(minor))
    if prefix[0] and _has_prefix(magic, prefix):
        entry.name = _text(prefix[:131] if trailer == b"tar\0" else prefix) + b"/" + entry.name
    return entry


def _has_prefix(magic: bytes, prefix: bytes) -> bool:
    """Return whether the field has the name's directory. GNU has times there, but Go before 1.8 wrote a directory."""
    if magic == GNU_MAGIC:
        return bool(prefix[:24].strip(b"01234567 \0")) and prefix.isascii()
    return magic.startswith(b"ustar\0")


def _pax_records(data: bytes) -> dict[bytes, bytes]:
    """Parse records of the form `LENGTH KEY=VALUE`.

    The repeated keys of sparse format 0.0 become a map of format 0.1.
    """
    records = {}
    sparse = []
    start = 0
    while start < len(data):
        length = PAX_LENGTH.match(data, start)
        end = start + int(length[1]) if length else 0
        if length is None or end <= length.end() or data[end - 1 : end] != b"\n":
            raise ValueError("invalid extended header in the tar")
        key, _, value = data[length.end() : end - 1].partition(b"=")
        if key in (b"GNU.sparse.offset", b"GNU.sparse.numbytes"):
            sparse.append(value)
        else:
            records[key] = value
        start = end
    if sparse:
        records[SPARSE_MAP] = b",".join(sparse)
    return records


def _pax_nanoseconds(text: bytes) -> int:
    found = PAX_TIME.fullmatch(text)
    if found is None:
        raise ValueError("invalid time in an extended header of the tar")
    sign, seconds, fraction = found.groups(b"")
    return int(sign + seconds + fraction.ljust(9, b"0"))


def _apply_extensions(entry: Entry, extensions: dict[bytes, bytes]) -> dict[bytes, bytes]:
    """Update an entry from the last extended header of each type. Return its pax records."""
    records = _pax_records(extensions.get(XHDTYPE, b""))
    if extensions:
        entry.name = _text(extensions.get(GNUTYPE_LONGNAME, b"")) or records.get(b"path") or entry.name
        entry.link = _text(extensions.get(GNUTYPE_LONGLINK, b"")) or records.get(b"linkpath") or entry.link
        entry.uid = int(records.get(b"uid") or entry.uid)
        entry.gid = int(records.get(b"gid") or entry.gid)
        entry.size = int(records.get(b"size") or entry.size)
        entry.xattrs = {key.removeprefix(XATTR): value for key, value in records.items() if key.startswith(XATTR)}
        if mtime := records.get(b"mtime"):
            entry.mtime_ns = _pax_nanoseconds(mtime)
    if entry.kind == AREGTYPE and entry.name.endswith(b"/"):
        entry.kind = DIRTYPE
    elif entry.kind in (AREGTYPE, CONTTYPE):
        entry.kind = REGTYPE
    return records


def _validate(entry: Entry, stored_bytes: int) -> None:
    if max(len(entry.name), len(entry.link)) > MAX_NAME_BYTES:
        raise ArchiveError(f"a name in the tar exceeds the limit of {MAX_NAME_BYTES} bytes")
    if stored_bytes < 0 or b"\0" in entry.name or b"\0" in entry.link:
        raise ValueError("invalid header in the tar")
    if entry.extents is None:
        return
    end = 0
    for offset, length in entry.extents:
        if offset < end or length < 0:
            raise ValueError("invalid sparse map in the tar")
        end = offset + length
    if end > entry.size or sum(length for _, length in entry.extents) != stored_bytes:
        raise ValueError("invalid sparse map in the tar")
