"""The helper process. The supervisor restarts it after a crash, until it removes its own record."""

import os
import sys
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.logs import configure_logging
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes.rollout_helper import HELPER
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine.helper import Helper
from windlass_cluster.rollouts.machine.hosts import locked


def main(data_dir: DataDir) -> None:
    """Run the helper of a data directory."""
    configure_logging(os.environ.get("WINDLASS_LOG_LEVEL", "info"))
    processes = ProcessTable(data_dir.run, data_dir.logs)
    cluster = Cluster.load(data_dir)
    if cluster:
        processes.keep_running(HELPER)
        with locked(RolloutDir(data_dir), waits=True):
            Helper(cluster, data_dir, processes).run()
    processes.release(HELPER)
    (data_dir.run / f"{HELPER}.json").unlink(missing_ok=True)


if __name__ == "__main__":
    main(DataDir(Path(sys.argv[1])))
