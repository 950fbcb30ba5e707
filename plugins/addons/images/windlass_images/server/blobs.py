"""One control plane's files: `NAMESPACE_UID/sha256-HEX` is a blob, and `NAMESPACE_UID/upload-ID` is becoming one.

The server's workers share the directory, so all state is in the files. The calls block, and raise OSError.

`NAMESPACE_UID.usage` has the total size and the number of these files, so that an upload need not list them. It is
invalid during each change, so a crash leads to a new count. It is not synced, so a starting worker discards it.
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
from typing import Any

from windlass import ConflictError, TooLargeError
from windlass.aio import shielded
from windlass.plugin.hostfs.files import make_directories, sync_directory
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_images.image import blob_path
from windlass_images.server.errors import InvalidContentError, NoSpaceError, QuotaError, UnknownContentError

UPLOAD = "upload-"
MAX_FILES = 20_000
"""For each namespace. A sweep reads all of its entries."""
USAGE = ".usage"


async def on_disk[T](work: Callable[..., T], *arguments: Any) -> T:
    """Finish a blocking call, even if cancelled. A slow disk must not occupy the threads that other requests need."""
    return await shielded(in_own_thread(partial(work, *arguments)))


@contextmanager
def _locked(root: Path) -> Iterator[None]:
    make_directories(root)
    descriptor = os.open(root, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def discard_usage(root: Path) -> None:
    """Have every namespace's files counted again when they next change."""
    for path in root.glob(f"*{USAGE}"):
        with _locked(root):
            path.unlink(missing_ok=True)


