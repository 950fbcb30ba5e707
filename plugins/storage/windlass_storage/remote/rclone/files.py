"""Configures rclone for a share, and changes its files without a mount. Blocks, and raises ShareError or OSError.

The keys of the class's Secret are options of rclone's backend. They reach rclone in its environment, which only root
can read. Its configuration file would not do, whose parser interprets backticks, quotes, spaces and `%(name)s`.
"""

import json
import os
import re
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from urllib.parse import quote

from windlass.plugin.hostfs.files import write_atomically
from windlass_storage.remote.programs import run
from windlass_storage.remote.rclone import host_keys
from windlass_storage.remote.rclone.version import find_rclone
from windlass_storage.remote.share import LOCATION, Address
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
IGNORES_VERSION_IDS = (1, 61)
"""An earlier rclone requests an upload's version ID afterwards. Cloudflare R2 returns one, but does not serve it."""
SELECTS_HOST_KEYS = (1, 63)
"""The first rclone with the option `host_key_algorithms`."""
_REJECTED = re.compile(
    r"Unauthorized|Forbidden|unable to authenticate|InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken"
    r"|unexpected message type 51"  # SSH's response to a wrong password
)
_WRONG_REGION = re.compile(r"AuthorizationHeaderMalformed|BucketRegionError|PermanentRedirect")
_UNUSABLE = re.compile(r"[\0\r\n\ud800-\udfff]")
_LOG_TIME = re.compile(r"^[\d/]+ [\d:]+ ")


def require_rclone() -> str:
    """Return the path of an rclone that is recent enough."""
    return find_rclone().path


