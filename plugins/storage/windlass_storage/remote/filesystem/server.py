"""The files of one volume on its server, by their paths in the volume. The methods block, and raise OSError."""

import errno
import os
import re
import tempfile
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from http.client import HTTPResponse
from typing import Any, NamedTuple

from windlass_storage.remote.filesystem.quoting import QUOTE, quoted, unquoted
from windlass_storage.remote.filesystem.remote_control import REMOTE, RemoteControl
from windlass_storage.remote.filesystem.webdav import Shortcuts, WebDav
from windlass_storage.remote.worker.layout import DATA

UPLOADS = "uploads"
"""The directory beside the volume's data that has each upload until it is complete."""
QUOTE_SAMPLE = "quoting"
"""The directory beside the data whose one file shows what the server makes of `QUOTE`. Only such a name creates it."""
DIRECTORY_MARKER = ".windlass-directory"
"""The empty object that keeps a directory on S3. rclone 1.60 can neither write nor move the usual key `DIRECTORY/`."""
UNLIMITED_BYTES = 1 << 50
S3_PAUSES_SECONDS = (1.0, 3.0)
"""S3 rejects requests for a moment when it throttles, and rclone's few retries of an upload follow at once."""
S3_FAILING_SECONDS = 60.0
REMEMBERED_DELETIONS = 256
"""A replicated server, such as Garage, lists a deleted file until its slowest copy has the deletion."""
_TIME = re.compile(r"(?P<seconds>[^.Z+]+:\d\d:\d\d)(?:\.(?P<fraction>\d+))?(?P<zone>.+)")
_REPLACES = '{"NoCheckDest": true}'
"""Otherwise rclone skips a file of the same size and time, and deletes the target of a move first."""
_IN_ONE_PIECE = '{"NoCheckDest": true, "MultiThreadStreams": 0}'
"""Otherwise rclone downloads a large file in ranges, and does not check that the server has sent those."""


class Version(NamedTuple):
    """What distinguishes two contents of a file. Plain WebDAV has times in whole seconds."""

    size: int
    mtime_ns: int


class Entry(NamedTuple):
    """A name in a listing. `mtime_ns` is None on S3, where it would cost a request."""

    is_directory: bool
    size: int
    mtime_ns: int | None


