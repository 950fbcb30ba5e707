"""A cluster from `windlass up`, and the CPU time that a command and the servers take."""

import os
import resource
import subprocess
import sys
import tempfile
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from harness.cpu_time import PROGRAMS, TICKS, children_of, pids_of

from tests.support.cluster import Cluster
from windlass.cli.local.datadir import DataDir
from windlass.testing.netns import private_network

WINDLASS = Path(sys.executable).with_name("windlass")


@contextmanager
def running_cluster(runtime="process", options=()):
    """Yield a cluster in a network namespace of its own. The parent of its data directory is for the caller's files."""
    with private_network(), tempfile.TemporaryDirectory(prefix="windlass-bench-") as temporary, ExitStack() as stack:
        home = Path(temporary)
        environment = os.environ | {
            "WINDLASS_DATA_DIR": f"{home}/data",
            "WINDLASS_LOG_ROOT": f"{home}/log",
            "KUBECONFIG": f"{home}/data/admin.kubeconfig",
            "KUBECACHEDIR": f"{home}/cache",
        }
        environment.pop("PYTHONDONTWRITEBYTECODE", None)
        cluster = Cluster(home / "data", 6443, environment, runtime=runtime, extra=list(options))
        stack.callback(cluster.down, "--purge")
        cluster.up()
        yield cluster


def servers_of(cluster):
    return [pid for program in PROGRAMS for pid in pids_of(DataDir(cluster.data_dir), program)]


def cpu_ms_of(pids):
    """Return the CPU time of some processes so far, with that of their running and reaped descendants."""
    found = set()
    pending = list(pids)
    while pending:
        pid = pending.pop()
        if pid not in found:
            found.add(pid)
            pending += children_of(pid)
    ticks = 0
    for pid in found:
        with suppress(OSError):  # it has exited
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            ticks += sum(map(int, fields[11:15]))
    return ticks * 1000 / TICKS


def command_cpu_ms(*command, servers=(), **options):
    """Run a command, with the options of `subprocess.run`. Return the CPU time that it and the servers take."""

    def used():
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return (usage.ru_utime + usage.ru_stime) * 1000 + cpu_ms_of(servers)

    before = used()
    done = subprocess.run(command, capture_output=True, check=False, **options)
    if done.returncode:
        raise RuntimeError(f"{' '.join(map(str, command))}: {(done.stdout + done.stderr).decode()}")
    return used() - before
