"""docs/operate/high_availability.md on three machines that are network namespaces, while a StatefulSet with a volume runs."""

import json
import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from tests.apps.guide import ROOT
from tests.support import interrupt
from tests.support.cluster import Cluster
from tests.support.containers import import_busybox, main_processes, marked_command
from tests.support.waiting import wait_until
from tests.support.writer import Writer

pytestmark = [
    pytest.mark.root,
    pytest.mark.zookeeper,
    pytest.mark.busybox,
    pytest.mark.nginx,
    pytest.mark.timeout(3600),
]
SCRIPT = str(ROOT / "examples/high-availability/machines")
SUBNET = "198.18.77"
ROLE = "node-role.kubernetes.io/control-plane"
CONVERSION = "windlass_cluster.growth.conversion:Conversion"
DEMOTION = "windlass_cluster.growth.demotion:Demotion"
COMMANDS = "windlass_cluster.commands"
DURING_COPY = "windlass.store.backup.transfer:_apply"
INTERRUPTIONS = [
    *((f"{CONVERSION}.{step}", "SIGKILL") for step in ("prepare", "check", "pause", "copy", "commit")),
    *((DURING_COPY, how) for how in ("SIGKILL", "SIGINT", "error")),
]


class Machine(Cluster):
    """A machine of the example script. Its `windlass` commands run on it."""

    def __init__(self, number, environment):
        self.number, self.name, self.address = str(number), f"machine{number}", f"{SUBNET}.{number}"
        self.options = ("--node-name", self.name, "--runtime", "process")
        self.enter = (SCRIPT, "exec", self.number)
        data_dir = Path(environment["DIR"], self.number, "windlass")
        super().__init__(data_dir, 6443, environment, runtime="process")

    def windlass(self, *arguments, check=True):
        return self.run(*self.enter, "windlass", *arguments, check=check, timeout=900)

    def interrupted(self, step, how, *arguments):
        return [*self.enter, sys.executable, "-P", interrupt.__file__, step, how, *arguments]

    def interrupt(self, step, how, *arguments):
        """Run a command that is interrupted before a step."""
        done = self.run(*self.interrupted(step, how, *arguments), check=False, timeout=900)
        assert done.returncode, done.stdout
        assert interrupt.MESSAGE in done.stderr, done.stderr

    def lose_power_before(self, step, *arguments):
        """Power the machine off while a command is at a step, and boot it again."""
        command = self.interrupted(step, "pause", *arguments)
        with subprocess.Popen(command, env=self.environment, stderr=subprocess.PIPE, text=True) as paused:
            assert any(interrupt.MESSAGE in line for line in paused.stderr)
            self.power("kill")
        self.power("start")

    def stop_member(self):
        table = f"ProcessTable(Path({str(self.data_dir / 'run')!r}), Path({str(self.data_dir / 'logs')!r}))"
        imports = "from pathlib import Path; from windlass_cluster.processes import ProcessTable"
        self.run(*self.enter, sys.executable, "-c", f"{imports}; {table}.stop('zookeeper', 20)")

    def power(self, verb):
        self.run(SCRIPT, verb, self.number, timeout=900)

    def join_command(self, *options):
        return self.windlass("token", "create", *options).stdout.split()[1:]

    @property
    def store_in_use(self):
        return json.loads((self.data_dir / "cluster.json").read_text())["store"]

    def control_planes(self):
        return [node["metadata"]["name"] for node in self.get("nodes", "-l", ROLE)["items"]]

    def private_keys(self):
        files = (path for path in self.data_dir.rglob("*") if path.is_file() and "agent" not in path.parts)
        secrets = (b"PRIVATE KEY", b"client-key-data")
        found = (path for path in files if "state.db" not in path.name and any(map(path.read_bytes().count, secrets)))
        return {path.name for path in found if "ingress" not in path.parts}


class Keeper:
    """A StatefulSet on one machine, whose pod counts its starts in a volume and serves that count."""

    def __init__(self, machine, control_plane):
        self.name = f"keeper{machine.number}"
        self._machine, self._marker = machine, f"{self.name}-{os.getpid()}"
        manifest = control_plane.data_dir.with_name(f"{self.name}.json")
        manifest.write_text(json.dumps(self._stateful_set()))
        control_plane.windlass("apply", "-f", str(manifest), "--wait")
        self.processes = wait_until(lambda: main_processes(self._marker))

    def _stateful_set(self):
        script = "echo started >>/data/index.html; httpd -f -p 8080 -h /data; exit"
        container = {
            "name": "main",
            "image": "busybox:local",
            "command": marked_command(self._marker, script),
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        }
        pod = {"nodeSelector": {"kubernetes.io/hostname": self._machine.name}, "containers": [container]}
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Mi"}}}
        spec = {
            "serviceName": self.name,
            "selector": {"matchLabels": {"app": self.name}},
            "template": {"metadata": {"labels": {"app": self.name}}, "spec": pod},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
        }
        return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": self.name}, "spec": spec}

    def assert_untouched(self, control_plane):
        """Check the process, the status and the volume. The request crosses the pod network from the control plane."""
        assert main_processes(self._marker) == self.processes
        control_plane.wait_ready("default", f"{self.name}-0")
        (container,) = control_plane.get("pod", f"{self.name}-0")["status"]["containerStatuses"]
        assert container["restartCount"] == 0
        page = f"/api/v1/namespaces/default/pods/{self.name}-0:8080/proxy/"
        control_plane.wait(lambda: control_plane.api.send("GET", page) == (200, "started\n"))


