"""`windlass status` shows what another control plane cannot write."""

import json

import pytest

from tests.support.pod_records import Project
from tests.support.pushed import control_plane
from tests.support.waiting import eventually
from windlass import ForbiddenError
from windlass.api.store_status import StoreStatus
from windlass_cluster.doctor.problems import listed_problems
from windlass_diagnosis import scheduled_backups
from windlass_history.paths import HEALTH
from windlass_history.server.recorder import FILE


async def test_another_server_s_history_and_backup_are_reported_until_they_work(tmp_path, monkeypatch):
    warnings = ["the scheduled backup failed: No space left on device"]
    monkeypatch.setattr(StoreStatus, "warnings", lambda _: warnings)
    (tmp_path / "two" / FILE).mkdir(parents=True)

    async def reports(*expected):
        response = await one.client().raw("GET", "/windlass.dev/diagnosis", params={"namespace": "kube-system"})
        problems = listed_problems(json.loads(response.body))
        return sorted(found["reason"] for found in problems if " at https://" in found["cause"]) == list(expected)

    async with control_plane(tmp_path, "one") as one, control_plane(tmp_path, "two") as two:
        await (await Project(two).create()).run("web")
        await eventually(lambda: reports("ClusterBackupFailed", "HistoryNotRecorded"))
        for path in (HEALTH, scheduled_backups.PATH):
            with pytest.raises(ForbiddenError):
                await one.client("ada", "system:authenticated").raw("GET", path)
        warnings.clear()
        (tmp_path / "two" / FILE).rmdir()
        await eventually(reports)
