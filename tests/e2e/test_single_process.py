"""`up --single-process`. The tests run in order on one cluster, which starts with a process for each server."""

import json
import os
import urllib.request

import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.support.cluster import Cluster
from tests.support.containers import RUN, import_busybox
from tests.support.processes import kill
from tests.support.website import application
from windlass.apimachinery.names import MANAGER_USER
from windlass_cluster.processes import ProcessTable

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.busybox]
SERVERS = ("apiserver", "manager", "hostagent")
SERVE = ["sh", "-c", f"httpd -f -p 8000 -h /etc & {RUN}"]
LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/node1"
OF_THE_PROCESS = (
    "rest_client_",
    "workqueue_",
    "windlass_informer_",
    "windlass_reconcile",
    "windlass_events_dropped",
    "windlass_certificate_",
)
"""The metrics of the libraries that several servers use."""
PLUGIN = """
import asyncio
from pathlib import Path

from prometheus_client import Counter

import windlass
from windlass.logs import get_logger

STARTS = Counter("blocker_starts", "Registering this twice would fail")
ORDER = Path(__file__).with_name("block")


class Blocker:
    def __init__(self, context):
        pass

    async def run(self):
        while True:
            await asyncio.sleep(0.1)
            if ORDER.exists():
                ORDER.with_name("blocking").touch()
            while ORDER.exists():
                sum(range(100_000))


@windlass.hookimpl
def register_controllers():
    return [windlass.ControllerRegistration("blocker", Blocker)]


@windlass.hookimpl
def on_startup(process):
    get_logger(__name__).info("blocker_started", process=process)
"""


def families_in(text):
    """Leave out the times of creation, which appear with a metric's first value."""
    return {family.name for family in text_string_to_metric_families(text) if not family.name.endswith("_created")}


class Machine:
    def __init__(self, root):
        self.plugins = root / "plugins"
        self.plugins.mkdir()
        (self.plugins / "blocker.py").write_text(PLUGIN)
        environment = {**os.environ, "HOME": str(root), "KUBECONFIG": str(root / "data/admin.kubeconfig")}
        self.audit_log = root / "audit.log"
        config = root / "windlass.toml"
        config.write_text(f'[plugins.config.windlass-audit]\npath = "{self.audit_log}"')
        options = ["--no-single-process", "--plugins-dir", str(self.plugins), "--config", str(config)]
        self.cluster = Cluster(root / "data", 6443, environment, runtime="process", extra=options)

    def windlass(self, *arguments, check=True):
        return self.cluster.windlass(*arguments, "--data-dir", str(self.cluster.data_dir), check=check)

    def pids(self):
        table = ProcessTable(self.cluster.data_dir / "run", self.cluster.data_dir / "logs")
        return {record.pid for record in table.all() if record.running and record.name in SERVERS}

    def pods(self, app):
        return self.cluster.get("pods", "-l", f"app={app}")["items"]

    def containers(self):
        return {status["containerID"] for pod in self.pods("steady") for status in pod["status"]["containerStatuses"]}

    def metrics(self):
        """Return the names of the metrics that each server has values for."""
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            "http://127.0.0.1:10257/metrics"
        ) as page:
            texts = {"manager": page.read().decode()}
        texts["apiserver"] = self.cluster.kubectl("get", "--raw", "/metrics")
        texts["hostagent"] = self.cluster.kubectl("get", "--raw", "/api/v1/nodes/node1/proxy/metrics")
        return {name: families_in(text) for name, text in texts.items()}


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("single"))
    try:
        machine.cluster.up()
        import_busybox(machine.cluster)
        machine.cluster.create("default", *application("steady", 2, image="busybox:local", command=SERVE))
        machine.cluster.wait_rolled_out("default", "steady")
        machine.first_containers = machine.containers()
        machine.separate_metrics = machine.metrics()
        yield machine
    finally:
        machine.cluster.down("--purge", "--grace", "0")


def test_up_refers_a_running_cluster_to_restart(machine):
    assert "`windlass restart`" in machine.windlass("up", "--single-process", check=False).stderr


