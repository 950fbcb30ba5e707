"""Parse `zookeeper://[user:password@]host:port[,host:port...][/chroot]`."""

import os
import re
from pathlib import Path

from kazoo.hosts import collect_hosts

from windlass.errors import ConfigError
from windlass.store.encryption import own_credentials

PATTERN = re.compile(r"zookeeper://(?:([^:@/]+:[^@/]+)@)?([^/@]+)(/[A-Za-z0-9_./-]*)?")
ENVIRONMENT = "WINDLASS_ZOOKEEPER_CREDENTIALS"
CREDENTIALS_FILE = "zookeeper.credentials"


def split_url(url: str) -> tuple[str, str, str]:
    """Return the credentials ('' if there are none), the servers and the root. Raises ConfigError."""
    match = PATTERN.fullmatch(url)
    if match is None:
        raise ConfigError(
            f"store {url.rsplit('@', maxsplit=1)[-1]!r}: expected zookeeper://[user:password@]host:port[,host:port...][/chroot]"
        )
    return match.group(1) or "", match.group(2), "/" + ((match.group(3) or "").strip("/") or "windlass")


def server_addresses(url: str) -> list[tuple[str, int]]:
    """Return the host and port of each server. Raises ConfigError."""
    servers = split_url(url)[1]
    try:
        addresses: list[tuple[str, int]] = collect_hosts(servers)[0]
        for host, _ in addresses:
            host.encode("idna")
    except ValueError as error:
        raise ConfigError(f"ZooKeeper servers {servers!r}: expected host:port[,host:port...]: {error}") from error
    return addresses


def parse_url(url: str, data_dir: Path) -> tuple[str, str]:
    """Return kazoo's hosts string and the digest credentials.

    Credentials come from the URL, else from the environment, else from DATA_DIR/zookeeper.credentials, which is created
    at the first start, so that a tree is never open to every client. Raises ConfigError.
    """
    credentials, servers, root = split_url(url)
    server_addresses(url)
    return servers + root, credentials or os.environ.get(ENVIRONMENT) or own_credentials(data_dir / CREDENTIALS_FILE)
