"""Configures rclone for a share, and changes its files without a mount. Blocks, and raises ShareError or OSError.

The keys of the class's Secret are options of rclone's backend. They reach rclone only in files that root alone can
read.
"""

import re
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from urllib.parse import quote

from windlass.plugin.hostfs.files import write_atomically
from windlass_storage.remote.programs import require, run
from windlass_storage.remote.share import Address
from windlass_storage.remote.worker.layout import ShareError

FILE_OPTIONS = ("key_file", "known_hosts_file")
"""The Secret has the content of these files."""
OBSCURED_OPTIONS = ("pass", "key_file_pass")
SECRET_OPTIONS = (*OBSCURED_OPTIONS, "secret_access_key", "session_token", "bearer_token")
SAME_NAMES = "Slash,Del,Ctl,Dot"
"""rclone's internal encoding. With any other, a name that has a control character comes back changed."""
NOT_FOUND = (3, 4)
"""rclone's exit codes for a missing directory and a missing file."""
REQUEST_SECONDS = 60.0
UNLIMITED_BYTES = 1 << 50
"""What rclone's mounts report for a service without a quota."""
_REJECTED = re.compile(r"Unauthorized|Forbidden|unable to authenticate|InvalidAccessKeyId|SignatureDoesNotMatch")
_LOG_TIME = re.compile(r"^[\d/]+ [\d:]+ ")


def write_config(directory: Path, address: Address, secret: Mapping[str, str]) -> Path:
    """Write the configuration of the remote `share`, and return its path."""
    options = _backend(address)
    for key, value in secret.items():
        if key in FILE_OPTIONS:
            write_atomically(directory / key, value)
            options[key] = str(directory / key)
        elif not value.isprintable():
            raise ShareError(f"the key {key} of the class's Secret contains a line break or a control character")
        else:
            options[key] = _obscured(value) if key in OBSCURED_OPTIONS else value
    path = directory / "rclone.conf"
    write_atomically(path, "[share]\n" + "".join(f"{key} = {value}\n" for key, value in options.items()))
    return path


def _backend(address: Address) -> dict[str, str]:
    if address.scheme == "s3":
        # Never use the node's own cloud identity, and never create a bucket for a misspelled name.
        return {"type": "s3", "provider": "AWS", "env_auth": "false", "no_check_bucket": "true", "encoding": SAME_NAMES}
    if address.scheme == "sftp":
        server = {"host": address.host, "port": str(address.port or 22), "user": address.user}
        return {"type": "sftp", **server, "shell_type": "none", "disable_hashcheck": "true"}
    scheme = "https" if address.scheme == "webdavs" else "http"
    port = f":{address.port}" if address.port else ""
    return {"type": "webdav", "url": f"{scheme}://{address.host}{port}{quote(address.path)}", "user": address.user}


def remote_path(address: Address, path: str) -> str:
    """Return rclone's name for a path on a share. Pure."""
    root = {"s3": address.host + address.path, "sftp": address.path}.get(address.scheme)
    return f"share:{root.rstrip('/')}/{path}" if root else f"share:{path}"


@lru_cache(maxsize=32)
def _obscured(password: str) -> str:
    done = run(require("rclone"), "obscure", "--config=/dev/null", "-", given=password)
    if done.returncode:
        raise ShareError(f"`rclone obscure` exited with {done.returncode}", "Internal")
    return done.stdout.strip()


def explain(log: str, secret: Mapping[str, str]) -> str:
    """Return the last entry of rclone's log, without credentials. Pure."""
    entry: list[str] = []
    for line in log.splitlines():
        entry = [_LOG_TIME.sub("", line)] if _LOG_TIME.match(line) else [*entry, line.strip()]
    message = " ".join(entry)
    is_rejected = _REJECTED.search(message)
    for value in filter(None, map(secret.get, SECRET_OPTIONS)):
        message = message.replace(value, "***")
    if is_rejected:
        return f"the server rejects the credentials; set them with `windlass storage add` ({message[:300]})"
    return message[:400]


class RcloneFiles:
    """Implements `Files`. It writes its configuration into `directory`."""

    def __init__(self, directory: Path, address: Address, secret: Mapping[str, str]) -> None:
        self._address = address
        self._secret = secret
        self._config = write_config(directory, address, secret)

    def read(self, path: str) -> str:
        """Return a file's text, or ''."""
        return self._run("cat", path, may_be_missing=True)

    def write(self, path: str, text: str) -> None:
        """Upload a file."""
        self._run("rcat", path, given=text)

    def names(self, path: str) -> list[str]:
        """List a directory."""
        return [line.rstrip("/") for line in self._run("lsf", path, may_be_missing=True).splitlines()]

    def make_data(self, path: str) -> None:
        """Create a directory."""
        self._run("mkdir", path)

    def copy(self, source: str, target: str) -> None:
        """Copy a directory, within the service if that is able to."""
        self._run("copy --create-empty-src-dirs", source, target, timeout_seconds=None)

    def remove_file(self, path: str) -> None:
        """Remove a file."""
        self._run("deletefile", path)

    def remove_tree(self, path: str) -> None:
        """Remove a directory and its content."""
        try:
            self._run("purge", path, timeout_seconds=None)
        except ShareError:
            # Each backend has another error for a missing directory.
            parent, _, name = path.rpartition("/")
            if name in self.names(parent):
                raise

    def free_bytes(self) -> int:
        """Return a nominal value: most services report none."""
        return UNLIMITED_BYTES

    def _run(
        self,
        verb: str,
        *paths: str,
        given: str = "",
        may_be_missing: bool = False,
        timeout_seconds: float | None = REQUEST_SECONDS,
    ) -> str:
        flags = (f"--config={self._config}", "--retries=1", "--low-level-retries=2", "--contimeout=20s")
        remotes = (remote_path(self._address, path) for path in paths)
        done = run(require("rclone"), *verb.split(), *flags, *remotes, given=given, timeout_seconds=timeout_seconds)
        if may_be_missing and done.returncode in NOT_FOUND:
            return ""
        if done.returncode:
            message = explain(done.stderr, self._secret) or f"rclone exited with {done.returncode}"
            raise ShareError(message, "Unavailable")
        return done.stdout
