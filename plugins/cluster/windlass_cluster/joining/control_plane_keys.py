"""Pass the cluster's keys and store credentials to another control-plane machine.

They travel in a Secret that the bootstrap token may read, and that is deleted with the token. It is encrypted with a
random key that appears only in the join command, so neither the token nor access to the store reveals them.
"""

import base64
import json
import os
import secrets
from collections.abc import Mapping
from contextlib import suppress
from fnmatch import fnmatchcase
from typing import Any
from urllib.parse import urlsplit

from windlass.apimachinery.types import Obj
from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.errors import BackupError, ConfigError
from windlass.store.backup import encryption
from windlass.store.zookeeper.url import CREDENTIALS_FILE, ENVIRONMENT
from windlass.tls import is_loopback
from windlass_auth.authenticators.bootstrap_tokens import KEYS_PREFIX, companion_secret
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts.addresses import CLUSTER_CIDR
from windlass_cluster.volumes import purge_command
from windlass_cluster.zookeeper.member_dir import MemberDir

PATTERNS = ("pki/ca.*", "pki/service-account*", "pki/front-proxy/ca.*", "pki/zookeeper/ca.*", CREDENTIALS_FILE)
ROSTER_FILE = "zookeeper/members.json"
"""Where a new control plane finds the ensemble. A machine that has a member keeps its own, which is newer."""


def check_shareable(cluster: Cluster) -> None:
    """Raise ConfigError unless another machine can use the cluster's store."""
    scheme, _, rest = cluster.store.partition("://")
    if scheme == "sqlite":
        address = " --node-ip ADDRESS" if cluster.auto_node_ip and not cluster.nodes else ""
        raise ConfigError(
            "several control planes need a shared store, but this cluster uses SQLite; move it to ZooKeeper with "
            f"`windlass convert{address}`. Pods keep running"
        )
    if scheme == "memory":
        raise ConfigError("several control planes need a shared store; start the cluster with `--store zookeeper`")
    servers = rest.partition("/")[0].rpartition("@")[2]  # of [CREDENTIALS@]SERVERS[/CHROOT]
    for server in servers.split(","):
        with suppress(ValueError):  # the store reports a malformed address
            if is_loopback(urlsplit(f"//{server}").hostname or ""):
                raise ConfigError(
                    f"other machines cannot reach the store at {server}; run `windlass up` with its LAN address"
                )


def new_key() -> str:
    """Return a value for `--certificate-key`."""
    return secrets.token_hex(32)


def seal(cluster: Cluster, data_dir: DataDir, token_secret: Obj, key: str = "") -> tuple[Obj, str]:
    """Return the Secret for a stored bootstrap token, and the key that opens it, which is new unless it is given."""
    paths = (path for pattern in PATTERNS for path in data_dir.root.glob(pattern))
    files = {path.relative_to(data_dir.root).as_posix(): path.read_bytes() for path in paths}
    if cluster.has_member:
        files[ROSTER_FILE] = MemberDir(data_dir).roster.encode()
    credentials = os.environ.get(ENVIRONMENT)
    if credentials:
        files[CREDENTIALS_FILE] = credentials.encode()
    shared = {
        "store": cluster.store,
        "port": cluster.port,
        "network": cluster.network,
        "cluster_cidrs": cluster.cluster_cidrs or (CLUSTER_CIDR,),
        "service_cidrs": cluster.service_cidrs,
        "tls_sans": cluster.tls_sans,
    }
    key = key or new_key()
    sealed = encryption.encrypt(json.dumps(shared).encode(), files, key)
    return companion_secret(KEYS_PREFIX, token_secret, {"keys": sealed}), key


def unseal(secret: Obj, key: str) -> tuple[dict[str, Any], dict[str, bytes]]:
    """Return the fields of `Cluster` that all control planes share, and the files. Raises ConfigError."""
    try:
        shared, files = encryption.decrypt(base64.b64decode(secret["data"]["keys"]), key)
    except (BackupError, KeyError, ValueError) as error:
        raise ConfigError(
            "--certificate-key does not open the keys of this token; copy the whole join command"
        ) from error
    fields = {name: tuple(value) if isinstance(value, list) else value for name, value in json.loads(shared).items()}
    return fields, files


def install(data_dir: DataDir, files: Mapping[str, bytes]) -> None:
    """Write the files. Raises ConfigError, before it writes any, if the data directory has other keys."""
    keys = {name: content for name, content in files.items() if name != ROSTER_FILE}
    for name, content in keys.items():
        path = data_dir.root / name
        if ".." in name or not any(fnmatchcase(name, pattern) for pattern in PATTERNS):
            raise ConfigError(f"the cluster sent the unexpected file {name!r}")
        if path.exists() and path.read_bytes() != content:
            raise ConfigError(
                f"{path} belongs to another cluster; choose another --data-dir, or run {purge_command(data_dir)}"
            )
    to_write = keys if MemberDir(data_dir).exists else files
    for name, content in to_write.items():
        write_private(data_dir.root / name, content)
