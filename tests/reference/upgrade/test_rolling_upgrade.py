"""A running cluster of the previous release is upgraded one process at a time. The tests run in order."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.reference.servers import _program
from tests.reference.upgrade.programs import previous_windlass
from tests.support.pods import pod_manifest
from tests.support.stored import lost_values
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.busybox]
WORKLOADS = Path(__file__).with_name("workloads.yaml")
CURRENT = (sys.executable, "-m", "windlass.cli")
KINDS = "pods,deployments,replicasets,statefulsets,daemonsets,controllerrevisions,jobs,services,configmaps,pvc,pv"
PODS = 5
NAMED = ("--namespace=kube-public", "pod/named")
SECONDS = 180


class Cluster:
    def __init__(self, directory):
        self.data_dir = directory / "data"
        paths = {
            "HOME": directory,
            "WINDLASS_DATA_DIR": self.data_dir,
            "KUBECONFIG": self.data_dir / "admin.kubeconfig",
        }
        self._environment = os.environ | {name: str(path) for name, path in paths.items()}
        self.before = {}

    def run(self, *command, **options):
        options["cwd"] = self.data_dir.parent  # in a checkout, the first release would load that one's entry points
        done = subprocess.run(
            command, env=self._environment, capture_output=True, text=True, check=False, timeout=SECONDS, **options
        )
        assert done.returncode == 0, f"{command}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def kubectl(self, *arguments, **options):
        return self.run(_program("kubectl"), *arguments, **options)

    def objects(self):
        found = json.loads(self.kubectl("get", KINDS, "-o", "json"))["items"]
        return {f"{one['kind']}/{one['metadata']['name']}": one for one in found}

    def wait_ready(self, *selection):
        self.kubectl("wait", "--for=condition=Ready", f"--timeout={SECONDS}s", "pods", *selection)

    def program_of(self, process):
        pid = json.loads((self.data_dir / f"run/{process}.json").read_text())["pid"]
        return Path(Path(f"/proc/{pid}/cmdline").read_text().split("\0")[0])

    def check_workloads_are_undisturbed(self):
        """No object is replaced or added, no container restarts, and the Service responds."""
        assert identities(self.objects()) == identities(self.before)
        address = self.before["Service/web"]["spec"]["clusterIP"]
        assert self.run("curl", "-sS", "--noproxy", "*", "--max-time", "10", f"http://{address}/") == "hello"

    def check_a_pods_life(self):
        container = {"command": ["busybox", "sh", "-c", "echo started; exec busybox sleep 3600"]}
        pod = pod_manifest("new", image="host", container=container, terminationGracePeriodSeconds=1)
        self.kubectl("create", "-f", "-", input=json.dumps(pod))
        self.wait_ready("new")
        wait_until(lambda: self.kubectl("logs", "new") == "started\n")
        assert (
            self.kubectl(
                "exec", "new", "--", "busybox", "cat", "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
            )
            == "default"
        )
        self.kubectl("delete", "pod", "new")


def identities(objects):
    def containers(status):
        found = (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
        return [(one["containerID"], one["restartCount"]) for one in found]

    return {
        name: (
            one["metadata"]["uid"],
            one["metadata"].get("deletionTimestamp"),
            one.get("revision"),
            containers(one.get("status", {})),
        )
        for name, one in objects.items()
    }


@pytest.fixture(scope="module")
def previous(outside):
    return previous_windlass(outside)


@pytest.fixture(scope="module")
def cluster(previous, tmp_path_factory):
    running = Cluster(tmp_path_factory.mktemp("upgrade"))
    try:
        running.run(previous, "up", "--runtime", "process", "--node-name", "node1")
        running.kubectl("apply", "-f", WORKLOADS)
        wait_until(lambda: len(running.kubectl("get", "pods", "-o", "name").split()) == PODS, SECONDS)
        running.wait_ready("--all")
        for workload in ("deployment/web", "statefulset/db", "daemonset/logs"):
            running.kubectl("rollout", "status", workload)
        running.kubectl("wait", "--for=jsonpath={.status.ready}=1", "job/long")
        running.before = running.objects()
        yield running
    finally:
        running.run(*CURRENT, "down", "--purge", "--force", "--grace=0")


def test_the_new_api_server_serves_the_stored_objects_unchanged(cluster):
    cluster.run(*CURRENT, "restart", "apiserver")
    after = cluster.objects()
    assert {name: list(lost_values(obj, after[name])) for name, obj in cluster.before.items()} == {
        name: [] for name in after
    }
    cluster.check_workloads_are_undisturbed()


def test_the_previous_manager_and_agent_work_under_it(cluster, previous):
    programs = [cluster.program_of(name).parent == previous.parent for name in ("apiserver", "manager", "hostagent")]
    assert programs == [False, True, True]
    cluster.check_a_pods_life()
    cluster.check_workloads_are_undisturbed()


def test_the_previous_agent_works_under_the_new_manager(cluster, previous):
    cluster.run(*CURRENT, "restart", "manager")
    assert cluster.program_of("hostagent").parent == previous.parent
    cluster.check_a_pods_life()
    cluster.kubectl("scale", "statefulset/db", "--replicas=2")
    cluster.kubectl("rollout", "status", "statefulset/db")
    cluster.kubectl("scale", "statefulset/db", "--replicas=1")
    cluster.kubectl("delete", "pvc", "data-db-1")
    wait_until(lambda: cluster.objects().keys() == cluster.before.keys(), SECONDS)
    cluster.check_workloads_are_undisturbed()
    assert "forbidden" not in (cluster.data_dir / "logs/hostagent.log").read_text().lower()


def test_the_previous_agent_obeys_the_newest_field_of_a_pod(cluster):
    pod = pod_manifest("named", image="host", container={"command": ["busybox", "hostname"]}, restartPolicy="Never")
    pod["metadata"]["namespace"] = "kube-public"
    pod["spec"]["hostnameOverride"] = "other"
    cluster.kubectl("create", "-f", "-", input=json.dumps(pod))
    cluster.kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", f"--timeout={SECONDS}s", *NAMED)
    assert cluster.kubectl("logs", *NAMED) == "other\n"


def test_the_new_agent_adopts_every_container(cluster, previous):
    cluster.run(*CURRENT, "restart", "hostagent")
    assert cluster.program_of("hostagent").parent != previous.parent
    cluster.check_a_pods_life()
    cluster.check_workloads_are_undisturbed()


def test_the_new_agent_serves_the_log_of_that_finished_pod(cluster):
    assert cluster.kubectl("logs", *NAMED) == "other\n"


def test_the_same_manifests_start_no_rollout(cluster):
    cluster.kubectl("apply", "-f", WORKLOADS)
    cluster.kubectl("apply", "--server-side", "--force-conflicts", "-f", WORKLOADS)
    cluster.kubectl("label", "all", "--all", "upgraded=yes")
    for workload in ("deployment/web", "statefulset/db", "daemonset/logs"):
        cluster.kubectl("rollout", "status", workload)
    cluster.check_workloads_are_undisturbed()
