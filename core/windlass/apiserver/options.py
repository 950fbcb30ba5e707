"""The API server's command-line options. The arbiter imports this module, so it must stay light."""

import ipaddress
from dataclasses import dataclass, field
from pathlib import Path

from windlass.api.config import ApiConfig
from windlass.errors import ConfigError

GRACE_SECONDS = 2
"""How long requests in flight may take to finish when the server shuts down."""
MAX_PORT = 65535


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
            key=lambda listener: (listener[0].strip("[]") != self.advertise_address, _is_loopback(listener[0])),
        )


def _split(address: str) -> tuple[str, int]:
    host, colon, port = address.rpartition(":")
    if not (colon and port.isdecimal() and int(port) <= MAX_PORT):
        raise ConfigError(f"--bind {address}: expected HOST:PORT, for example 127.0.0.1:6443 or [::1]:6443")
    return host, int(port)


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host == "localhost"
