"""Check the store before `windlass up` starts any process."""

import time

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress
from windlass.errors import StoreUnavailableError, UnusableStoreError, WindlassError
from windlass.plugin.interfaces.prerequisites import Level
from windlass.store.backup.local_files import restore_command
from windlass.store.marker import MARKER_FILE, StoreMarker
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.zookeeper import check_member
from windlass_cluster.planning.drivers import Drivers, report_findings, store_driver
from windlass_cluster.zookeeper.member_dir import MemberDir

RETRY_SECONDS = 0.25
NEW_STORE_SECONDS = 10.0
"""How long to wait for a store that this data directory has never used: it may be starting, or misspelt."""


def store_marker(data_dir: DataDir, url: str) -> StoreMarker:
    """Return a store's marker. An unversioned data directory has none, so first mark a store that has run."""
    known = Cluster.load(data_dir)
    has_run = (data_dir.logs / "apiserver.log").exists() or any(data_dir.root.glob("agent/*"))
    if known is not None and has_run and Cluster.is_unversioned(data_dir):
        StoreMarker(data_dir.root, known.store).set()
        known.save(data_dir)  # only once, so that deleting the marker has an effect
    return StoreMarker(data_dir.root, url)


def _check_member_not_lost(data_dir: DataDir, marker: StoreMarker) -> None:
    member_dir = MemberDir(data_dir)
    if marker.is_set and not member_dir.exists:
        raise UnusableStoreError(
            f"the ZooKeeper member in {member_dir.directory} is missing, but this data directory has a cluster. "
            "If other control planes run, remove this machine there and join it again. "
            f"Otherwise restore a backup with `{restore_command(data_dir.root)}`. "
            f"To start an empty cluster instead, which removes all containers, delete {data_dir.root / MARKER_FILE}"
        )


def is_member_unusable(data_dir: DataDir, cluster: Cluster) -> bool:
    """Return whether `check_store` rejects this machine's member, as for missing packages or files."""
    if not cluster.has_member:
        return False
    try:
        _check_member_not_lost(data_dir, StoreMarker(data_dir.root, cluster.store))
        check_member(cluster, data_dir)
    except WindlassError:
        return True
    return False


def check_store(data_dir: DataDir, cluster: Cluster, drivers: Drivers) -> None:
    """Reject a lost SQLite file and report a store whose checks fail. The API server checks the rest when it starts."""
    marker = store_marker(data_dir, cluster.store)
    marker.check_file()
    if cluster.has_member:
        _check_member_not_lost(data_dir, marker)
        check_member(cluster, data_dir)
    deadline = time.monotonic() + NEW_STORE_SECONDS
    name = store_driver(cluster)
    findings = drivers.check(name, cluster)
    problem = report_findings(findings)
    if not problem:
        return
    first = next(finding for finding in findings if finding.level is Level.FAILED)
    progress(f"Waiting for {first.check}: {first.detail}")
    while problem and not marker.is_set:  # after a reboot, a known store gets the API server's whole start timeout
        if time.monotonic() > deadline:
            raise StoreUnavailableError(problem)
        time.sleep(RETRY_SECONDS)
        problem = report_findings(drivers.check(name, cluster))