def remote_environment(directory: Path, address: Address, secret: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that define rclone's remote `share`. The files that they name are written to `directory`."""
    options = _options(directory, address, secret)
    variables = {f"RCLONE_CONFIG_SHARE_{key.upper()}": value for key, value in options.items()}
    if "timeout" in options:  # it is no option of a backend
        variables["RCLONE_TIMEOUT"] = variables["RCLONE_CONTIMEOUT"] = options["timeout"]
    return {"RCLONE_CONFIG": os.devnull, **variables}


def _options(directory: Path, address: Address, secret: Mapping[str, str]) -> dict[str, str]:
    given = {key: value for key, value in secret.items() if key != LOCATION}
    _require_server(address, given)
    for key, value in given.items():
        if key not in FILE_OPTIONS and _UNUSABLE.search(value):
            raise ShareError(f"the key {key} of the class's Secret contains a line break, or is not text")
    version = find_rclone().version
    options = _backend(address)
    if address.scheme == "s3" and version < IGNORES_VERSION_IDS:
        options["no_head"] = "true"  # the server still verifies each request's Content-MD5
    if address.scheme == "sftp":
        if version < SELECTS_HOST_KEYS:
            given["known_hosts_file"] = host_keys.with_other_keys(directory, address, given)
        elif algorithms := host_keys.algorithms(address, given["known_hosts_file"]):
            options["host_key_algorithms"] = algorithms
    for key, value in given.items():
        if key in FILE_OPTIONS:
            write_atomically(directory / key, value)
            options[key] = str(directory / key)
        else:
            options[key] = _obscured(value) if key in OBSCURED_OPTIONS else value
    return options


def _require_server(address: Address, secret: Mapping[str, str]) -> None:
    """Reject a Secret with which rclone could reach another server than the class's."""
    is_anonymous = address.scheme in ("webdav", "webdavs") and not address.user
    if not secret and not is_anonymous:
        raise ShareError(
            "the node has not read the class's Secret yet, or that is empty, so the server was not contacted",
            "Unavailable",
        )
    if address.scheme == "sftp" and not secret.get("known_hosts_file"):  # rclone would trust any server
        raise ShareError("the class's Secret lacks the server's keys; run `windlass storage add` with --known-hosts")
    if address.scheme != "s3" or "endpoint" in secret:  # an empty endpoint declares Amazon's
        return
    if address.needs_endpoint or secret.get("provider", "AWS") != "AWS" or not secret.get("access_key_id"):
        raise ShareError(
            "the class's Secret lacks the server's endpoint; run `windlass storage add` with --endpoint URL, "
            "or with `-o endpoint=` if the bucket is at Amazon"
        )


def _backend(address: Address) -> dict[str, str]:
    if address.scheme == "s3":
        # Never use the node's own cloud identity, and never create a bucket for a misspelled name.
        return {"type": "s3", "provider": "AWS", "env_auth": "false", "no_check_bucket": "true", "encoding": SAME_NAMES}
    if address.scheme == "sftp":
        server = {"host": address.host, "port": str(address.port or 22), "user": address.user}
        return {"type": "sftp", **server, "shell_type": "none", "disable_hashcheck": "true"}
    return {"type": "webdav", "url": webdav_url(address), "user": address.user}


def webdav_url(address: Address) -> str:
    """Return the HTTP address of a WebDAV share. Pure."""
    scheme = "https" if address.scheme == "webdavs" else "http"
    port = f":{address.port}" if address.port else ""
    return f"{scheme}://{address.host}{port}{quote(address.path)}"


def remote_path(address: Address, path: str) -> str:
    """Return rclone's name for a path on a share. Pure."""
    root = {"s3": address.host + address.path, "sftp": address.path}.get(address.scheme)
    return f"share:{root.rstrip('/')}/{path}" if root else f"share:{path}"


@lru_cache(maxsize=32)
def _obscured(password: str) -> str:
    done = run(require_rclone(), "obscure", "--config=/dev/null", "-", given=password)
    if done.returncode:
        raise ShareError(f"`rclone obscure` exited with {done.returncode}", "Internal")
    return done.stdout.strip()


def explain(log: str, secret: Mapping[str, str], *, names_credentials: bool = True) -> str:
    """Return the last entry of rclone's log, without credentials. It `names_credentials` as a denial's cause. Pure."""
    entry: list[str] = []
    for line in log.splitlines():
        entry = [_LOG_TIME.sub("", line)] if _LOG_TIME.match(line) else [*entry, line.strip()]
    message = " ".join(entry)
    is_rejected = _REJECTED.search(message)
    for value in filter(None, map(secret.get, SECRET_OPTIONS)):
        message = message.replace(value, "***")
    if _WRONG_REGION.search(message):
        return f"the server has another region; set it with `windlass storage add -o region=NAME` ({message[:300]})"
    if is_rejected and names_credentials:
        rule = ", unless it has a rule against this name" if is_rejected[0] == "Forbidden" else ""
        return f"the server rejects the credentials{rule}; set them with `windlass storage add` ({message[:300]})"
    return message[:400]


class RcloneFiles:
    """Implements `Files`. It writes the Secret's files into `directory`."""

    def __init__(self, directory: Path, address: Address, secret: Mapping[str, str]) -> None:
        self._address = address
        self._secret = secret
        self._variables = remote_environment(directory, address, secret)

    def read(self, path: str) -> str:
        """Return a file's text, or ''."""
        return self._run("cat", path, may_be_missing=True)

    def write(self, path: str, text: str) -> None:
        """Upload a file."""
        self._run("rcat", path, given=text)

    def names(self, path: str) -> list[str]:
        """List a directory."""
        if self._address.scheme != "s3":
            return [line.rstrip("/") for line in self._run("lsf", path, may_be_missing=True).splitlines()]
        # Some services still list a directory whose files were all deleted.
        files = self._run("lsf --recursive --files-only", self._directory(path), may_be_missing=True)
        return sorted({line.partition("/")[0] for line in files.splitlines()})

    def make_data(self, path: str) -> None:
        """Create a directory."""
        self._run("mkdir", self._directory(path))

    def copy(self, source: str, target: str) -> None:
        """Copy a directory, within the service if that is able to."""
        self._run(
            "copy --create-empty-src-dirs", self._directory(source), self._directory(target), timeout_seconds=None
        )

    def remove_file(self, path: str) -> None:
        """Remove a file."""
        self._run("deletefile", path)

    def remove_tree(self, path: str) -> None:
        """Remove a directory and its content. A versioned bucket keeps the versions."""
        if self._address.scheme == "s3":
            # S3's own purge deletes every version. Without it, rclone deletes each file as a pod would.
            self._run("purge --disable=Purge", self._directory(path), may_be_missing=True, timeout_seconds=None)
            return
        try:
            self._run("purge", path, timeout_seconds=None)
        except ShareError:
            # Each backend has another error for a missing directory.
            parent, _, name = path.rpartition("/")
            if name in self.names(parent):
                raise

    def measure(self, path: str) -> tuple[int, int]:
        """Return the size and the number of the files below a directory. S3 lists a thousand in one request."""
        found = json.loads(self._run("size --json", self._directory(path), timeout_seconds=None))
        return found["bytes"], found["count"]

    def free_bytes(self) -> int:
        """Return a nominal value: most services report none."""
        return UNLIMITED_BYTES

    def _directory(self, path: str) -> str:
        """Keep rclone from asking S3 whether a path is a file: SeaweedFS says so of a versioned bucket's directory."""
        return f"{path}/" if path and self._address.scheme == "s3" else path

    def _run(
        self,
        verb: str,
        *paths: str,
        given: str = "",
        may_be_missing: bool = False,
        timeout_seconds: float | None = REQUEST_SECONDS,
    ) -> str:
        flags = ("--retries=1", "--low-level-retries=2", "--contimeout=20s")
        remotes = (remote_path(self._address, path) for path in paths)
        command = (require_rclone(), *verb.split(), *flags, *remotes)
        done = run(*command, given=given, variables=self._variables, timeout_seconds=timeout_seconds)
        if may_be_missing and done.returncode in NOT_FOUND:
            return ""
        if done.returncode:
            message = explain(done.stderr, self._secret) or f"rclone exited with {done.returncode}"
            raise ShareError(message + self._host_key_advice(done.stderr), "Unavailable")
        return done.stdout

    def _host_key_advice(self, log: str) -> str:
        if "knownhosts: key" not in log:
            return ""
        command = host_keys.keyscan_command(self._address)
        advice = f"; verify the keys that `{command}` prints, and pass all to `windlass storage add --known-hosts`"
        if "key mismatch" in log and find_rclone().version < SELECTS_HOST_KEYS:
            advice += (
                ". If the file has only some of them, the node's ssh could not log in to learn the others: "
                "check the credentials, and that ssh is installed"
            )
        return advice
