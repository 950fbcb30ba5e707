"""One control plane's files: `NAMESPACE_UID/sha256-HEX` is a blob, and `NAMESPACE_UID/upload-ID` is becoming one.

The server's workers share the directory, so all state is in the files. The calls block, and raise OSError.
"""

import fcntl
import hashlib
import os
import secrets
import shutil
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from io import BufferedRandom
from pathlib import Path
from typing import Any, TypeVar

from windlass import ConflictError, TooLargeError
from windlass.aio import shielded
from windlass.plugin.hostfs.files import make_directories, sync_directory
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_images.image import blob_path
from windlass_images.server.errors import InvalidContentError, NoSpaceError, UnknownContentError

T = TypeVar("T")
UPLOAD = "upload-"
MAX_FILES = 20_000
"""For each namespace. Checking its size reads all of its entries."""
RECOUNT_BYTES = 16 << 20
"""Parallel uploads count towards each other's limit after this much."""


async def on_disk(work: Callable[..., T], *arguments: Any) -> T:
    """Finish a blocking call, even if cancelled. A slow disk must not occupy the threads that other requests need."""
    return await shielded(in_own_thread(partial(work, *arguments)))


@dataclass(frozen=True, slots=True)
class Blobs:
    """The files of one namespace. Its UID is the `owner`, so a new namespace with the same name starts empty."""

    root: Path
    owner: str
    config: Mapping[str, Any]

    @property
    def directory(self) -> Path:
        """The namespace's directory."""
        return self.root / self.owner

    @contextmanager
    def _locked(self) -> Iterator[None]:
        make_directories(self.root)
        descriptor = os.open(self.root, os.O_RDONLY)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
            yield
        finally:
            os.close(descriptor)

    def path(self, digest: str) -> Path:
        """Return the file of a valid digest."""
        return blob_path(self.directory, digest)

    def missing(self, digests: Iterable[str]) -> list[str]:
        """Return the digests that are not here."""
        return [digest for digest in digests if not self.path(digest).exists()]

    def renew(self, digests: Iterable[str]) -> dict[str, int]:
        """Protect blobs from the sweeps that run during a push, and return the sizes of those that are here."""
        sizes = {}
        with self._locked():
            for digest in digests:
                with suppress(FileNotFoundError):
                    os.utime(self.path(digest))
                    sizes[digest] = self.path(digest).stat().st_size
        return sizes

    def _entries(self) -> dict[Path, os.stat_result]:
        entries = {}
        for path in (*self.directory.glob("sha256-*"), *self.directory.glob(f"{UPLOAD}*")):
            with suppress(FileNotFoundError):
                entries[path] = path.stat()
        return entries

    def check_quota(self, added_bytes: int) -> None:
        """Raise TooLargeError unless the namespace may grow by that much."""
        sizes = [entry.st_size for entry in self._entries().values()]
        limit = self.config["max_namespace_bytes"]
        advice = "delete some with `windlass images delete`, which frees a layer an hour after its last transfer"
        if sum(sizes) + added_bytes > limit:
            raise TooLargeError(f"the namespace's images would exceed `max_namespace_bytes`, {limit}; {advice}")
        if len(sizes) > MAX_FILES:
            raise TooLargeError(f"the namespace's images have more than {MAX_FILES} blobs and uploads; {advice}")

    def check_reserve(self, added_bytes: int) -> None:
        """Raise NoSpaceError unless the disk's reserve stays free."""
        free, reserve = shutil.disk_usage(self.root).free, self.config["reserve_bytes"]
        if free - added_bytes < reserve:
            raise NoSpaceError(
                f"a control plane has {free} bytes of free disk space, and `reserve_bytes` is {reserve}; free some space"
            )

    def start_upload(self, *, is_replica: bool = False) -> "Upload":
        """Open a new upload. A replica has passed the limits on another server, so only the reserve applies to it."""
        if not is_replica:
            self.check_quota(0)
        path = self.directory / f"{UPLOAD}{secrets.token_hex(16)}"
        with self._locked():
            self.check_reserve(0)
            make_directories(self.directory)
            return Upload(self, path, path.open("x+b"), is_replica=is_replica)

    def resume_upload(self, identifier: str) -> "Upload":
        """Open an earlier upload. Raises UnknownContentError and ConflictError."""
        path = self.directory / f"{UPLOAD}{identifier}"
        with self._locked():
            try:
                os.utime(path)
            except FileNotFoundError:
                message = "the upload has expired, or another API server has started it; push again"
                raise UnknownContentError("BLOB_UPLOAD_UNKNOWN", message) from None
            return Upload(self, path, path.open("r+b"))

    def add(self, upload: Path, digest: str) -> None:
        """Turn a verified upload into a blob."""
        with self._locked():
            os.utime(upload)
            upload.replace(self.path(digest))
            sync_directory(self.directory)

    def is_receiving(self, since: float, until: float) -> bool:
        """Return whether an upload has started, grown or ended between two Unix times."""
        for path in (self.directory, *self.directory.glob(f"{UPLOAD}*")):
            with suppress(FileNotFoundError):
                if since <= path.stat().st_mtime <= until:
                    return True
        return False

    def sweep(self, needed: Collection[str], cutoff: float) -> int:
        """Remove the uploads and the unneeded blobs that are older than a Unix time. Return their bytes."""
        kept = set(map(self.path, needed))
        freed = 0
        for path in self._entries().keys() - kept:
            with self._locked(), suppress(FileNotFoundError):
                entry = path.stat()
                if entry.st_mtime < cutoff:
                    path.unlink()
                    freed += entry.st_size
        with self._locked(), suppress(OSError):
            self.directory.rmdir()  # only if it is empty
        return freed


class Upload:
    """An open upload. It is locked, so that no other request can write to it once it is verified."""

    def __init__(self, blobs: Blobs, path: Path, file: BufferedRandom, *, is_replica: bool = False) -> None:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            file.close()
            raise ConflictError("another request is writing to this upload") from None
        self._blobs = blobs
        self._path = path
        self._file = file
        self._is_replica = is_replica
        self.identifier = path.name.removeprefix(UPLOAD)
        self.size = file.seek(0, os.SEEK_END)
        self._recount_at = 0

    def write(self, data: bytes) -> None:
        """Append a piece. Raises TooLargeError and NoSpaceError."""
        self._blobs.check_reserve(len(data))
        if not self._is_replica:
            self._check_limits(len(data))
        self._file.write(data)
        self._file.flush()
        self.size += len(data)

    def _check_limits(self, added_bytes: int) -> None:
        limit = self._blobs.config["max_image_bytes"]
        if self.size + added_bytes > limit:
            raise TooLargeError(f"a layer exceeds `max_image_bytes`, {limit}")
        if self.size >= self._recount_at:
            self._blobs.check_quota(added_bytes)
            self._recount_at = self.size + RECOUNT_BYTES

    def complete(self, digest: str) -> None:
        """Verify the content, and return when the blob is on the disk. Raises InvalidContentError and TooLargeError."""
        if not self._is_replica:
            self._blobs.check_quota(0)
        self._file.seek(0)
        found = f"sha256:{hashlib.file_digest(self._file, 'sha256').hexdigest()}"
        if found != digest:
            raise InvalidContentError("DIGEST_INVALID", f"digest mismatch: blob {digest} has the digest {found}")
        os.fsync(self._file.fileno())
        self._blobs.add(self._path, digest)

    def close(self, *, discard: bool = False) -> None:
        """Release the upload, and with `discard` remove it."""
        if discard:
            self._path.unlink(missing_ok=True)
        self._file.close()
