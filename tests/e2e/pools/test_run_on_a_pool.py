"""`windlass run` on an empty pool gets a machine, finishes and gives it back. The machines are network namespaces."""

import os
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import dataclass
from ipaddress import ip_address
from pathlib import Path

import pytest

from tests.support.addons import build_wheel
from tests.support.run_user import Attached, RunUser
from tests.support.sites import simulated_internet
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.busybox]

VENDOR = str(Path(__file__).with_name("vendor"))
POOLS = "/apis/pools.windlass.dev/v1/machinepools"
JOB = "import pathlib\npathlib.Path('out').mkdir(exist_ok=True)\npathlib.Path('out/answer').write_text(str(6 * 7))\n"


@dataclass
class Story:
    """What happened between the start of the run and the deletion of its machine."""

    cluster: object
    vendor_dir: Path
    project: Path
    nodes_of_the_run: set


def vendor_environment(internet, control_plane, vendor_dir):
    inherited = {name: value for name, value in os.environ.items() if name.startswith(("PYTHON", "WINDLASS"))}
    return inherited | {
        "VENDOR_DIR": str(vendor_dir),
        "PYTHON": sys.executable,
        "ROUTER": internet.router.namespace,
        "LAN": control_plane.site,
        "GATEWAY": control_plane.gateway,
        "ADDRESS": str(ip_address(control_plane.address) + 1),
    }


def pool_manifest(environment):
    settings = {verb: [VENDOR, verb] for verb in ("create", "delete", "list")}
    provider = {"name": "command", "settings": {**settings, "environment": environment}, "listDelaySeconds": 0}
    spec = {
        "provider": provider,
        "maximum": 1,
        "resources": {"cpu": "2", "memory": "2Gi"},
        "labels": {"size": "large"},
        "idleSeconds": 1,
        "joinOptions": ["--runtime=process"],
    }
    return {"apiVersion": "pools.windlass.dev/v1", "kind": "MachinePool", "metadata": {"name": "batch"}, "spec": spec}


@contextmanager
def removing_leftovers(vendor_dir, environment):
    """After a failure, print the logs and delete the machines that the pool has not."""
    try:
        yield
    finally:
        logs = ["console", "data/*/logs/hostagent.log", "../cp/logs/manager.log"]
        for path in (path for pattern in logs for path in vendor_dir.glob(pattern)):
            print(f"--- {path}", *path.read_text(errors="replace").splitlines()[-30:], sep="\n")
        for machine in vendor_dir.glob("*.batch/*"):
            names = {"POOL_CLUSTER": machine.parent.stem, "POOL_NAME": "batch", "MACHINE_NAME": machine.name}
            subprocess.run([VENDOR, "delete"], env=os.environ | environment | names, check=False, timeout=300)


def wait_unschedulable(cluster, run):
    """Return the time at which the last request began that found no unschedulable pod. It became one after that."""
    before = time.time()

    def is_unschedulable():
        nonlocal before
        assert run.process.poll() is None, run.log.read_text()
        started = time.time()
        conditions = [one for pod in pods(cluster) for one in pod["status"].get("conditions", ())]
        if any(condition.get("reason") == "Unschedulable" for condition in conditions):
            return True
        before = started
        return False

    wait_until(is_unschedulable, timeout=300, interval=0.05, details=run.log.read_text)
    return before


def pods(cluster):
    return cluster.get("pods", "-n", "default")["items"]


def pool_status(cluster):
    return cluster.request("GET", f"{POOLS}/batch").get("status", {})


def run_job(cluster, project, vendor_dir):
    """Run the job to its end, and return the nodes that its pods were on."""
    user = RunUser(cluster, "default", project.parent)
    (project / "job.py").write_text(JOB)
    command = [*user.run, "--node-selector=size=large", "--output=out", "job.py"]
    nodes = set()

    def has_exited():
        nodes.update(pod["spec"]["nodeName"] for pod in pods(cluster) if pod["spec"].get("nodeName"))
        return run.process.poll() is not None

    with Attached.started(command, project, user.environment, project.parent / "run.log") as run:
        unschedulable = wait_unschedulable(cluster, run)
        wait_until(
            has_exited, timeout=300, interval=0.2, details=lambda: run.log.read_text() + str(pool_status(cluster))
        )
        print(run.log.read_text())
        assert run.exit_code() == 0
    called = float((vendor_dir / "created").read_text().split()[0])
    print(f"from the unschedulable pod to the command `create`: at most {called - unschedulable:.2f} s")
    return nodes


@pytest.fixture(scope="module")
def story(tmp_path_factory):
    root = tmp_path_factory.mktemp("pool")
    vendor_dir, project = root / "vendor", root / "project"
    project.mkdir()
    wheel = build_wheel("pools", root)
    with simulated_internet(root) as internet:
        control_plane = internet.server("cp")
        cluster = internet.start(control_plane)
        cluster.windlass("plugins", "install", "--cluster", str(wheel), "--no-index", "--settle-seconds=0")
        environment = vendor_environment(internet, control_plane, vendor_dir)
        with removing_leftovers(vendor_dir, environment):
            cluster.request("POST", POOLS, pool_manifest(environment))
            wait_until(lambda: pool_status(cluster).get("cluster"))
            nodes = run_job(cluster, project, vendor_dir)
            wait_until(lambda: not pool_status(cluster).get("machines"), 300, details=lambda: str(pool_status(cluster)))
            yield Story(cluster, vendor_dir, project, nodes)


def test_the_run_returns_its_result(story):
    assert (story.project / "out/answer").read_text() == "42"


def test_it_ran_on_a_machine_of_the_pool(story):
    (node,) = story.nodes_of_the_run
    assert node.startswith("batch-")


def test_the_first_boot_data_ran_to_its_end(story):
    assert "first boot succeeded" in (story.vendor_dir / "console").read_text()


def test_one_machine_was_created(story):
    assert len((story.vendor_dir / "created").read_text().split()) == 1


def test_no_machine_is_left(story):
    assert list(story.vendor_dir.glob("*.batch/*")) == []


def test_no_node_is_left(story):
    assert [node["metadata"]["name"] for node in story.cluster.get("nodes")["items"]] == ["cp"]


def test_no_token_is_left(story):
    secrets = story.cluster.get("secrets", "-n", "kube-system")["items"]
    assert [secret for secret in secrets if secret["type"] == "bootstrap.kubernetes.io/token"] == []


@pytest.mark.parametrize("kind", ["persistentvolumes", "persistentvolumeclaims"])
def test_no_volume_is_left(story, kind):
    assert story.cluster.get(kind, "-n", "default")["items"] == []
