"""What users are told about remote storage, and how they turn it off."""

import json

import pytest

from windlass.config import PluginsConfig
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager
from windlass_backups.moves.model import OLD_COPY
from windlass_diagnosis.checks.claims import explain_pending
from windlass_storage.remote.classes import describe_unclaimed
from windlass_storage.remote.rclone import daemon
from windlass_storage.remote.rclone.files import explain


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


def test_only_an_old_copy_is_to_be_discarded():
    old = {"name": "pv", "annotations": {OLD_COPY: ""}}
    assert "`windlass volumes discard pv`" in describe_unclaimed({"metadata": old})
    assert describe_unclaimed({"metadata": {"name": "pv"}}) == "PersistentVolume pv"


def test_a_file_is_overdue_until_it_is_uploaded(tmp_path, monkeypatch):
    record = tmp_path / "cache/vfsMeta/log"
    record.parent.mkdir(parents=True)

    def overdue_at(now, fingerprint):
        record.write_text(json.dumps({"Dirty": True, "Fingerprint": fingerprint}))
        with monkeypatch.context() as patch:
            patch.setattr(daemon.time, "time", lambda: now)
            return daemon.Daemon(tmp_path).overdue()

    assert overdue_at(0, "") == []
    assert overdue_at(119, "") == []
    assert overdue_at(120, "") == [str(record)]
    assert overdue_at(121, "uploaded") == []


@pytest.mark.parametrize("blocked", [(), ("windlass-storage-remote",)])
def test_plugin_can_be_blocked(blocked):
    manager = PluginManager(PluginsConfig(blocked=blocked), probes_imports=False)
    manager.load()
    manager.check()
    assert ("storage" in manager.drivers(hookspecs.register_commands)) == (not blocked)
    assert ("windlass-remote" in manager.drivers(hookspecs.register_volume_drivers)) == (not blocked)
