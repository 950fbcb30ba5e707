"""A training that is interrupted in every way ends like one that was not."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.cluster import Cluster
from tests.support.python_images import write_files
from tests.support.queues import job, queue
from tests.support.run_user import Attached, RunUser
from windlass.testing.ports import free_port

pytestmark = [pytest.mark.root, pytest.mark.busybox]

FILES = {
    "requirements.txt": "",
    ".gitignore": "checkpoints/\n",
    "training.py": Path(__file__).with_name("training.py").read_text(),
    "job.sh": 'python training.py "$@" &\necho $! >/tmp/pid\nwait $!\n',
}
PAUSES = ("10", "20", "30", "40", "50")


@pytest.fixture
def user(tmp_path):
    """The user of a cluster that no other test shares, since its node is drained and filled."""
    environment = os.environ | {"KUBECONFIG": str(tmp_path / "data/admin.kubeconfig")}
    cluster = Cluster(tmp_path / "data", free_port(), environment, runtime="process")
    try:
        cluster.up()
        cluster.wait_untainted()
        urgent = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "urgent"}}
        cluster.apply("", urgent | {"value": 1000})
        cluster.apply("", queue("borrower"))
        cluster.apply("", queue("owner", guaranteed={"cpu": "1000"}))
        with cluster.temporary_namespace() as namespace:
            user = RunUser(cluster, namespace, tmp_path)
            user.environment.pop("TEST_FORK_SERVER", None)  # SIGKILL must reach the command itself
            yield user
    finally:
        cluster.down("--purge")


def take_the_node(user, name, queue_name="", **spec):
    """Submit a Job that needs all CPUs, and wait until it has run."""
    cluster = user.cluster
    cpus = cluster.get("node", "node1")["status"]["allocatable"]["cpu"]
    rival = job(name, queue_name, cpu=cpus, pod=spec)
    image = user.running_pod()["spec"]["containers"][0]["image"]
    rival["spec"]["template"]["spec"]["containers"][0] |= {"image": image, "command": ["true"]}
    cluster.create(user.namespace, rival)
    cluster.wait(lambda: cluster.get("job", name, "-n", user.namespace).get("status", {}).get("succeeded"))


def test_a_time_limit_a_drain_two_preemptions_and_a_killed_client_change_no_weight(user, tmp_path):
    local = write_files(tmp_path / "local", FILES)
    subprocess.run([sys.executable, "training.py"], cwd=local, check=True)
    project = write_files(tmp_path / "project", FILES)
    cluster = user.cluster

    def start(*command):
        return Attached.started(command, project, user.environment, tmp_path / "log")

    with start(*user.run, "--time=40s", "sh", "job.sh", *PAUSES) as client:
        client.wait_for("waiting after step 10")
        client.wait_for("was stopped at its time limit")
        assert client.exit_code() != 0

    with start(*user.run, "--cpus=0.5", "--queue=borrower", "sh", "job.sh", *PAUSES) as client:
        client.wait_for("waiting after step 20")
        cluster.windlass("drain", "node1", "--delete-emptydir-data")
        cluster.windlass("uncordon", "node1")
        client.wait_for("was evicted")

        client.wait_for("waiting after step 30")
        take_the_node(user, "urgent", priorityClassName="urgent")
        client.wait_for("was preempted")

        client.wait_for("waiting after step 40")
        take_the_node(user, "owner", "owner")
        client.wait_for('because Queue "owner" needs')

        client.wait_for("waiting after step 50")
        client.process.kill()

    pod = user.running_pod()["metadata"]
    # The container may exit before `exec` has returned.
    cluster.run(*user.windlass, "exec", pod["name"], "--", "sh", "-c", "kill -USR1 $(cat /tmp/pid)", check=False)
    with start(*user.windlass, "runs", "attach", pod["labels"]["job-name"]) as client:
        assert client.exit_code() == 0, client.log.read_text()

    # A training that started again would reach the same weights, but repeat its losses.
    for name in ("weights.json", "losses.csv"):
        assert (project / name).read_text() == (local / name).read_text()
