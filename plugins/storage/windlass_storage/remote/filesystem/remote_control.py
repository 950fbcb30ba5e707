"""Runs `rclone rcd`, and calls its HTTP API. The methods block, and raise OSError.

rclone 1.60 cannot listen on a Unix socket, so the API is on the loopback interface, behind a random password.
"""

import base64
import errno
import json
import os
import re
import subprocess
import threading
from collections import deque
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import IO, Any, NamedTuple
from urllib.parse import quote, urlencode

from windlass_storage.remote.worker import kernel

REMOTE = "volume:"
"""rclone's name for the volume's directory."""
FLAGS = (
    "--rc-addr=127.0.0.1:0",
    "--rc-serve",
    "--rc-user=windlass",
    "--rc-server-read-timeout=1000h",  # the default ends a transfer after an hour
    "--rc-server-write-timeout=1000h",
    "--rc-job-expire-duration=1s",  # a job keeps its result in memory, such as a listing
    "--max-stats-groups=16",
)
_OVERWRITE = ("--header=Overwrite: T",)
"""rclone 1.60 asks a WebDAV server not to replace a file in a move, and later versions ask it to."""
FLAGS_OF_SCHEMES = {
    "webdav": _OVERWRITE,
    "webdavs": _OVERWRITE,
    "s3": ("--low-level-retries=2",),  # they multiply with the SDK's, so the default takes many minutes to fail
}
COMMAND_SECONDS = 3600
_PORT = re.compile(rb"Serving remote control on \W?http://127\.0\.0\.1:(\d+)")
_FULL = re.compile(r"no space left|insufficient storage|quota ?exceeded|exceeded.*quota|storage ?full", re.IGNORECASE)
_UNSPECIFIC = re.compile(r"405 Method Not Allowed|\"Failure\" \(SSH_FX_FAILURE\)")
"""What `rclone serve webdav` and OpenSSH respond when their disk is full."""


class Settings(NamedTuple):
    """How to reach a volume. `environment` defines rclone's remote `share`, and `root` is the volume's path on it.

    `revision` changes with the credentials, some of which are in files.
    """

    program: str
    environment: dict[str, str]
    root: str
    scheme: str
    revision: str

    def directory(self, path: str = "") -> str:
        """Return rclone's name for the volume's directory, or for one below it.

        Without a slash, rclone asks S3 whether it is a file, as SeaweedFS says of a versioned bucket's directories.
        With one, SFTP takes a directory for the file of the same name in it.
        """
        name = f"{self.root}/{path}" if path else self.root
        return f"{name}/" if self.scheme == "s3" else name


class _Endpoint(NamedTuple):
    process: subprocess.Popen[bytes]
    port: int
    authorization: str
    settings: Settings


