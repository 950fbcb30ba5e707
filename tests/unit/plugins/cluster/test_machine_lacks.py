"""`up` and `join` warn about what a machine lacks although its Node is Ready."""

import errno
import os
import shutil
import sys
from functools import partial
from types import SimpleNamespace

import pytest

from windlass.cli.local.datadir import DataDir
from windlass.cli.main import main
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_cluster.cluster import Cluster
from windlass_cluster.doctor import degradations, host


@pytest.mark.parametrize(
    ("controllers", "flags", "free", "expected"),
    [
        ("cpu memory pids", 0, 12, ""),
        ("cpu pids", 0, 50, "cgroup_enable=memory"),
        ("cpu memory pids", os.ST_NOEXEC, 50, "noexec"),
        ("cpu memory pids", os.ST_RDONLY, 50, "read-only"),
        ("cpu memory pids", 0, 5, "evicted below 10%"),
    ],
)
def test_a_start_names_what_the_machine_lacks(tmp_path, monkeypatch, controllers, flags, free, expected):
    (tmp_path / "cgroup.controllers").write_text(controllers)
    monkeypatch.setattr(host, "check_cgroups", partial(host.check_cgroups, tmp_path))
    monkeypatch.setattr(host, "check_kernel", lambda: Finding(Level.OK, "kernel", ""))
    monkeypatch.setattr(os, "statvfs", lambda _: SimpleNamespace(f_flag=flags))
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=100, free=free))
    monkeypatch.setattr(degradations, "can", lambda _: True)

    def warnings_of(runtime):
        cluster = Cluster("sqlite", runtime, 7443, "n1", "127.0.0.1", "")
        return list(degradations.of_machine(cluster, DataDir(tmp_path)))

    assert [expected in warning for warning in warnings_of("docker")] == [True] * bool(expected)
    assert not warnings_of("hollow")


def test_a_read_only_file_system_is_an_error_with_a_remedy(capsys, monkeypatch):
    def run(**_):
        raise OSError(errno.EROFS, "Read-only file system", "/data")

    monkeypatch.setattr(sys, "excepthook", sys.excepthook)  # `main` replaces it
    with pytest.raises(SystemExit, match="1"):
        main(run)
    assert "'/data'; mount it writable" in capsys.readouterr().err
