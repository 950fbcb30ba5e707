"""Whether a machine accepts rollouts by default.

Core records it too, because a cluster can grow into the full distribution.
"""

from enum import StrEnum

from windlass.cli.local.datadir import DataDir
from windlass.files import make_directories, write_atomically


class Default(StrEnum):
    """Whether a machine accepts rollouts if its configuration is silent.

    A new one adopts the cluster's choice, once.
    """

    ACCEPT = "accept"
    REJECT = "reject"
    NEW = "new"

    def record(self, data_dir: DataDir) -> None:
        """Make this the machine's default."""
        make_directories(data_dir.rollout_default.parent)
        write_atomically(data_dir.rollout_default, self, sync=True)


def note_new_machine(data_dir: DataDir, *, has_prepared_ca: bool = False) -> None:
    """Record the default of a data directory that has never had a cluster. Call it before the CA is created.

    A CA that is there already belongs to an existing cluster, unless it was prepared for a new one.
    """
    if not data_dir.cluster_file.exists():
        founds_cluster = has_prepared_ca or not (data_dir.pki / "ca.crt").exists()
        default = Default.ACCEPT if founds_cluster else Default.NEW
        default.record(data_dir)
