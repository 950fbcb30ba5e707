"""What users are told about remote storage, and how they turn it off."""

import time
from pathlib import Path

import pytest

from windlass.config import PluginsConfig
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager
from windlass_backups.moves.model import OLD_COPY
from windlass_diagnosis.checks.claims import explain_pending
from windlass_storage.remote.classes import describe_unclaimed
from windlass_storage.remote.filesystem.spool import Record
from windlass_storage.remote.rclone import mounts
from windlass_storage.remote.rclone.daemon import Daemon
from windlass_storage.remote.rclone.files import explain
from windlass_storage.remote.service import Staging
from windlass_storage.remote.share import Share


@pytest.mark.parametrize(
    ("message", "fix"),
    [
        ("/mnt: the share is not mounted, or is a different one", "Mount the share"),
        (explain("401 Unauthorized", {}), "Run `windlass storage add`"),
        ("it does not support volumeMode Block", "Change the claim"),
    ],
)
def test_fix_matches_the_fault(message, fix):
    claim = {"metadata": {}, "spec": {"storageClassName": "nas"}}
    event = {"reason": "ProvisioningFailed", "message": message}
    assert explain_pending(claim, None, [event], 0).fix.startswith(fix)


def test_a_denial_may_concern_one_name():
    assert "a rule against this name" in explain("notes~: 403 Forbidden", {})
    assert "rule" not in explain("401 Unauthorized", {})


def test_a_wrong_region_names_its_option():
    assert "`windlass storage add -o region=NAME`" in explain("AuthorizationHeaderMalformed: unexpected scope", {})


def test_only_an_old_copy_is_to_be_discarded():
    old = {"name": "pv", "annotations": {OLD_COPY: ""}}
    assert "`windlass volumes discard pv`" in describe_unclaimed({"metadata": old})
    assert describe_unclaimed({"metadata": {"name": "pv"}}) == "PersistentVolume pv"


@pytest.mark.parametrize(("open_seconds", "reported"), [(0, []), (mounts.OVERDUE_SECONDS, ["log"])])
def test_an_open_file_is_reported_once_it_is_overdue(tmp_path, monkeypatch, open_seconds, reported):
    monkeypatch.setattr(Daemon, "is_running", lambda _: True)
    spool = Daemon(tmp_path / "rclone/pvc-1_staging").spool(tmp_path / "aside")
    Path(spool.directory).mkdir(parents=True)
    spool.save(spool.new_content(), Record("log", changed_at=time.monotonic() - open_seconds))
    service = mounts.RcloneService(Share("webdav://server", "id", "ours"), tmp_path, "node1", frozenset())
    unsent = service.unsent_writes(Staging("pvc-1", "/staging"))
    assert unsent.still_open == reported
    assert unsent.waiting == []


@pytest.mark.parametrize("blocked", [(), ("windlass-storage-remote",)])
def test_plugin_can_be_blocked(blocked):
    manager = PluginManager(PluginsConfig(blocked=blocked), probes_imports=False)
    manager.load()
    manager.check()
    assert ("storage" in manager.drivers(hookspecs.register_commands)) == (not blocked)
    assert ("windlass-remote" in manager.drivers(hookspecs.register_volume_drivers)) == (not blocked)
