"""The cluster that seeds share, whose servers any of them may kill."""

import os
import threading
from contextlib import contextmanager
from http.client import HTTPException

from tests.support.admin_client import AdminClient
from tests.support.cluster import Cluster
from tests.support.containers import import_busybox
from tests.support.processes import kill
from tests.support.simulator.releases.checks import REFERENCE
from tests.support.waiting import wait_until
from windlass.cli.local.datadir import DataDir
from windlass.testing.ports import free_port
from windlass_cluster.processes import ProcessTable


class RepeatingClient(AdminClient):
    """Repeats the requests that a killed API server has dropped. Each thread needs its own."""

    def send(self, method, path, body=None, **headers):
        send = super().send

        def response():
            try:
                status, text = send(method, path, body, **headers)
            except OSError, HTTPException:
                return None
            return None if status == 503 else (status, text)

        return wait_until(response, interval=0.2)

    def list(self, kind, namespace):
        return self.request("GET", self.path(kind, namespace))["items"]


class SharedCluster:
    def __init__(self, cluster):
        self.cluster = cluster
        self.api_server_kills = 0
        self._killing = threading.Lock()

    def client(self):
        return RepeatingClient(DataDir(self.cluster.data_dir))

    def crash(self, name):
        """Send SIGKILL to a server, and start it again. After several kills, the supervisor would wait for 30 s."""
        data_dir = self.cluster.data_dir
        with self._killing:
            processes = ProcessTable(data_dir / "run", data_dir / "logs")
            record = processes.get(name)
            self.api_server_kills += name == "apiserver"
            processes.release(name)
            kill(record.pid)
            processes.start(name, record.command, record.variables)
            processes.keep_running(name)
            processes.disconnect()


@contextmanager
def shared_cluster(root):
    """Start a cluster with the default settings and the process runtime."""
    data_dir = root / "data"
    environment = os.environ | {"KUBECONFIG": str(data_dir / "admin.kubeconfig"), "HOME": str(root)}
    cluster = Cluster(data_dir, free_port(), environment, runtime="process")
    try:
        cluster.up()
        cluster.wait_untainted()
        import_busybox(cluster)
        cluster.create("", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": REFERENCE}})
        yield SharedCluster(cluster)
    finally:
        for log in (data_dir / "logs").glob("*.log"):
            (root / log.name).write_bytes(log.read_bytes())
        cluster.down("--purge")
