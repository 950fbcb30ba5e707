"""The tunable settings of the ZooKeeper store, and their defaults."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ZooKeeperSettings:
    """Deadlines, history and TLS.

    `ca`, `cert`, `key`: files for TLS, which `ca` and `cert` turn on as `tls` does. `keep_changes`: history to keep.
    `segment_entries`: change entries per log segment. `servers_file`: lists the servers of an ensemble whose members
    change, in order of preference.
    """

    session_timeout_seconds: float = 6.0
    commit_timeout_seconds: float = 10.0
    read_timeout_seconds: float = 5.0
    ca: str = ""
    cert: str = ""
    key: str = ""
    keep_changes: int = 20_000
    segment_entries: int = 4096
    tls: bool = False
    verify_hostname: bool = True
    servers_file: str = ""


BULK_TIMEOUTS = {"session_timeout_seconds": 30.0, "commit_timeout_seconds": 30.0, "read_timeout_seconds": 30.0}
"""The defaults for a command that copies the store.

No client waits for it, and its server may be a JVM that has just started.
"""