def test_a_restart_combines_the_servers(machine):
    for name in SERVERS:
        (machine.cluster.data_dir / f"logs/{name}.log").write_text("")
    assert machine.windlass("restart", "--single-process").stdout.splitlines() == [f"restarted {x}" for x in SERVERS]
    assert len(machine.pids()) == 1
    assert machine.containers() == machine.first_containers


def test_status_shows_every_server(machine):
    status = json.loads(machine.windlass("status", "-o", "json").stdout)
    assert [process["name"] for process in status["processes"] if process["running"]] == [*SERVERS, "supervisor"]
    assert [warning for warning in status["warnings"] if "restarted" in warning] == []


@pytest.mark.parametrize("name", SERVERS)
def test_a_plugin_starts_in_each_server_and_writes_to_its_log(machine, name):
    lines = (machine.cluster.data_dir / f"logs/{name}.log").read_text().splitlines()
    assert [json.loads(line)["process"] for line in lines if "blocker_started" in line] == [name]


def test_no_metric_is_missing_and_none_of_one_server_is_served_by_another(machine):
    shared = machine.metrics()
    for name, separate in machine.separate_metrics.items():
        assert separate - shared[name] == set()
        assert {family for family in shared[name] - separate if not family.startswith(OF_THE_PROCESS)} == set()


def test_the_audit_log_has_each_servers_own_identity(machine):
    machine.cluster.create("default", *application("audited", 1, image="busybox:local", command=SERVE))
    machine.cluster.wait_rolled_out("default", "audited")
    events = [json.loads(line) for line in machine.audit_log.read_text().splitlines() if "audited" in line]
    users = {event["userAgent"]: event["user"]["username"] for event in events}
    assert users["windlass-manager"] == MANAGER_USER
    assert users["windlass-hostagent"] == "system:node:node1"


def test_the_managers_watches_need_no_tcp(machine):
    (pid,) = machine.pids()
    connections = machine.cluster.run("ss", "--no-header", "--tcp", "--processes", "dport = :6443").stdout
    assert connections.count(f"pid={pid},") < 20  # the agent may have connected before the server was ready


def test_a_blocked_controller_stops_neither_the_lease_nor_the_probes(machine):
    cluster = machine.cluster
    pod = machine.pods("steady")[0]["metadata"]["name"]

    def is_ready():
        return cluster.get("pod", pod)["status"]["containerStatuses"][0]["ready"]

    (machine.plugins / "block").touch()
    try:
        cluster.wait((machine.plugins / "blocking").exists)
        renewed = cluster.request("GET", LEASE)["spec"]["renewTime"]
        cluster.kubectl("exec", pod, "--", "busybox", "killall", "httpd")
        cluster.wait(lambda: not is_ready())
        cluster.wait(lambda: cluster.request("GET", LEASE)["spec"]["renewTime"] != renewed)
    finally:
        (machine.plugins / "block").unlink()
    cluster.kubectl("exec", pod, "--", "httpd", "-p", "8000", "-h", "/etc")
    cluster.wait(is_ready)


def test_a_crash_during_a_rollout_loses_nothing(machine):
    cluster = machine.cluster
    cluster.create("default", *application("rolling", 4, image="busybox:local", command=SERVE))
    cluster.wait_rolled_out("default", "rolling")
    cluster.kubectl("set", "env", "deployment/rolling", "VERSION=2")
    cluster.wait(lambda: len(machine.pods("rolling")) > 4)
    (pid,) = machine.pids()
    kill(pid)
    cluster.wait(lambda: machine.pids() - {pid})
    cluster.wait(lambda: machine.windlass("status", check=False).returncode == 0)
    cluster.wait_rolled_out("default", "rolling")
    cluster.wait(lambda: len(machine.pods("rolling")) == 4)
    assert [pod["spec"]["containers"][0]["env"][0]["value"] for pod in machine.pods("rolling")] == ["2"] * 4
    assert len(machine.pids()) == 1
    assert machine.containers() == machine.first_containers


def test_a_stopped_cluster_remembers_the_option(machine):
    machine.windlass("down", "--keep-pods")
    assert machine.pids() == set()
    machine.windlass("up")
    assert len(machine.pids()) == 1


def test_a_restart_separates_the_servers(machine):
    machine.windlass("restart", "--no-single-process")
    assert len(machine.pids()) == 3
    assert machine.containers() == machine.first_containers
