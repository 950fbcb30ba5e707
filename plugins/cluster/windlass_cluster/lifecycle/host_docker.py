"""One Docker daemon per host, with its own data, sockets and containers, in the host's network namespace."""

import shutil
import socket
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass.plugin.hostfs import mounts
from windlass_cluster.hosts.simulated import Host, runtime_dir
from windlass_cluster.lifecycle.ready import wait_until
from windlass_cluster.processes import ProcessTable

STOP_SECONDS = 30


def process_name(host: Host) -> str:
    """Return the name of the daemon's process record."""
    return f"dockerd-{host.name}"


def socket_path(data_dir: DataDir, host: Host) -> Path:
    """Return the socket on which the host's daemon listens."""
    return runtime_dir(data_dir) / host.name / "docker.sock"


def check_possible(data_dir: DataDir) -> None:
    """Raise ConfigError if dockerd is not installed, or would put the data directory into mount options unescaped."""
    if found := sorted(set(str(data_dir.root)) & set(',"\\')):
        raise ConfigError(f"dockerd cannot keep images in a path with {found[0]!r}; use another --data-dir")
    if shutil.which("dockerd") is None:
        raise ConfigError("--runtime docker with --nodes starts a dockerd for each host, but dockerd is not installed")


def start(data_dir: DataDir, host: Host, processes: ProcessTable) -> str:
    """Start the host's daemon unless it runs, wait until it listens, and return its endpoint. Raises NotReadyError."""
    run_dir = runtime_dir(data_dir) / host.name
    run_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
    config = run_dir / "daemon.json"
    config.write_text("{}")  # ignore the machine's own daemon configuration
    path = socket_path(data_dir, host)
    space = runtime_dir(data_dir).name + "-" + host.name
    command = [
        "dockerd",
        f"--config-file={config}",
        f"--data-root={data_dir.docker(host.name)}",
        f"--exec-root={run_dir / 'exec'}",
        f"--pidfile={run_dir / 'docker.pid'}",
        f"--host=unix://{path}",
        f"--containerd-namespace={space}",
        f"--containerd-plugins-namespace={space}-plugins",
        "--bridge=none",
        # Pods do not use Docker's networks. With the defaults, the daemon would find the machine's firewalld on the system
        # bus and rewrite the rules of the machine's own Docker.
        "--iptables=false",
        "--ip6tables=false",
        "--ip-forward=false",
    ]
    processes.start(process_name(host), host.enter(command))
    wait_until(lambda: _listens(path), processes, process_name(host))
    return f"unix://{path}"


def _listens(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX) as probe:
        probe.settimeout(1)
        try:
            probe.connect(str(path))
        except OSError:
            return False
    return True


def stop(data_dir: DataDir, host: Host, processes: ProcessTable) -> None:
    """Stop the daemon if it runs, and remove its mounts. Its images are kept."""
    processes.stop(process_name(host), STOP_SECONDS)
    run_dir = runtime_dir(data_dir) / host.name
    for directory in (data_dir.docker(host.name), run_dir):
        mounts.unmount_all(str(directory))
    shutil.rmtree(run_dir, ignore_errors=True)
    if run_dir.parent.is_dir() and not any(run_dir.parent.iterdir()):
        run_dir.parent.rmdir()
