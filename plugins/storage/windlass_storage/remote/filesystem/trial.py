"""Performs each operation that a mount relies on, for `windlass storage add`. The functions block.

The process reads the path of its settings from standard input, and prints the failures as JSON. The settings name a
new directory on the share, which the caller removes.
"""

import gzip
import json
import os
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import NamedTuple

from windlass_storage.remote.filesystem.remote_control import RemoteControl, read
from windlass_storage.remote.filesystem.server import Server
from windlass_storage.remote.worker import kernel

LARGE_BYTES = 2 << 20
"""Above nginx's default limit for a request."""
PART_BYTES = 4096
TEXT = b"Windlass tries this server.\n"
PAGE = b'<?php ?><!--#echo var="DATE_GMT" -->\n'
"""A server that runs it returns something else."""

ALLOW = {
    "webdav": "allow PROPFIND, GET, PUT, DELETE, MKCOL, COPY and MOVE (nginx: `dav_methods`)",
    "s3": "allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject",
    "sftp": "let the user create, rename and delete files and directories",
}
"""By protocol, the fix for an operation that has no setting of its own."""
NO_CACHE = "turn off the cache of the server or its proxy (nginx: `proxy_cache off`; Apache: `CacheDisable`)"


class Failure(NamedTuple):
    """What the server cannot do, the error that showed it, and the fix."""

    problem: str
    error: str
    fix: str


class _FailedError(Exception):
    def __init__(self, failure: Failure) -> None:
        self.failure = failure


