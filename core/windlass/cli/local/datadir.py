"""The layout of a cluster's data directory."""

import json
import os
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

from windlass.files import make_directories, write_atomically

PREEXISTING = "foreign.json"
"""Lists the entries that a directory had before it became a data directory."""
CORE_ENTRIES = frozenset({"cluster.json", "pki", "logs", "agent"})
"""A directory with all of these is a data directory, even without `run`."""
OWN_ENTRIES = (
    *CORE_ENTRIES,
    "docker",
    "ingress",
    "state.db",
    "state.db-wal",
    "state.db-shm",
    ".state.db.lock",
    ".state.db.reserve",
    "used-stores",
    "zookeeper.credentials",
    "admin.kubeconfig",
    "manager.kubeconfig",
    "node-*.kubeconfig",
)


def default_data_dir() -> Path:
    """Return WINDLASS_DATA_DIR, else the system directory for root, else the user's directory."""
    chosen = os.environ.get("WINDLASS_DATA_DIR")
    if chosen:
        return Path(chosen)
    if os.geteuid() == 0:
        return Path("/var/lib/windlass")
    return Path(os.environ.get("XDG_DATA_HOME", Path.home() / ".local/share")) / "windlass"


@dataclass(frozen=True, slots=True)
class DataDir:
    """The layout of a data directory. Everything in it is readable by its owner only."""

    root: Path

    @property
    def pki(self) -> Path:
        """CA, certificates and keys."""
        return self.root / "pki"

    @property
    def logs(self) -> Path:
        """One file per process."""
        return self.root / "logs"

    @property
    def run(self) -> Path:
        """The records of the processes that `windlass up` started."""
        return self.root / "run"

    @property
    def cluster_file(self) -> Path:
        """How the cluster was started, for `down`, `status` and the next `up`."""
        return self.root / "cluster.json"

    @property
    def single_process(self) -> Path:
        """A marker for `up --single-process`. It is not a field of `cluster_file`."""
        return self.root / "single-process"

    @property
    def inherited(self) -> Path:
        """The settings that `windlass join` took from the cluster."""
        return self.root / "inherited.json"

    @property
    def cluster_plugins(self) -> Path:
        """The list of the plugins that this machine has installed from its cluster."""
        return self.root / "rollouts/plugins.json"

    @property
    def rollout_default(self) -> Path:
        """Whether this machine accepts rollouts if its configuration is silent."""
        return self.root / "rollouts/default"

    @property
    def database(self) -> Path:
        """The SQLite store."""
        return self.root / "state.db"

    @property
    def zookeeper_credentials(self) -> Path:
        """The generated credentials of the ZooKeeper store."""
        return self.root / "zookeeper.credentials"

    @property
    def pods_kept(self) -> Path:
        """A marker that exists from `down --keep-pods` until the cluster is started again or fully stopped."""
        return self.run / "pods-kept"

    @property
    def api_keeper(self) -> Path:
        """The socket of the process that holds the API server's listeners while it restarts."""
        return self.run / "apiserver.sock"

    def agent(self, node: str) -> Path:
        """Return the state directory of a host agent, its runtime and its network."""
        return self.root / "agent" / node

    def docker(self, node: str) -> Path:
        """Return the directory of a host's private Docker daemon."""
        return self.root / "docker" / node

    def kubeconfig(self, user: str) -> Path:
        """Return the path of the kubeconfig `admin`, `manager`, `ingress` or `node-NAME`."""
        return self.root / f"{user}.kubeconfig"

    def is_copy_of(self, directory: Path) -> bool:
        """Return whether another directory is a data directory of the same cluster."""
        try:
            is_same = (self.pki / "ca.crt").read_bytes() == (DataDir(directory).pki / "ca.crt").read_bytes()
        except OSError:
            return False
        return is_same and DataDir(directory).cluster_file.exists()

    def follow(self, recorded: str) -> str:
        """Return a recorded path, or its counterpart here if it was in this directory before a move or a copy."""
        path = Path(recorded)
        if not path.is_absolute() or path.is_relative_to(self.root):
            return recorded
        is_missing = not os.path.lexists(path)
        for former in reversed(path.parents):
            counterpart = self.root / path.relative_to(former)
            if os.path.lexists(counterpart) and (is_missing or self.is_copy_of(former)):
                return str(counterpart)
        return recorded

    def prepare(self) -> None:
        """Create the directories, accessible only to their owner.

        The first call records the entries that already exist.
        """
        if self.root.is_dir() and not self.run.exists() and not (self.root / PREEXISTING).exists():
            names = [entry.name for entry in self.root.iterdir()]
            if not CORE_ENTRIES.issubset(names):
                # Synced, because without it a purge would delete those entries.
                write_atomically(self.root / PREEXISTING, json.dumps(names), sync=True)
        for directory in (self.root, self.pki, self.logs, self.run, self.root / "agent"):
            make_directories(directory)
            directory.chmod(0o700)

    def own_entries(self) -> list[Path]:
        """Return the entries created since the first `prepare`. The record of pre-existing entries comes last."""
        note = self.root / PREEXISTING
        preexisting = json.loads(note.read_text()) if note.exists() else []
        if CORE_ENTRIES.issubset(preexisting):  # a stored note may list the cluster's own files
            preexisting = [name for name in preexisting if not any(fnmatchcase(name, own) for own in OWN_ENTRIES)]
        return sorted(
            (entry for entry in self.root.iterdir() if entry.name not in preexisting), key=lambda entry: entry == note
        )
