"""The API server's command-line options. The arbiter imports this module, so it must stay light."""

import sys
from dataclasses import dataclass, field
from pathlib import Path

from windlass.api.config import ApiConfig
from windlass.errors import ConfigError
from windlass.tls import is_loopback

GRACE_SECONDS = 2
"""How long requests in flight may take to finish when the server shuts down."""
KEEP_ALIVE_SECONDS = 75
BACKLOG = 2048
MAX_PORT = 65535
START_FAILED = 4
"""The exit code of a worker that has reported why it cannot start. gunicorn does not restart it."""


@dataclass(frozen=True, slots=True)
class ServerOptions:
    """What `windlass apiserver` was started with. `bind` has one `host:port` per listener."""

    data_dir: Path
    store: str
    bind: tuple[str, ...]
    workers: int = 1
    config: Path | None = None
    token_file: Path | None = None
    log_level: str = "info"
    service_cidrs: tuple[str, ...] = ("10.96.0.0/12",)
    advertise_address: str = ""
    limits: ApiConfig = field(default_factory=ApiConfig)
    keeper: Path | None = None
    """The socket of the process that holds the listeners until the next server runs; see `serving.handover`."""

    def check(self) -> None:
        """Raise ConfigError if a server cannot start with these options."""
        self.listeners()  # rejects a malformed address before gunicorn interprets it
        if self.store.partition("://")[0] == "memory" and self.workers > 1:
            raise ConfigError("the memory store cannot be shared between processes: use --workers 1, or another store")
        for name in ("apiserver.crt", "apiserver.key", "ca.crt"):
            path = self.data_dir / "pki" / name
            if not path.exists():
                raise ConfigError(f"{path} is missing; `windlass up` creates it")

    def listeners(self) -> list[tuple[str, int]]:
        """Return the host and port of each listener. Raises ConfigError if any address is malformed."""
        return [_split(address) for address in self.bind]

    def primary_listener(self) -> tuple[str, int]:
        """Return the host and port that the server reports as its own.

        That is the listener on the advertised address, else the first one that is not on loopback, else the first one.
        Raises ConfigError if any address is malformed.
        """
        return min(
            self.listeners(),
            key=lambda listener: (
                listener[0].strip("[]") != self.advertise_address,
                is_loopback(listener[0].strip("[]")),
            ),
        )


def report_failure(problem: object) -> None:
    """Print why the server cannot start, as one line on stderr."""
    sys.stderr.write(f"windlass: {problem}\n")
    sys.stderr.flush()


def _split(address: str) -> tuple[str, int]:
    host, colon, port = address.rpartition(":")
    if not (colon and port.isdecimal() and int(port) <= MAX_PORT):
        raise ConfigError(f"--bind {address}: expected HOST:PORT, for example 127.0.0.1:6443 or [::1]:6443")
    return host, int(port)
