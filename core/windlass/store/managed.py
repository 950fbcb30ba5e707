"""Where the ZooKeeper store finds an ensemble that Windlass runs itself. The cluster manager writes these files.

This module is outside the package `zookeeper` so that a command can name the files without importing kazoo.
"""

from dataclasses import dataclass
from pathlib import Path

from windlass.errors import UnusableStoreError

MANAGED = "zookeeper"
"""The value of `--store`: the scheme without a URL."""


@dataclass(frozen=True, slots=True)
class ManagedFiles:
    """The files in a data directory that a client of the ensemble reads."""

    data_dir: Path

    @property
    def directory(self) -> Path:
        """The configuration and the data of this machine's member."""
        return self.data_dir / "zookeeper"

    @property
    def pki(self) -> Path:
        """The ensemble's own CA, and this machine's certificate."""
        return self.data_dir / "pki/zookeeper"

    @property
    def servers(self) -> Path:
        """The `host:port` of each member, one per line. This machine's comes first."""
        return self.directory / "servers"

    @property
    def health(self) -> Path:
        """The result of the latest check of the members, for metrics."""
        return self.directory / "health.json"

    @property
    def tls(self) -> dict[str, str]:
        """The certificate files, by field of `ZooKeeperSettings`."""
        return {"ca": f"{self.pki}/ca.crt", "cert": f"{self.pki}/member.crt", "key": f"{self.pki}/member.key"}


def read_servers(path: Path) -> str:
    """Return the members in a file as `host:port,...`. Raises UnusableStoreError."""
    try:
        servers = path.read_text().split()
    except OSError as error:
        raise UnusableStoreError(
            f"cannot read {path}: {error.strerror}. `windlass up --store zookeeper` starts the ensemble and writes it"
        ) from error
    if not servers:
        raise UnusableStoreError(f"{path} is empty; `windlass up` writes it again")
    return ",".join(servers)