@pytest.fixture
def machines(tmp_path):
    environment = {
        **os.environ,
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "HOME": str(tmp_path),
        "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1",
        "NAME": f"wlgr{os.getpid()}",
        "DIR": str(tmp_path / "machines"),
    }
    made = [Machine(number, environment) for number in (1, 2, 3)]
    try:
        made[0].run(SCRIPT, "create")
        yield made
    finally:
        for log in sorted(tmp_path.glob("machines/*/windlass/logs/*.log")):
            print(f"--- {log}\n{log.read_text(errors='replace')[-2000:]}")
        with suppress(AssertionError):  # there is nothing to remove if `create` has failed
            made[0].run(SCRIPT, "down")


def assert_ingress_serves(machine):
    assert f"http://{machine.address}" in machine.windlass("status").stdout


def assert_no_node_was_lost(machine):
    assert not [node for node in machine.get("nodes")["items"] if node["spec"].get("taints")]
    assert "NodeNotReady" not in {event["reason"] for event in machine.get("events", "--all-namespaces")["items"]}


def test_a_sqlite_cluster_grows_to_three_control_planes_and_shrinks_without_a_pod_restart(machines):
    first, second, third = machines
    first.windlass("up", *first.options, "--ingress")
    import_busybox(first)
    keepers = [Keeper(first, first)]
    assert "windlass convert --node-ip" in first.windlass("token", "create", "--control-plane", check=False).stderr

    first.windlass("convert", "--node-ip", first.address)
    second.windlass(*first.join_command(), *second.options)
    import_busybox(first)
    keepers.append(Keeper(second, first))
    with Writer(first.data_dir) as writer:
        join = first.join_command("--control-plane")
        second.interrupt(f"{COMMANDS}.join:start", "SIGKILL", *join)
        second.windlass(*join)  # a promotion needs none of the worker's options
        third.windlass(*join, *third.options)
        writer.wait_for_write()
    assert third.control_planes() == ["machine1", "machine2", "machine3"]
    writer.check(third.api)
    for keeper in keepers:
        keeper.assert_untouched(third)
    assert_ingress_serves(first)
    assert_no_node_was_lost(third)

    for step in ("stop_control_plane", "update_node", "commit"):
        first.interrupt(f"{DEMOTION}.{step}", "SIGKILL", "demote")
    for step in ("restart_as_worker", "delete_keys"):
        first.interrupt(f"{COMMANDS}.growth:{step}", "SIGKILL", "demote")
    assert "machine1 is a worker" in first.windlass("demote").stdout
    assert first.private_keys() == {"node-machine1.key", "node-machine1.kubeconfig"}
    assert not list(first.data_dir.glob("zookeeper*"))
    assert_ingress_serves(first)
    first.windlass(*second.join_command(), *first.options)  # as any worker, it can join again

    members = json.loads(second.windlass("status", "-o", "json", check=False).stdout)["zookeeper"]["members"]
    roles = {one["name"]: one["role"] for one in members}
    voter, observer = (third, second) if roles["machine2"] == "observer" else (second, third)
    observer.stop_member()
    assert "would lose its quorum" in voter.windlass("demote", check=False).stderr
    observer.windlass("up")
    voter.windlass("demote")
    assert observer.control_planes() == [observer.name]
    assert "only control plane" in observer.windlass("demote", check=False).stderr

    first.windlass(*observer.join_command("--control-plane"))
    assert first.control_planes() == ["machine1", observer.name]
    writer.check(first.api)
    for keeper in keepers:
        keeper.assert_untouched(first)


def test_a_conversion_that_is_interrupted_at_any_step_loses_nothing(machines):
    first, worker, _ = machines
    first.windlass("up", *first.options)
    first.windlass("up", "--node-ip", first.address)
    worker.windlass(*first.join_command(), *worker.options)
    import_busybox(first)
    keeper = Keeper(worker, first)
    with Writer(first.data_dir) as writer:
        for step, how in INTERRUPTIONS:
            first.interrupt(step, how, "convert")
            writer.wait_for_write()
            assert first.store_in_use == "sqlite"
        assert_no_node_was_lost(first)
        first.lose_power_before(f"{CONVERSION}.commit", "convert")
        writer.wait_for_write()
        assert first.store_in_use == "sqlite"
        assert "zookeeper" not in first.windlass("status").stdout

        first.lose_power_before(f"{COMMANDS}.growth:retire_database", "convert")
        writer.wait_for_write()
        assert first.store_in_use == "zookeeper"
        assert f"{first.data_dir}/store-backups/before-conversion-" in first.windlass("convert").stdout
        assert not list(first.data_dir.glob("state.db*"))
        writer.wait_for_write()
    writer.check(first.api)
    keeper.assert_untouched(first)
