"""A cluster that serves the Deployment `webapp` under traffic, and routine operations that its clients must not notice."""

from contextlib import contextmanager

from tests.support.containers import RUN
from tests.support.processes import kill
from windlass_cluster.processes import ProcessTable
from windlass_network.ingress.config.layout import WORKING_DIRECTORY
from windlass_network.ingress.process import find_members
from windlass_network.ingress.workers import OLD_WORKER_TITLE

PROCESSES = ("apiserver", "manager", "hostagent", "ingress", "supervisor")
FAILURES_SHOWN = 20
NGINX_WORKERS = 2


class Website:
    def __init__(self, cluster, traffic):
        self.cluster, self.traffic = cluster, traffic
        self.first_certificate = traffic.certificate()

    @contextmanager
    def undisturbed_by(self, operation, *, replaces_pods=False):
        """Fail if a request fails or a stream is cut during the block. Only the streams of a replaced pod may end."""
        self.traffic.operation = f"during {operation}"
        before = self.containers()
        try:
            yield
            self.wait_settled("webapp")
            self.traffic.wait_for_exchanges(2)  # the first may have begun before the operation finished
        except AssertionError as error:
            error.add_note(_report(operation, self.traffic.take_failures()))
            raise
        finally:
            self.traffic.operation = f"after {operation}"
        after = self.containers()
        replaced = before.keys() - after.keys() if replaces_pods else set()
        failures = [failure for failure in self.traffic.take_failures() if failure.pod not in replaced]
        if failures:
            raise AssertionError(_report(operation, failures))
        restarted = [pod for pod in before.keys() - replaced if after.get(pod) != before[pod]]
        assert not restarted, f"{operation} restarted or removed the pods {restarted}"

    def pods(self, app):
        return self.cluster.get("pods", "-l", f"app={app}")["items"]

    def containers(self):
        """Return the container IDs of the application's and the database's pods, by pod name."""
        return {
            pod["metadata"]["name"]: [one.get("containerID") for one in pod["status"].get("containerStatuses", ())]
            for pod in self.pods("webapp") + self.pods("database")
        }

    def wait_settled(self, app):
        """Wait until a Deployment is rolled out, and its old pods no longer exist."""
        self.cluster.wait_rolled_out("default", app)
        self.cluster.wait(lambda: not any("deletionTimestamp" in pod["metadata"] for pod in self.pods(app)))

    def windlass(self, *arguments, check=True):
        return self.cluster.windlass(*arguments, "--data-dir", str(self.cluster.data_dir), check=check)

    def roll_out(self, app):
        self.cluster.kubectl("rollout", "restart", f"deployment/{app}")
        self.wait_settled(app)

    def processes(self):
        """Return the IDs of Windlass's running processes, by name."""
        table = ProcessTable(self.cluster.data_dir / "run", self.cluster.data_dir / "logs")
        found = {record.name: record.pid for record in table.all() if record.running}
        if supervisor := table.supervisor_pid():
            found["supervisor"] = supervisor
        table.disconnect()
        return found

    def kill(self, name):
        """Send SIGKILL to one of Windlass's processes, and wait until the cluster has recovered by itself."""
        pid = self.processes()[name]
        kill(pid)
        self.cluster.wait(lambda: self.processes().get(name, pid) != pid)
        self.cluster.wait(lambda: self.windlass("status", check=False).returncode == 0)


def wait_reloaded(cluster):
    """Wait until nginx's old workers accept no connection. They serve the previous certificate beside the new ones."""
    prefix = cluster.data_dir / "ingress/nginx"

    def accepting():
        members = find_members(prefix, prefix / WORKING_DIRECTORY)
        return [one for one in members if not one.is_master and not one.title.startswith(OLD_WORKER_TITLE)]

    cluster.wait(lambda: len(accepting()) == NGINX_WORKERS)


def application(name, replicas, **container):
    """Return a Deployment whose pods listen on port 8000, and a Service for it."""
    labels, metadata = {"app": name}, {"name": name}
    probe = {"tcpSocket": {"port": 8000}, "periodSeconds": 1, "timeoutSeconds": 60}
    ports = [{"name": "http", "port": 80, "targetPort": 8000}]
    pod = {
        "metadata": {"labels": labels},
        "spec": {"containers": [{"name": "main", "readinessProbe": probe, **container}]},
    }
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": pod}
    return [
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec},
        {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"selector": labels, "ports": ports}},
    ]


def other_application(image, server):
    """Return the objects of a second application behind the same ingress. `server` is a shell command."""
    backend = {"service": {"name": "other", "port": {"name": "http"}}}
    rule = {"host": "other.example.com", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    return [
        *application("other", 1, image=image, command=["sh", "-c", f"{server} & {RUN}"]),
        {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "Ingress",
            "metadata": {"name": "other"},
            "spec": {"rules": [rule]},
        },
    ]


def _report(operation, failures):
    lines = [
        f"{len(failures)} failed requests or cut connections by the end of {operation}",
        *failures[:FAILURES_SHOWN],
    ]
    return "\n  ".join(map(str, lines))
