"""Tries a server before it gets a volume, in a directory that is removed afterwards. Blocks, and raises ShareError."""

import json
import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from windlass_storage.remote.filesystem.trial import ALLOW, Failure
from windlass_storage.remote.programs import python_command, run
from windlass_storage.remote.rclone.daemon import Daemon
from windlass_storage.remote.rclone.files import RcloneFiles, explain
from windlass_storage.remote.share import Address
from windlass_storage.remote.worker.layout import DATA, RECORD, TRIAL_PREFIX, ShareError

TRIAL = python_command("windlass_storage.remote.filesystem.trial")
TRIAL_SECONDS = 600.0
MAX_CHARACTERS = 800
"""An Event carries the message, with the address and the agent's own words."""
MAX_ERROR_CHARACTERS = 80
NO_LISTINGS = (
    "the server rejects PROPFIND, so it cannot list files. Turn on WebDAV for this path (Apache: `Dav On`). "
    "nginx cannot be used: it needs the dav-ext module for PROPFIND, and that hides dot files"
)
_STATUS = re.compile(r"\b[45]\d\d(?: [A-Z][a-z]+)+")
_NOT_ALLOWED = re.compile(r"\b(405 (Method )?Not Allowed|501 Not Implemented)")


def try_server(directory: Path, address: Address, secret: Mapping[str, str]) -> None:
    """Raise ShareError with each operation that fails, and its fix. `directory` is an empty one on the node."""
    files = RcloneFiles(directory, address, secret)
    allow = ALLOW[address.scheme.replace("webdavs", "webdav")]
    path = TRIAL_PREFIX + os.urandom(8).hex()
    _require_listings(files, path, address)  # first, because nothing could be removed without them
    try:
        files.write(f"{path}/{RECORD}", "{}")
    except ShareError as error:
        with suppress(ShareError):
            files.remove_tree(path)
        raise ShareError(f"{error}; {allow}" if _NOT_ALLOWED.search(str(error)) else str(error), error.reason) from None
    failures = []
    try:
        failures += _try_mount_operations(directory, address, secret, path)
        if not failures:
            _clone(files, path)
    except ShareError as error:
        failures.append(Failure("it does not serve a volume", str(error), allow))
    finally:
        try:
            files.remove_tree(path)
        except ShareError as error:
            failures.append(Failure(f"it does not delete the directory {path}", str(error), allow))
    if failures:
        raise ShareError(_report(failures, secret))


def _require_listings(files: RcloneFiles, path: str, address: Address) -> None:
    try:
        files.names(path)
    except ShareError as error:
        if address.scheme.startswith("webdav") and _NOT_ALLOWED.search(str(error)):
            raise ShareError(NO_LISTINGS) from None
        raise


def _try_mount_operations(directory: Path, address: Address, secret: Mapping[str, str], path: str) -> list[Failure]:
    daemon = Daemon(directory)
    daemon.configure(address, secret, path)
    done = run(*TRIAL, given=str(daemon.settings), timeout_seconds=TRIAL_SECONDS)
    if done.returncode:
        raise ShareError(f"the trial exited with {done.returncode}: {done.stderr.strip()[-60:]}", "Internal")
    return [Failure(*fields) for fields in json.loads(done.stdout)]


def _clone(files: RcloneFiles, path: str) -> None:
    original = f"{path}/{DATA}/store"
    files.copy(original, f"{path}/clone")
    if files.measure(f"{path}/clone") != files.measure(original):
        raise ShareError("a clone differs from its source")


def _report(failures: Sequence[Failure], secret: Mapping[str, str]) -> str:
    message = "the server cannot keep volumes."
    for index, failure in enumerate(failures):
        line = f"\n    {_describe(failure, secret)}"
        if len(message + line) > MAX_CHARACTERS:
            return f"{message}\n    The next run shows {len(failures) - index} more."
        message += line
    return message


def _describe(failure: Failure, secret: Mapping[str, str]) -> str:
    statuses = _STATUS.findall(failure.error)  # rclone puts the status after the server's error page
    error = statuses[-1] if statuses else explain(failure.error, secret, names_credentials=False)[:MAX_ERROR_CHARACTERS]
    return f"{failure.problem[0].upper()}{failure.problem[1:]} ({error}); {failure.fix}."
