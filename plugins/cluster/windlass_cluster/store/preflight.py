"""Check the store before `windlass up` starts any process."""

import socket
import time

from windlass.cli.local.datadir import DataDir
from windlass.errors import StoreUnavailableError
from windlass.store.marker import StoreMarker
from windlass_cluster.cluster import Cluster
from windlass_cluster.output import progress

CONNECT_SECONDS = 2.0
RETRY_SECONDS = 0.25
NEW_ENSEMBLE_SECONDS = 10.0
"""How long to wait for an ensemble that this data directory has never used: it may be starting, or misspelt."""


def store_marker(data_dir: DataDir, url: str) -> StoreMarker:
    """Return a store's marker. Release 0.1.0 wrote none, so first mark the store of a cluster that it has run."""
    known = Cluster.load(data_dir)
    has_run = (data_dir.logs / "apiserver.log").exists() or any(data_dir.root.glob("agent/*"))
    if known is not None and has_run and Cluster.is_unversioned(data_dir):
        StoreMarker(data_dir.root, known.store).set()
        known.save(data_dir)  # only once, so that deleting the marker has an effect
    return StoreMarker(data_dir.root, url)


def check_store(data_dir: DataDir, url: str) -> None:
    """Reject a lost SQLite file and report an unreachable ensemble. The API server checks the rest when it starts."""
    marker = store_marker(data_dir, url)
    marker.check_file()
    if url.partition("://")[0] != "zookeeper":
        return
    deadline = time.monotonic() + NEW_ENSEMBLE_SECONDS
    if not (problem := _why_unreachable(url)):
        return
    progress(f"Waiting for ZooKeeper: {problem}")
    while problem and not marker.is_set:  # after a reboot, a known ensemble gets the API server's whole start timeout
        if time.monotonic() > deadline:
            raise StoreUnavailableError(f"{problem}; start ZooKeeper, or correct --store")
        time.sleep(RETRY_SECONDS)
        problem = _why_unreachable(url)


def _why_unreachable(url: str) -> str:
    """Return '' if any server accepts a connection."""
    from windlass.store.zookeeper.url import server_addresses  # noqa: PLC0415 - imports kazoo

    failures = []
    for host, port in server_addresses(url):
        try:
            socket.create_connection((host, port), timeout=CONNECT_SECONDS).close()
        except OSError as error:
            failures.append(f"{host}:{port} ({error.strerror or error})")
        else:
            return ""
    return f"no ZooKeeper server is reachable at {', '.join(failures)}"