class RemoteControl:
    """Starts rclone when it is needed, and again when it has exited or the agent has replaced the settings."""

    def __init__(self, settings_path: str) -> None:
        self.directory = os.path.dirname(settings_path)
        """The mount's private directory on the node."""
        self._settings_path = settings_path
        self._starting = threading.Lock()
        self._endpoint: _Endpoint | None = None

    @property
    def settings(self) -> Settings:
        """The current settings."""
        with open(self._settings_path, "rb") as file:
            return Settings(**json.load(file))

    def call(self, method: str, **parameters: str) -> Any:
        """Call a method of rclone's API. Raises FileNotFoundError for a file or directory that the server lacks."""
        body = urlencode(parameters, errors="surrogateescape")  # JSON would replace bytes that are not UTF-8
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        with self._request("POST", method, headers, body.encode()) as response:
            return json.loads(read(response))

    def download(self, path: str, offset: int) -> HTTPResponse:
        """Start to read a file. rclone serves no path that has a line break."""
        headers = {"Range": f"bytes={offset}-"} if offset else {}
        return self._request("GET", quote(os.fsencode(f"[{REMOTE}]/{path}")), headers)

    def command(self, *arguments: str) -> bytes:
        """Run a command for which the API has no method, and return its output."""
        settings = self.settings
        done = subprocess.run(  # noqa: S603 - no shell
            [settings.program, *arguments],
            check=False,
            capture_output=True,
            env=_environment(settings),
            timeout=COMMAND_SECONDS,
            preexec_fn=kernel.die_with_parent,
        )
        if done.returncode:
            raise _error(done.stderr.decode(errors="replace").strip().rpartition("\n")[2])
        return done.stdout

    def restart_if_outdated(self) -> None:
        """End an rclone whose settings were replaced, so that no request keeps waiting for the former server."""
        with self._starting:
            self._stop_if_outdated()

    def _request(self, verb: str, path: str, headers: dict[str, str], body: bytes | None = None) -> HTTPResponse:
        endpoint = self._running()
        connection = HTTPConnection("127.0.0.1", endpoint.port)
        try:
            # With `close`, the response owns the socket.
            sent = {**headers, "Authorization": endpoint.authorization, "Connection": "close"}
            connection.request(verb, f"/{path}", body, sent)
            response = connection.getresponse()
        except (OSError, HTTPException) as error:
            connection.close()
            raise OSError(errno.EIO, f"rclone has exited: {error}") from error
        if response.status in (HTTPStatus.OK, HTTPStatus.PARTIAL_CONTENT):
            return response
        with response:
            message = _message(read(response))
        if response.status == HTTPStatus.NOT_FOUND:
            raise FileNotFoundError(errno.ENOENT, message)
        raise _error(message)

    def _running(self) -> _Endpoint:
        with self._starting:
            self._stop_if_outdated()
            if self._endpoint is None or self._endpoint.process.poll() is not None:
                self._endpoint = _start(self.settings)
            return self._endpoint

    def _stop_if_outdated(self) -> None:
        if self._endpoint is not None and self._endpoint.settings != self.settings:
            self._endpoint.process.kill()
            self._endpoint.process.wait()
            self._endpoint = None


def _environment(settings: Settings) -> dict[str, str]:
    alias = {"RCLONE_CONFIG_VOLUME_TYPE": "alias", "RCLONE_CONFIG_VOLUME_REMOTE": settings.directory()}
    return {**settings.environment, **alias}


def _start(settings: Settings) -> _Endpoint:
    password = os.urandom(24).hex()
    try:
        process = subprocess.Popen(  # noqa: S603 - no shell
            [settings.program, "rcd", *FLAGS, *FLAGS_OF_SCHEMES.get(settings.scheme, ())],
            stderr=subprocess.PIPE,
            env={**_environment(settings), "RCLONE_RC_PASS": password},
            preexec_fn=kernel.die_with_parent,  # noqa: PLW1509 - it takes no lock
        )
    except OSError as error:  # its ENOENT must not be taken for a file that the server lacks
        raise OSError(errno.EIO, f"rclone did not start: {error}") from error
    log = process.stderr
    assert log is not None
    line = b""
    for line in log:
        found = _PORT.search(line)
        if found:
            threading.Thread(target=_discard, args=(log,), daemon=True).start()
            credentials = base64.b64encode(f"windlass:{password}".encode()).decode()
            return _Endpoint(process, int(found[1]), f"Basic {credentials}", settings)
    log.close()
    process.wait()
    raise OSError(errno.EIO, f"rclone did not start: {line.decode(errors='replace').strip()}")


def _discard(log: IO[bytes]) -> None:
    """Drain rclone's log. The responses have the same errors."""
    with log:
        deque(log, maxlen=0)


def read(response: HTTPResponse, size: int | None = None) -> bytes:
    """Read from a response. The result is short only at its end, or if the download was cut."""
    try:
        return response.read(size)
    except (OSError, HTTPException) as error:
        raise OSError(errno.EIO, f"the response was cut: {error!r}") from error


def _message(body: bytes) -> str:
    try:
        return str(json.loads(body)["error"])
    except ValueError, KeyError:
        return body.decode(errors="replace").strip()


def _error(message: str) -> OSError:
    if _UNSPECIFIC.search(message):
        return OSError(errno.EIO, f"{message} (the server may be full)")
    return OSError(errno.ENOSPC if _FULL.search(message) else errno.EIO, message)
