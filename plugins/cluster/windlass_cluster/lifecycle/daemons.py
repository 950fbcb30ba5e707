"""Start and stop the daemon that a node's runtime needs. Stopping needs no plugin, which may have been uninstalled."""

import shutil
import socket
from contextlib import suppress
from urllib.parse import urlsplit

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import SERVERS, ZOOKEEPER
from windlass.cli.local.ready import wait_until
from windlass.files import write_atomically
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.prerequisites import Daemon
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts.simulated import Host, runtime_dir
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes.rollout_helper import HELPER

STOP_SECONDS = 30
CONNECT_SECONDS = 1


def start_daemon(
    daemon: Daemon, cluster: Cluster, data_dir: DataDir, node: str, host: Host | None, processes: ProcessTable
) -> None:
    """Start a node's daemon unless it runs, and wait until it listens. Raises WindlassError."""
    for directory in (data_dir.root / cluster.runtime / node, runtime_dir(data_dir) / node):
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    for path, content in daemon.files.items():
        write_atomically(path, content, mode=0o700 if content.startswith("#!") else 0o600)
    name = f"{daemon.name}-{node}"
    command = [str(word) for word in daemon.command]
    processes.start(name, host.enter(command) if host else command, daemon.environment)
    wait_until(lambda: _listens(daemon.endpoint), processes, name, goal=lambda: f"listen at {daemon.endpoint}")


def _listens(endpoint: str) -> bool:
    with suppress(OSError):
        if endpoint.startswith("unix://"):
            with socket.socket(socket.AF_UNIX) as probe:
                probe.settimeout(CONNECT_SECONDS)
                probe.connect(endpoint.removeprefix("unix://"))
        else:
            address = urlsplit(endpoint)
            socket.create_connection((address.hostname, address.port), CONNECT_SECONDS).close()
        return True
    return False


def daemon_names(processes: ProcessTable) -> list[str]:
    """Return the names of the daemons that have a record."""
    names = (record.name for record in processes.all())
    return [name for name in names if name.partition("-")[0] not in SERVERS and name not in (ZOOKEEPER, HELPER)]


def stop_daemons(cluster: Cluster, data_dir: DataDir, node: str, processes: ProcessTable) -> None:
    """Stop a node's daemons, and remove their mounts and sockets. Their data is kept."""
    names = [name for name in daemon_names(processes) if name.endswith(f"-{node}")]
    for name in names:
        processes.stop(name, STOP_SECONDS)
    run_dir = runtime_dir(data_dir) / node
    if names or run_dir.exists():
        for directory in (data_dir.root / cluster.runtime / node, run_dir):
            mounts.unmount_all(str(directory))
        shutil.rmtree(run_dir, ignore_errors=True)
        with suppress(OSError):  # other nodes may still use it
            run_dir.parent.rmdir()
