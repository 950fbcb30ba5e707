"""`windlass down --purge` with real mounts."""

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.plugin.hostfs import mounts
from windlass_cluster.cluster import Cluster


@pytest.mark.root
def test_purge_keeps_the_files_of_a_volume_that_is_still_mounted(tmp_path):
    """Nobody cleans up for a host whose namespace is gone, or for an agent that `up` did not start."""
    data_dir = DataDir(tmp_path / "d")
    data_dir.prepare()
    Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "").save(data_dir)
    disk, target = tmp_path / "disk", data_dir.agent("n1") / "pods/uid/volumes/local/data"
    disk.mkdir()
    (disk / "precious").touch()
    target.mkdir(parents=True)
    mounts.bind(str(disk), str(target))
    try:
        result = run_windlass(["down", "--purge", "--data-dir", str(data_dir.root)])
    finally:
        mounts.unmount_all(str(target))
    assert (disk / "precious").exists()
    assert (result.exit_code, data_dir.root.exists()) == (0, False)
