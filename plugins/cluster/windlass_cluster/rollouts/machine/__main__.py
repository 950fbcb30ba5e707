"""The helper process. The supervisor restarts it after a crash, until it removes its own record."""

import os
import sys
from contextlib import suppress
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.logs import configure_logging
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes.rollout_helper import HELPER
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine.helper import Helper
from windlass_cluster.rollouts.machine.hosts import locked
from windlass_cluster.rollouts.upgrade.former_name import remove_replacement
from windlass_cluster.rollouts.upgrade.installation import Installation


def main(data_dir: DataDir) -> None:
    """Run the helper of a data directory."""
    configure_logging(os.environ.get("WINDLASS_LOG_LEVEL", "info"))
    processes = ProcessTable(data_dir.run, data_dir.logs)
    cluster = Cluster.load(data_dir)
    if cluster:
        processes.keep_running(HELPER)
        with locked(RolloutDir(data_dir), waits=True):
            with suppress(OSError):  # a full disk must not stop the helper, and its next start tries again
                remove_replacement(Installation.current())
            Helper(cluster, data_dir, processes).run()
    processes.release(HELPER)
    (data_dir.run / f"{HELPER}.json").unlink(missing_ok=True)


if __name__ == "__main__":
    main(DataDir(Path(sys.argv[1])))
