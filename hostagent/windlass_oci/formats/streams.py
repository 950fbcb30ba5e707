"""Compressed streams. The calls block, so use a thread."""

import bz2
import gzip
import hashlib
import io
import lzma
import re
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO, Any, cast

from windlass import RuntimeDriverError

REASON = "InvalidImageArchive"
PIECE_BYTES = 1 << 20
MAX_WINDOW_BYTES = 128 << 20
"""The history that a decompressor may keep. It is enough for every level of zstd and xz."""
PARSE_ERRORS = (gzip.BadGzipFile, zlib.error, lzma.LZMAError, EOFError, ValueError, OverflowError)
MAGIC_BYTES = 10
MAGIC = re.compile(
    rb"(?P<gzip>\x1f\x8b)|(?P<bzip2>BZh[1-9]1AY&SY)|(?P<xz>\xfd7zXZ\0)"
    rb"|(?P<zstd>\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18)"  # the second is a skippable frame
)


class ArchiveError(RuntimeDriverError):
    """An image archive is invalid, or exceeds a limit."""

    def __init__(self, message: str) -> None:
        super().__init__(message, reason=REASON)


@contextmanager
def as_archive_errors() -> Iterator[None]:
    """Turn what the parsers and decompressors raise on bad input into ArchiveError."""
    try:
        yield
    except (*PARSE_ERRORS, KeyError) as error:
        why = f"it has no {error}" if isinstance(error, KeyError) else error
        raise ArchiveError(f"not an image archive: {why}") from error


class BoundedReader(io.RawIOBase):
    """Reads another stream sequentially and hashes it, with a limit for the total."""

    def __init__(self, source: IO[bytes], limit: int) -> None:
        super().__init__()
        self._source = source
        self._limit = limit
        self._position = 0
        self.hash = hashlib.sha256()

    def readable(self) -> bool:
        """Return True."""
        return True

    def read(self, size: int = PIECE_BYTES) -> bytes:
        """Read exactly `size` bytes unless the stream ends. Raises ArchiveError if the limit is exceeded."""
        if self.closed:  # by another thread, to stop this one
            raise ArchiveError("reading was cancelled")
        data = b""
        while len(data) < size:
            piece = self._source.read(size - len(data))
            if not piece:
                break
            data = data + piece if data else piece
        self._position += len(data)
        if self._position > self._limit:
            raise ArchiveError(f"the unpacked data exceeds the limit of {self._limit} bytes")
        self.hash.update(data)
        return data

    def tell(self) -> int:
        """Return how much was read."""
        return self._position

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        """Skip forward to an offset, or to the end if that comes first. Raises ArchiveError for an earlier offset."""
        if whence != io.SEEK_SET or offset < self._position:
            raise ArchiveError("the archive is corrupt: an entry points to an earlier offset")
        while self._position < offset:
            if not self.read(min(PIECE_BYTES, offset - self._position)):
                break
        return self._position

    def drain(self) -> None:
        """Read to the end."""
        while self.read():
            pass


class _Slice(io.RawIOBase):
    """A read-only view of a range of a file."""

    def __init__(self, file: IO[bytes], offset: int, size: int) -> None:
        super().__init__()
        self._file = file
        self._at = offset
        self._left = size

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        """Read the next piece."""
        self._file.seek(self._at)
        data = self._file.read(min(len(buffer), self._left))
        self._at += len(data)
        self._left -= len(data)
        buffer[: len(data)] = data
        return len(data)


class _ZstdReader:
    """A zstd stream read forward. The module is imported by the first archive that needs it."""

    def __init__(self, raw: io.BufferedReader) -> None:
        from compression import zstd  # noqa: PLC0415 - a megabyte that most agents never need

        self._error = zstd.ZstdError
        window_log = MAX_WINDOW_BYTES.bit_length() - 1
        self._stream = zstd.ZstdFile(raw, options={zstd.DecompressionParameter.window_log_max: window_log})

    def read(self, size: int) -> bytes:
        """Read a piece. Raises ArchiveError for damaged data."""
        try:
            return self._stream.read(size)
        except (self._error, EOFError) as error:
            raise ArchiveError(f"a layer cannot be unpacked: {error}") from error


class _XzReader:
    """An xz stream read forward. `LZMAFile` has no memory limit, and a header can request a dictionary of 4 GiB."""

    def __init__(self, raw: io.BufferedReader) -> None:
        self._raw = raw
        self._decompressor = lzma.LZMADecompressor(memlimit=MAX_WINDOW_BYTES)

    def read(self, size: int) -> bytes:
        """Read a piece. Raises LZMAError and EOFError."""
        while True:
            packed = b""
            if self._decompressor.eof:
                packed = (self._decompressor.unused_data or self._raw.read(io.DEFAULT_BUFFER_SIZE)).lstrip(b"\0")
                if not packed:
                    return b""
                self._decompressor = lzma.LZMADecompressor(memlimit=MAX_WINDOW_BYTES)
            elif self._decompressor.needs_input:
                packed = self._raw.read(io.DEFAULT_BUFFER_SIZE)
                if not packed:
                    raise EOFError("the compressed data ends too early")
            if data := self._decompressor.decompress(packed, size):
                return data


DECOMPRESSORS: dict[str | None, Any] = {"gzip": gzip.open, "bzip2": bz2.open, "xz": _XzReader, "zstd": _ZstdReader}


def decompressed(file: IO[bytes], offset: int, size: int, limit: int) -> BoundedReader:
    """Return the data in a range of a file, whatever its compression.

    Reading more than `limit` bytes raises ArchiveError.
    """
    raw = io.BufferedReader(_Slice(file, offset, size), PIECE_BYTES)
    magic = MAGIC.match(raw.peek(MAGIC_BYTES))
    source = DECOMPRESSORS[magic.lastgroup](raw) if magic else raw
    return BoundedReader(cast("IO[bytes]", source), limit)