def check_reserve(root: Path, reserve: int, added_bytes: int = 0) -> None:
    """Raise NoSpaceError unless that many bytes of the disk stay free."""
    free = shutil.disk_usage(root).free
    if free - added_bytes < reserve:
        message = f"a control plane has {free} bytes of free disk space, and `reserve_bytes` is {reserve}"
        raise NoSpaceError(f"{message}; free some space", reserve + added_bytes - free)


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

    def path(self, digest: str) -> Path:
        """Return the file of a valid digest."""
        return blob_path(self.directory, digest)

    def missing(self, digests: Iterable[str]) -> list[str]:
        """Return the digests that are not here."""
        return [digest for digest in digests if not self.path(digest).exists()]

    def renew(self, digests: Iterable[str]) -> dict[str, int]:
        """Protect blobs from the sweeps that run during a push, and return the sizes of those that are here."""
        sizes = {}
        with _locked(self.root):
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

    @contextmanager
    def _counting(self, added_bytes: int, added_files: int, *, is_limited: bool = False) -> Iterator[None]:
        """Record the change that the block makes. The caller holds the lock. Raises TooLargeError if `is_limited`."""
        with os.fdopen(os.open(self.root / f"{self.owner}{USAGE}", os.O_RDWR | os.O_CREAT, 0o600), "rb") as usage:
            try:
                size, files = map(int, usage.read().split())
            except ValueError:  # the file is new, or a change was interrupted
                sizes = [entry.st_size for entry in self._entries().values()]
                size = sum(sizes)
                files = len(sizes)
                os.pwrite(usage.fileno(), b"%20d %20d" % (size, files), 0)
            size += added_bytes
            files += added_files
            if is_limited:
                self._check_quota(size, files)
            os.pwrite(usage.fileno(), b"?", 0)  # invalid until the block has succeeded
            yield
            os.pwrite(usage.fileno(), b"%20d %20d" % (size, files), 0)

    def _check_quota(self, size: int, files: int) -> None:
        limit = self.config["max_namespace_bytes"]
        advice = "delete some with `windlass images delete`, which frees a layer an hour after its last transfer"
        if size > limit:
            message = f"the namespace's images would exceed `max_namespace_bytes`, {limit}; {advice}"
            raise QuotaError(message, size - limit)
        if files > MAX_FILES:
            raise QuotaError(f"the namespace's images would have more than {MAX_FILES} blobs and uploads; {advice}")

    def check_reserve(self, added_bytes: int) -> None:
        """Raise NoSpaceError unless the disk's reserve stays free."""
        check_reserve(self.root, self.config["reserve_bytes"], added_bytes)

    def start_upload(self, *, is_replica: bool = False) -> Upload:
        """Open a new upload. A replica has passed the limits on another server, so only the reserve applies to it."""
        path = self.directory / f"{UPLOAD}{secrets.token_hex(16)}"
        with _locked(self.root):
            self.check_reserve(0)
            make_directories(self.directory)
            with self._counting(0, 1, is_limited=not is_replica):
                return Upload(self, path, path.open("x+b"), is_replica=is_replica)

    def resume_upload(self, identifier: str) -> Upload:
        """Open an earlier upload. Raises UnknownContentError and ConflictError."""
        path = self.directory / f"{UPLOAD}{identifier}"
        with _locked(self.root):
            try:
                os.utime(path)
            except FileNotFoundError:
                message = "the upload has expired, or another API server has started it; push again"
                raise UnknownContentError("BLOB_UPLOAD_UNKNOWN", message) from None
            return Upload(self, path, path.open("r+b"))

    def extend(self, upload: BufferedRandom, added_bytes: int, *, is_limited: bool) -> None:
        """Enlarge an upload, so that its next piece is counted but needs no lock. Raises TooLargeError."""
        with _locked(self.root), self._counting(added_bytes, 0, is_limited=is_limited):
            upload.truncate(upload.tell() + added_bytes)

    def discard(self, upload: Path) -> None:
        """Remove an upload, if it still exists."""
        with _locked(self.root), suppress(FileNotFoundError), self._counting(-upload.stat().st_size, -1):
            upload.unlink()

    def add(self, upload: Path, digest: str) -> None:
        """Turn a verified upload into a blob."""
        with _locked(self.root):
            os.utime(upload)
            # The upload is counted already. A blob that it replaces no longer counts.
            blob = self.path(digest)
            replaced_bytes = 0
            replaced_files = 0
            if blob.exists():
                replaced_bytes = blob.stat().st_size
                replaced_files = 1
            with self._counting(-replaced_bytes, -replaced_files):
                upload.replace(blob)
            sync_directory(self.directory)

    def is_receiving(self, since: float, until: float) -> bool:
        """Return whether an upload has started, grown or ended between two Unix times."""
        for path in (self.directory, *self.directory.glob(f"{UPLOAD}*")):
            with suppress(FileNotFoundError):
                if since <= path.stat().st_mtime <= until:
                    return True
        return False

    def sizes_before(self, cutoff: float) -> dict[str, int]:
        """Return the sizes of the blobs that are older than a Unix time, by digest."""
        return {
            path.name.replace("-", ":"): entry.st_size
            for path, entry in self._entries().items()
            if entry.st_mtime < cutoff and not path.name.startswith(UPLOAD)
        }

    def remove(self, digests: Iterable[str], cutoff: float) -> None:
        """Remove those of some unneeded blobs that are older than a Unix time."""
        for path in map(self.path, digests):
            with _locked(self.root), suppress(FileNotFoundError):
                entry = path.stat()
                if entry.st_mtime < cutoff:
                    with self._counting(-entry.st_size, -1):
                        path.unlink()

    def sweep(self, needed: Collection[str], cutoff: float) -> int:
        """Remove the uploads and the unneeded blobs that are older than a Unix time. Return their bytes."""
        kept = set(map(self.path, needed))
        freed = 0
        for path in self._entries().keys() - kept:
            with _locked(self.root), suppress(FileNotFoundError):
                entry = path.stat()
                if entry.st_mtime < cutoff:
                    path.unlink()
                    freed += entry.st_size
        with _locked(self.root), suppress(OSError):
            (self.root / f"{self.owner}{USAGE}").unlink(missing_ok=True)
            if self._entries():
                with self._counting(0, 0):  # count now, so that no upload has to
                    return freed
            self.directory.rmdir()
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

    def write(self, data: bytes) -> None:
        """Append a piece. Raises TooLargeError and NoSpaceError."""
        self._blobs.check_reserve(len(data))
        if not self._is_replica:
            limit = self._blobs.config["max_image_bytes"]
            if self.size + len(data) > limit:
                raise TooLargeError(f"a layer exceeds `max_image_bytes`, {limit}")
        self._blobs.extend(self._file, len(data), is_limited=not self._is_replica)
        self._file.write(data)
        self._file.flush()
        self.size += len(data)

    def complete(self, digest: str) -> None:
        """Verify the content, and return when the blob is on the disk. Raises InvalidContentError and TooLargeError."""
        self._file.seek(0)
        found = f"sha256:{hashlib.file_digest(self._file, 'sha256').hexdigest()}"
        if found != digest:
            raise InvalidContentError("DIGEST_INVALID", f"digest mismatch: blob {digest} has the digest {found}")
        os.fsync(self._file.fileno())
        self._blobs.add(self._path, digest)

    def close(self, *, discard: bool = False) -> None:
        """Release the upload, and with `discard` remove it."""
        with self._file:
            if discard:
                self._blobs.discard(self._path)