class Server:
    """`owner` is unique for the mount, and names its directory in `UPLOADS`."""

    def __init__(self, control: RemoteControl, owner: str) -> None:
        self._control = control
        self._shortcuts = Shortcuts(control.directory)
        self._uploads = f"{UPLOADS}/{owner}"
        self._failed_at = -S3_FAILING_SECONDS
        self._quoting: dict[str, bool] = {}
        """By the revision of the settings, whether the server doubles `QUOTE`."""
        self._deleted: deque[str] = deque(maxlen=REMEMBERED_DELETIONS)

    @property
    def is_bucket(self) -> bool:
        """Whether it is S3, where an upload is atomic, and a directory exists only while it has objects."""
        return self._control.settings.scheme == "s3"

    def capacity(self) -> tuple[int, int]:
        """Return the total and the free bytes, which are nominal if the service reports none."""
        try:
            reported = self._call("operations/about")
        except OSError:
            reported = {}
        used = reported.get("used", 0)
        total = reported.get("total", reported.get("free", UNLIMITED_BYTES) + used)
        return total, reported.get("free", max(total - used, 0))

    def list(self, path: str) -> dict[str, Entry]:
        """List a directory. Raises FileNotFoundError if the server lacks it, except on S3, which lists its marker."""
        is_bucket = self.is_bucket
        options = f'{{"noMimeType": true, "noModTime": {"true" if is_bucket else "false"}}}'
        items = self._call("operations/list", remote=self._remote(path), opt=options)["list"]
        entries = {
            item["Name"]: Entry(item["IsDir"], item["Size"], None if is_bucket else _nanoseconds(item["ModTime"]))
            for item in items
        }
        if any("\ufffd" in name for name in entries):
            entries = self._with_exact_names(path, entries)
        with suppress(OSError):  # a full server takes no sample, and its other files must stay readable
            if any(2 * QUOTE in name for name in entries) and self._is_quoting():
                entries = {unquoted(name): entry for name, entry in entries.items()}
        if is_bucket:
            self._drop_deleted(path, entries)
        return entries

    def _drop_deleted(self, path: str, entries: dict[str, Entry]) -> None:
        """Remove the files that this mount has deleted from a listing, unless they exist again."""
        for deleted in self._deleted.copy():
            directory, name = os.path.split(deleted)
            if directory != path or name not in entries or entries[name].is_directory:
                continue
            if self.version(deleted) is None:
                del entries[name]
            else:
                with suppress(ValueError):  # another thread was first
                    self._deleted.remove(deleted)

    def _with_exact_names(self, path: str, entries: dict[str, Entry]) -> dict[str, Entry]:
        """Restore the bytes that are not UTF-8, which JSON has replaced."""
        exact = {name: entry for name, entry in entries.items() if "\ufffd" not in name}
        listing = self._control.command("lsf", "--format=pi", "--separator=//", REMOTE + self._remote(path))
        for line in os.fsdecode(listing).split("//\n")[:-1]:
            name = line.removesuffix("/")
            exact.setdefault(name, Entry(line.endswith("/"), 0, None))
        return exact

    def has_files(self, path: str) -> bool:
        """Return whether there is a file or a marker below a directory."""
        options = '{"noMimeType": true, "noModTime": true, "filesOnly": true, "recurse": true}'
        try:
            items = self._call("operations/list", remote=self._remote(path), opt=options)["list"]
        except FileNotFoundError:
            return False
        # A listed file may be deleted. One whose name JSON has changed cannot be looked up.
        return any("\ufffd" in item["Path"] or self._stat(item["Path"]) for item in items)

    def version(self, path: str) -> Version | None:
        """Return a file's version, or None if there is no such file."""
        item = self._stat(self._remote(path))
        return None if item is None else Version(item["Size"], _nanoseconds(item["ModTime"]))

    def _stat(self, remote: str) -> Any:
        return self._call("operations/stat", remote=remote, opt='{"noMimeType": true, "filesOnly": true}')["item"]

    def stream(self, path: str, offset: int) -> HTTPResponse:
        """Start to read a file whose path has no line break. A server may ignore the offset, which rclone hides."""
        return self._control.download(self._remote(path), offset)

    def read_if_small(self, path: str, version: Version) -> bytes | None:
        """Return a file's content if one request gets it, and shows that the server has this version. Or else None."""
        webdav = self._shortcuts.of(self._control.settings.revision)
        if webdav is None or not webdav.can_read(path, version.size):
            return None
        return webdav.read(self._remote(path), *version)

    def download(self, path: str, local: str) -> None:
        """Copy a file to the node."""
        directory, name = os.path.split(local)
        self._transfer("copyfile", REMOTE, self._remote(path), directory, name, _IN_ONE_PIECE)

    def upload(self, local: str, path: str, *, is_new: bool, on_deleted: Callable[[], None]) -> None:
        """Upload a file as a whole or not at all. `on_deleted` is called if its former version had to be deleted."""
        if self.is_bucket:
            self._put_in_bucket(local, self._remote(path))
            return
        webdav = self._shortcuts.of(self._control.settings.revision)
        if is_new and webdav is not None and webdav.can_create(path, os.path.getsize(local)):
            if self._create(webdav, local, path):
                return
            is_new = self.version(path) is None
        # rclone would write in place, and delete the file if that failed.
        temporary = f"{self._uploads}/{os.path.basename(local)}"
        try:
            self._put(local, temporary)
        except OSError:
            if self._is_sftp:  # rclone leaves the partial file open, so it takes space until the connection ends
                self._control.call("fscache/clear")
            raise
        if is_new and self._is_webdav:
            self._require_no_directory(path)
        self._move(temporary, path, on_deleted)

    def _create(self, webdav: WebDav, local: str, path: str) -> bool:
        """Return whether the server has confirmed a new file. If not, it may have the file all the same."""
        remote = self._remote(path)
        temporary = f"{self._uploads}/{os.urandom(12).hex()}"  # a late request must not reach another attempt's
        with open(local, "rb") as file:
            content = file.read()
        try:
            webdav.create(remote, content, temporary)
        except OSError:
            with suppress(FileNotFoundError):  # this also keeps a late move from bringing the file back
                self._call("operations/deletefile", remote=temporary)
            return False
        return True

    def remove_leftovers(self) -> None:
        """Delete what an earlier process of this mount has uploaded in part."""
        if not self.is_bucket:
            with suppress(FileNotFoundError):
                self._call("operations/delete", fs=self._control.settings.directory(self._uploads))

    def move_file(self, path: str, new_path: str) -> None:
        """Rename a file, and replace any file at the new path."""
        if self._is_webdav and self.version(new_path) is None:
            self._require_no_directory(new_path)
        self._move(self._remote(path), new_path, lambda: None)
        self._deleted.append(path)

    def move_directory(self, path: str, new_path: str) -> None:
        """Rename a directory to a path that does not exist. S3 moves its files one by one."""
        settings = self._control.settings
        source, target = settings.directory(self._remote(path)), settings.directory(self._remote(new_path))
        # In a group of its own, because rclone keeps the source directories if its group ever had an error.
        options = {"createEmptySrcDirs": "true", "deleteEmptySrcDirs": "true", "_config": '{"IgnoreTimes": true}'}
        self._control.call("sync/move", srcFs=source, dstFs=target, **options)

    def remove_file(self, path: str) -> None:
        """Delete a file, if it exists."""
        with suppress(FileNotFoundError):
            self._call("operations/deletefile", remote=self._remote(path))
        self._deleted.append(path)

    def make_directory(self, path: str) -> None:
        """Create a directory."""
        if not self.is_bucket:
            self._call("operations/mkdir", remote=self._remote(path))
            return
        with tempfile.NamedTemporaryFile(dir=self._control.directory) as empty:
            self._put_in_bucket(empty.name, f"{self._remote(path)}/{DIRECTORY_MARKER}")

    def remove_directory(self, path: str) -> None:
        """Delete an empty directory."""
        if self.is_bucket:
            self.remove_file(f"{path}/{DIRECTORY_MARKER}")
            return
        with suppress(FileNotFoundError):
            self._call("operations/rmdir", remote=self._remote(path))

    def set_mtime(self, path: str, mtime_ns: int) -> None:
        """Change a file's time, unless the service is WebDAV, which accepts one only with an upload."""
        if self._is_webdav:
            return
        seconds, nanoseconds = divmod(mtime_ns, 10**9)
        timestamp = f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%dT%H:%M:%S}.{nanoseconds:09}"
        self._control.command("touch", "--no-create", f"--timestamp={timestamp}", REMOTE + self._remote(path))

    @property
    def _is_webdav(self) -> bool:
        return self._control.settings.scheme.startswith("webdav")

    @property
    def _is_sftp(self) -> bool:
        return self._control.settings.scheme == "sftp"

    def _remote(self, path: str) -> str:
        if QUOTE in path and self._is_quoting():
            path = quoted(path)
        return f"{DATA}/{path}" if path else DATA

    def _is_quoting(self) -> bool:
        revision = self._control.settings.revision
        if revision not in self._quoting:
            if not self._quote_samples():
                # An rclone that serves the file cannot find it afterwards, so the upload may report a failure.
                with suppress(OSError), tempfile.NamedTemporaryFile(dir=self._control.directory) as empty:
                    self._put(empty.name, f"{QUOTE_SAMPLE}/{QUOTE}")
            samples = self._quote_samples()
            if not samples:
                raise OSError(errno.EIO, f"the server takes no name with {QUOTE}")
            self._quoting[revision] = 2 * QUOTE in samples
        return self._quoting[revision]

    def _quote_samples(self) -> set[str]:
        try:
            return {item["Name"] for item in self._call("operations/list", remote=QUOTE_SAMPLE)["list"]}
        except FileNotFoundError:
            return set()

    def _require_no_directory(self, path: str) -> None:
        """Another node may have created one. WebDAV would replace it, with all its files."""
        with suppress(FileNotFoundError):
            self.list(path)
            raise IsADirectoryError(errno.EISDIR, "the server has a directory of that name")

    def _put(self, local: str, remote: str) -> None:
        directory, name = os.path.split(local)
        self._transfer("copyfile", directory, name, REMOTE, remote)

    def _put_in_bucket(self, local: str, remote: str) -> None:
        # Each failure makes rclone slow down all requests, so a bucket that keeps failing gets one attempt.
        pauses = list(S3_PAUSES_SECONDS) if time.monotonic() > self._failed_at + S3_FAILING_SECONDS else []
        while True:
            try:
                self._put(local, remote)
            except OSError as error:
                self._failed_at = time.monotonic()
                if error.errno != errno.EIO or not pauses:
                    raise
                time.sleep(pauses.pop(0))
            else:
                return

    def _move(self, remote: str, path: str, on_deleted: Callable[[], None]) -> None:
        try:
            self._transfer("movefile", REMOTE, remote, REMOTE, self._remote(path))
        except OSError as error:
            if not self._is_sftp or "SSH_FX_FAILURE" not in str(error):
                raise
            if self.version(path) is None:
                self._require_no_directory(path)
                raise
            # rclone 1.60 uses SFTP's own rename, which replaces no file.
            self.remove_file(path)
            on_deleted()
            self._transfer("movefile", REMOTE, remote, REMOTE, self._remote(path))

    def _transfer(
        self, method: str, source: str, name: str, target: str, new_name: str, config: str = _REPLACES
    ) -> None:
        names = {"srcFs": source, "srcRemote": name, "dstFs": target, "dstRemote": new_name}
        self._control.call(f"operations/{method}", **names, _config=config, _group="files")

    def _call(self, method: str, fs: str = REMOTE, **parameters: str) -> Any:
        return self._control.call(method, fs=fs, _group="files", **parameters)


def _nanoseconds(timestamp: str) -> int:
    """Parse rclone's RFC 3339 time, which `datetime` would round to microseconds."""
    parts = _TIME.fullmatch(timestamp)
    if parts is None:  # the server reports none
        return 0
    seconds = int(datetime.fromisoformat(parts["seconds"] + parts["zone"]).timestamp())
    return seconds * 10**9 + int((parts["fraction"] or "").ljust(9, "0"))
