"""The cache of an `rclone mount` can hold unsent files, so nothing starts on it, and nothing deletes it."""

import os
from types import SimpleNamespace

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.config.cluster_plugins import FILE_VARIABLE
from windlass_cluster.lifecycle.mount_caches import reject_mount_caches
from windlass_cluster.rollouts.machine import inspection
from windlass_storage.remote.rclone.mounts import RcloneService
from windlass_storage.remote.service import Staging
from windlass_storage.remote.share import Share
from windlass_storage.remote.worker.layout import ShareError

STATE = "agent/node1/volumes/windlass-remote"


@pytest.fixture
def cache(tmp_path):
    cache = tmp_path / STATE / "rclone/pvc-1_staging/cache"
    cache.mkdir(parents=True)
    (cache / "result").write_text("unsent")
    yield cache
    assert (cache / "result").read_text() == "unsent"


@pytest.mark.parametrize("command", ["up", "restart", "join 127.0.0.1:1 --token a.b --ca-cert-hash sha256:0"])
def test_a_command_names_the_cache_and_the_remedy(tmp_path, cache, command):
    error = str(run_windlass([*command.split(), "--data-dir", str(tmp_path)]).error)
    assert f"may be in {cache}," in error
    assert "With 0.6.0 running, stop all pods" in error


def test_the_check_of_an_upgrade_names_it(tmp_path, cache, monkeypatch):
    monkeypatch.setenv(FILE_VARIABLE, str(DataDir(tmp_path).cluster_plugins))
    monkeypatch.setattr(inspection, "PluginManager", lambda _config: SimpleNamespace(load=dict))
    monkeypatch.setattr(inspection, "find_problems", lambda _manager: [])
    with pytest.raises(SystemExit, match=f"may be in {cache},"):
        inspection.main(os.devnull)


@pytest.mark.parametrize("operation", [RcloneService.stage, RcloneService.unstage])
def test_the_driver_neither_mounts_nor_removes_its_volume(tmp_path, cache, operation):
    service = RcloneService(Share("sftp://127.0.0.1:1/share", "id", "ours"), tmp_path / STATE, "node1", frozenset())
    with pytest.raises(ShareError, match=f"may be in {cache},"):
        operation(service, Staging("pvc-1", str(tmp_path / "staging")))


def test_a_spool_is_no_obstacle(tmp_path):
    (tmp_path / STATE / "rclone/pvc-1_staging/spool").mkdir(parents=True)
    assert reject_mount_caches(DataDir(tmp_path)) is None