class Trial:
    """Each check has a directory of its own, so that one failure causes no other. `scratch` is a local directory."""

    def __init__(self, server: Server, scheme: str, scratch: str) -> None:
        self._server = server
        self._protocol = "webdav" if scheme == "webdavs" else scheme
        self._local = os.path.join(scratch, "file")

    def run(self) -> list[Failure]:
        """Return what the server cannot do."""
        failures = _failures_of(self._store)
        if failures:  # all others would fail too
            return failures
        return _failures_of(
            self._seek,
            self._replace,
            self._directories,
            self._dot_files,
            self._backup_files,
            self._index_files,
            self._pages,
            self._names,
        )

    # -- checks

    def _store(self) -> None:
        with self._trying("it does not store a file"):
            self._server.make_directory("")
            self._write("store/file", TEXT)
            self._expect_files("store", {"file": TEXT})

    def _seek(self) -> None:
        content = os.urandom(LARGE_BYTES)
        limits = "free some space, or remove its limit (nginx: `client_max_body_size 0`; Apache: `LimitRequestBody 0`)"
        with self._trying("it does not take a file of 2 MiB", limits):
            self._write("seek/large", content)
        ranges = "let it and its proxy pass the header Range (nginx: no `max_ranges 0`; Apache: `MaxRanges default`)"
        with self._trying("it ignores Range, so a seek would download the whole file", ranges):
            for offset in (LARGE_BYTES // 3, LARGE_BYTES - PART_BYTES):
                with self._server.stream("seek/large", offset) as download:
                    _expect(read(download, PART_BYTES) == content[offset : offset + PART_BYTES], "other bytes arrived")

    def _replace(self) -> None:
        with self._trying("it does not replace a file"):
            self._write("replace/file", TEXT)
            self._expect_files("replace", {"file": TEXT})
            self._write("replace/file", TEXT.upper())
        with self._trying("it serves the former version of a file", NO_CACHE):
            self._expect_files("replace", {"file": TEXT.upper()})
        with self._trying("it does not rename a file over another"):
            self._write("replace/empty", b"")
            self._server.move_file("replace/empty", "replace/file")
            self._expect_files("replace", {"file": b""})
        with self._trying("it does not set a file's time", sftp="allow `setstat`, or pass `-o set_modtime=false`"):
            self._server.set_mtime("replace/file", 10**18)
        with self._trying("it does not delete a file"):
            self._server.remove_file("replace/file")
            _expect(self._server.version("replace/file") is None, "it is still there")

    def _directories(self) -> None:
        with self._trying("it does not keep an empty directory"):
            self._server.make_directory("directories/old/empty")
            _expect("empty" in self._server.list("directories/old"), "it is not listed")
        with self._trying("it does not rename a directory"):
            self._write("directories/old/file", TEXT)
            self._server.move_directory("directories/old", "directories/new")
            _expect(self._server.list("directories/new").keys() == {"empty", "file"}, "its content is not listed")
            _expect(self._server.version("directories/old/file") is None, "its file is still there")
        with self._trying("it does not delete a directory"):
            self._server.remove_directory("directories/new/empty")

    def _dot_files(self) -> None:
        shown = "remove any rule against them. nginx's dav-ext module always hides them, so it needs to be replaced"
        with self._trying("it hides or rejects dot files", shown):
            self._round_trip("dot", {".hidden": TEXT})
        plain = 'Apache: `AllowOverride None`, and `Require` as for other files in `<FilesMatch "^\\.ht">`'
        with self._trying("it obeys or rejects a file .htaccess", plain):
            self._round_trip("access", {".htaccess": TEXT})

    def _backup_files(self) -> None:
        denied = "remove any rule against them (lighttpd: `url.access-deny`)"
        with self._trying("it rejects names that end in `~` or `.inc`", denied):
            self._round_trip("backup", dict.fromkeys(("file~", "file.inc"), TEXT))

    def _index_files(self) -> None:
        with self._trying("a file index.html makes its directory unusable", "Apache: `DirectoryIndex disabled`"):
            self._round_trip("index", {"index.html": TEXT})
        with self._trying("it takes the name `page` for page.txt", "Apache: `Options -MultiViews`"):
            self._write("views/page.txt", TEXT)
            _expect(self._server.version("views/page") is None, "a missing file was found")

    def _pages(self) -> None:
        handlers = (
            "serve all files as they are (Apache: `SetHandler None`, `RemoveHandler var`, `Options -Includes`; "
            "lighttpd: no `static-file.exclude-extensions`)"
        )
        for extension in ("php", "shtml", "var"):
            with self._trying(f"it runs, changes or withholds a .{extension} file", handlers):
                self._round_trip(extension, {f"page.{extension}": PAGE})
        with self._trying("it unpacks compressed files", "send no Content-Encoding (Apache: `RemoveEncoding .gz`)"):
            self._round_trip("packed", {"file.gz": gzip.compress(TEXT)})

    def _names(self) -> None:
        unchanged = "let its proxy pass paths unchanged (nginx: `proxy_pass` without a path)"
        with self._trying("it changes or rejects names with spaces, signs or accents", unchanged):
            self._round_trip("names", {"a b+c%20#&\N{LATIN SMALL LETTER E WITH ACUTE}": TEXT})

    # -- steps

    @contextmanager
    def _trying(self, problem: str, http: str = "", *, sftp: str = "") -> Iterator[None]:
        """End the check if the block fails. `http` and `sftp` are the fixes for those servers."""
        try:
            yield
        except OSError as error:
            fix = (sftp if self._protocol == "sftp" else http) or ALLOW[self._protocol]
            raise _FailedError(Failure(problem, error.strerror or str(error), fix)) from error

    def _write(self, path: str, content: bytes) -> None:
        with open(self._local, "wb") as file:
            file.write(content)
        self._server.upload(self._local, path, is_new=False, on_deleted=lambda: None)

    def _round_trip(self, directory: str, files: Mapping[str, bytes]) -> None:
        for name, content in files.items():
            self._write(f"{directory}/{name}", content)
        self._expect_files(directory, files)

    def _expect_files(self, directory: str, files: Mapping[str, bytes]) -> None:
        listed = sorted(self._server.list(directory))
        _expect(listed == sorted(files), f"it lists {listed} instead of {sorted(files)}")
        for name, content in files.items():
            version = self._server.version(f"{directory}/{name}")
            _expect(version is not None and version.size == len(content), f"{name} has another size")
            with self._server.stream(f"{directory}/{name}", 0) as download:
                _expect(read(download) == content, f"{name} has another content")


def _expect(is_met: bool, otherwise: str) -> None:  # noqa: FBT001
    if not is_met:
        raise OSError(otherwise)


def _failures_of(*checks: Callable[[], None]) -> list[Failure]:
    failures = []
    for check in checks:
        try:
            check()
        except _FailedError as error:
            failures.append(error.failure)
    return failures


def main() -> None:
    """Run the trial."""
    kernel.die_with_parent()
    control = RemoteControl(sys.stdin.read())
    with tempfile.TemporaryDirectory(dir=control.directory) as scratch:
        failures = Trial(Server(control, "trial"), control.settings.scheme, scratch).run()
    json.dump(failures, sys.stdout)
