from functools import partial

import pytest

from tests.support.backup_cluster import BackupCluster, FakeRepository, Storage
from tests.support.volume_moves import CONTROLLERS


@pytest.fixture
def backups(windlass_cluster_factory, monkeypatch):
    """A cluster of two nodes with virtual time, whose agents leave the tasks to the test."""
    storage = Storage()
    monkeypatch.setattr("windlass_backups.controllers.credentials.Repository", partial(FakeRepository, storage))
    monkeypatch.setattr("windlass_backups.controllers.credentials.SCRYPT_COST", 2)
    monkeypatch.setattr("windlass_backups.controllers.repositories.SYNC_SECONDS", 20)
    controllers = [*CONTROLLERS, "volumesnapshot", "volume-backups"]
    options = {"controllers": controllers, "disabled": ["node_workers/volume-backups"]}
    return BackupCluster(windlass_cluster_factory(nodes=2, virtual_clock=True, **options), storage)
