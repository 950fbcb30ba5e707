"""The host agent's `--rotation-helper`: reads an order, and prints the machine's progress.

The argument is the data directory.
"""

import fcntl
import os
import sys
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.errors import WindlassError
from windlass_cluster.cluster import Cluster
from windlass_cluster.rotation.steps import LocalMachine


def main(data_dir: DataDir) -> None:
    """Carry out the order on standard input, or exit with an error message."""
    try:
        fcntl.flock(os.open(data_dir.pki, os.O_RDONLY), fcntl.LOCK_EX)  # held until the process exits
        cluster = Cluster.load(data_dir)
        if cluster is None:
            sys.exit(f"{data_dir.cluster_file} is missing; run `windlass up` there")
        progress = LocalMachine(cluster, data_dir).execute_order(sys.stdin.buffer.read())
        sys.stdout.buffer.write(progress.encode())
    except (WindlassError, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main(DataDir(Path(sys.argv[1])))
