"""What the benchmarks share: an API server of their own, the load generator, and the cost of a process."""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.datadir import DataDir
from windlass_cluster.cluster import Cluster, issue_identities

HERE = Path(__file__).parent
HOST = "127.0.0.1"
ROUNDS = int(os.environ.get("BENCH_ROUNDS", "3"))
START_SECONDS = 300
WINDLASS = (sys.executable, "-m", "windlass.cli")


def free_port():
    with socket.socket() as probe:
        probe.bind((HOST, 0))
        return probe.getsockname()[1]


def load(**job):
    """Run `load.py` in a process of its own and return its results."""
    done = subprocess.run(
        [sys.executable, HERE / "load.py"],
        input=json.dumps(job),
        text=True,
        capture_output=True,
        timeout=300,
        check=False,
    )
    if done.returncode:
        raise RuntimeError(done.stderr[-2000:])
    return json.loads(done.stdout)


def clean_up_on_sigterm():
    """Make SIGTERM stop the servers, as Ctrl-C does."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)


class Process:
    """A server that runs in `directory`, with its log there. Leaving the context kills it and its children."""

    def __init__(self, name, command, directory):
        self.name = name
        self.log = directory / f"{name}.log"
        self._command = [str(word) for word in command]
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_error):
        self.kill()

    def start(self):
        self.started_at = self.ready_at = time.monotonic()
        with self.log.open("a") as log:
            self._process = subprocess.Popen(
                self._command, cwd=self.log.parent, stdout=log, stderr=log, process_group=0
            )

    def kill(self):
        if self._process.returncode is None:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()

    def wait_until(self, condition):
        deadline = time.monotonic() + START_SECONDS
        while not condition():
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"{self.name} did not start:\n{self.log.read_text()[-2000:]}")
            time.sleep(0.05)
        self.ready_at = time.monotonic()

    def pids(self):
        """Return the process and its direct children, such as gunicorn's workers."""
        pid = self._process.pid
        return [pid, *map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())]

    def cpu_seconds(self):
        return sum(map(cpu_seconds, self.pids()))

    def written_bytes(self):
        return sum(map(written_bytes, self.pids()))

    def memory_mb(self):
        return sum(memory_kib(pid, "Pss") for pid in self.pids()) / 1024


def written_bytes(pid):
    """Return the bytes that a process has written to storage."""
    counters = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(counters["write_bytes"])


def cpu_seconds(pid):
    """Return the user and system time of a process."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_kib(pid, field):
    """Return the Pss or Rss of a process."""
    lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"{field}:"))


@contextmanager
def api_server(store, program=WINDLASS):
    """Run an API server in a new data directory. Yield its process, that directory and its port."""
    with tempfile.TemporaryDirectory(prefix="windlass-bench-") as name:
        data_dir = DataDir(Path(name))
        port = free_port()
        data_dir.prepare()
        issue_identities(data_dir, Cluster(store, "hollow", port, "bench", HOST, "10.244.0.0/24"))
        command = [*program, "apiserver", "--data-dir", name, "--store", store, "--bind", f"{HOST}:{port}"]
        with Process("apiserver", command, data_dir.root) as process:
            tls = admin_context(data_dir)
            process.wait_until(lambda: fetch(f"https://{HOST}:{port}", "/readyz", tls)[0] == 200)
            yield process, data_dir, port


@contextmanager
def windlass(store):
    """Run an API server. Yield the arguments of `load` that reach it."""
    with api_server(store) as (_, data_dir, port):
        files = {"ca": "ca.crt", "cert": "admin.crt", "key": "admin.key"}
        yield {"host": HOST, "port": port, **{key: str(data_dir.root / "pki" / name) for key, name in files.items()}}
