"""The conditions with which a node warns before it evicts pods or loses its certificate."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from tests.support.certificates import certificate
from windlass.testing.clock import FakeClock
from windlass_hostagent.node.forecast import expiring_certificate
from windlass_hostagent.node.maintenance import MaintenanceSettings, NodeMaintenance
from windlass_hostagent.node.status import NodeHealth, build_conditions
from windlass_hostagent.stats.sample import FilesystemSample, MemorySample

NOW, DAY = datetime(2026, 1, 1, tzinfo=UTC), timedelta(days=1)


async def messages(percent, *states):
    context = Mock(clock=FakeClock(), volumes=None)
    maintenance = NodeMaintenance(context, MaintenanceSettings(disk_warning_percent=percent), pods=list, fail=None)
    assert await maintenance.forecasts() == {}
    found = []
    for available, inodes_free in states:
        disk = FilesystemSample("/data", 1000, available, 0, 1000, inodes_free)
        sample = SimpleNamespace(nodefs=disk, imagefs=disk, memory=MemorySample(1, 0), max_pids=9, pids=9)
        maintenance.stats = SimpleNamespace(latest=sample)
        found.append((await maintenance.forecasts())["DiskFilling"])
    return found


async def test_a_disk_is_reported_before_the_eviction_threshold_and_does_not_flap():
    space = "The file system of /data is running out of space. Pods are evicted below 15% free."
    found = await messages(5, (205, 900), (199, 900), (205, 900), (170, 900), (211, 900), (900, 99))
    assert found[:5] == ["", space, space, space, ""]
    assert "running out of inodes" in found[5]
    assert await messages(0, (1, 1)) == [""]


def test_the_condition_exists_only_while_it_is_true():
    def types(forecasts, existing):
        conditions = build_conditions(NodeHealth({}, forecasts=forecasts), existing, "2026-01-01T00:00:00Z")
        return conditions, {one["type"] for one in conditions}

    filling, found = types({"DiskFilling": "Full."}, [])
    assert found == types({}, filling)[1] == {"Ready", "DiskFilling"}  # a restarted agent has not measured yet
    assert types({"DiskFilling": ""}, filling)[1] == {"Ready"}


@pytest.mark.parametrize(
    ("name", "days_left", "is_control_plane", "is_reported"),
    [
        ("node-a", 55, False, True),
        ("node-a", 100, False, False),
        ("apiserver", 55, True, True),
        ("apiserver", 55, False, False),
        ("node-b", 55, True, False),
        ("ca", 55, True, False),
        ("rotation/apiserver", 55, True, False),
    ],
)
def test_a_certificate_is_reported_once_its_renewal_is_overdue(
    tmp_path, name, days_left, is_control_plane, is_reported
):
    (tmp_path / "rotation").mkdir()
    (tmp_path / f"{name}.crt").write_text(certificate(NOW - (365 - days_left) * DAY, NOW + days_left * DAY))
    if is_control_plane:
        (tmp_path / "ca.key").touch()
    assert (f"{name}.crt has not been renewed" in expiring_certificate(tmp_path / "node-a.crt", NOW)) == is_reported
