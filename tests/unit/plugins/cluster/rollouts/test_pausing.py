"""While a machine stops, its manager or an agent can start the helper again, which would restart them."""

import pytest

from windlass.cli.local.datadir import DataDir
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes.rollout_helper import helper_paused
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine.hosts import locked
from windlass_cluster.rollouts.model import RolloutError


def test_a_new_helper_cannot_take_its_lock(tmp_path):
    data_dir = DataDir(tmp_path)
    directory, processes = RolloutDir(data_dir), ProcessTable(data_dir.run, data_dir.logs)
    directory.root.mkdir()
    with helper_paused(data_dir, processes), pytest.raises(RolloutError), locked(directory, waits=False):
        pass
    with locked(directory, waits=False), helper_paused(data_dir, processes):
        pass
