"""Limits and file paths of the API server."""

from dataclasses import dataclass, field

from windlass.certificates import LIFETIME_SECONDS
from windlass.parts import PARTS

MAX_WATCHES = 10_000
SHARED_WATCHES = 1200
"""With `up --single-process`, which also allows fewer connections."""


@dataclass(frozen=True, slots=True)
class ApiConfig:
    """Times are in seconds, sizes in bytes.

    `max_read_requests`, `max_write_requests`: their sum is the number of seats that the priority levels share.
    `max_watches`: the watches and other streams of all users together. No limit applies to `system:masters`.
    `agent_certificate`, `agent_key`: the client certificate for host agents. `agent_ca`: the CA that agents must have.
    `front_proxy`: the directory of the client certificate for aggregated API servers, or ''.
    `certificate_seconds`: the lifetime of the certificates that the cluster issues to its own processes.
    `stream_idle_seconds`: the idle timeout of exec, attach and port-forward. `proxy_idle_seconds`: that of proxied
    requests.
    `data_dir`: the server's data directory, or ''.
    `pki_dir`: the directory of the cluster's keys, or ''. `advertise_address`: the address for other machines, or ''.
    `host`, `port`: the server's own address; `host` is '' if unknown.
    `store_authorities`: `host:port` of the store's servers, which must never be proxied to.
    `service_cidrs`: the ranges of Service cluster IPs, one per family. If empty, none is allocated.
    """

    max_body_bytes: int = 3 * 1024 * 1024
    max_read_requests: int = 400
    max_write_requests: int = 200
    max_watches: int = field(default_factory=lambda: SHARED_WATCHES if PARTS else MAX_WATCHES)
    request_timeout_seconds: float = 60.0
    min_watch_timeout_seconds: float = 1800.0
    bookmark_interval_seconds: float = 60.0
    gzip_threshold_bytes: int = 128 * 1024
    readyz_timeout_seconds: float = 2.0
    agent_certificate: str = ""
    agent_key: str = ""
    agent_ca: str = ""
    front_proxy: str = ""
    certificate_seconds: int = LIFETIME_SECONDS
    stream_idle_seconds: float = 4 * 3600.0
    proxy_idle_seconds: float = 900.0
    pki_dir: str = ""
    advertise_address: str = ""
    host: str = ""
    port: int = 0
    store_authorities: tuple[str, ...] = ()
    service_cidrs: tuple[str, ...] = ("10.96.0.0/12",)
    data_dir: str = ""


def store_authorities(url: str) -> tuple[str, ...]:
    """Return `host:port` of every server in a store URL. A local store has none."""
    servers = url.partition("://")[2].partition("/")[0].rpartition("@")[2]
    return tuple(server for server in servers.split(",") if ":" in server)
