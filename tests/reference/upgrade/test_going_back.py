"""The way back in docs/operate/upgrading.md, for a cluster with an ingress, a volume and running pods."""

import json
import shlex
from pathlib import Path

import pytest

from tests.reference.upgrade.programs import previous_windlass
from tests.reference.upgrade.test_rolling_upgrade import CURRENT, SECONDS, Cluster
from tests.support.manual import script_of, sections
from tests.support.waiting import wait_until
from windlass_cluster.images.busybox import IMAGE, busybox_archive

pytestmark = [pytest.mark.root, pytest.mark.busybox, pytest.mark.nginx]
WORKLOADS = Path(__file__).with_name("going_back.yaml")
OPTIONS = ("--runtime", "process", "--node-name", "node1", "--node-ip", "198.18.78.1", "--ingress")


@pytest.fixture
def cluster(tmp_path):
    cluster = Cluster(tmp_path)
    cluster.run("ip", "address", "add", "198.18.78.1/32", "dev", "lo")
    yield cluster
    cluster.run("ip", "address", "delete", "198.18.78.1/32", "dev", "lo")


def page(cluster):
    """Return the volume's file, once the ingress serves it. The pod appends a line each time it starts."""

    def fetch():
        text = cluster.run("sh", "-c", "curl -sf --noproxy '*' --max-time 10 http://198.18.78.1/starts || true")
        return text.split()

    return wait_until(fetch, SECONDS)


def start(cluster, program):
    cluster.run(*program, "up", *OPTIONS)
    cluster.kubectl("apply", "-f", WORKLOADS)
    assert page(cluster) == ["started"]


def test_the_previous_release_runs_on_the_same_data(cluster, outside, tmp_path):
    previous = previous_windlass(outside)
    program = CURRENT
    try:
        start(cluster, program)
        (tmp_path / "image.tar").write_bytes(busybox_archive())
        cluster.run(*program, "images", "import", tmp_path / "image.tar")
        cluster.run(*program, "restart")  # which wakes the processes that hold the ports
        claim = cluster.objects()["PersistentVolumeClaim/data-db-0"]
        for line in script_of(sections("operate/upgrading.md")["Go back"]).splitlines():
            command, *arguments = shlex.split(line, comments=True)
            if command.endswith("/pip"):
                program = (previous,)
            else:
                cluster.run(*program, *arguments)
        assert cluster.program_of("apiserver").parent == previous.parent
        assert page(cluster) == ["started", "started"]
        assert cluster.objects()["PersistentVolumeClaim/data-db-0"] == claim
        for kind, name in (("Node", "node1"), ("Pod", "db-0")):  # their statuses had fields that this release lacks
            labelled = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": {"back": "yes"}}}
            cluster.kubectl("apply", "--validate=strict", "-f", "-", input=json.dumps(labelled))
        cluster.check_a_pods_life()
        cluster.kubectl("run", "imported", f"--image={IMAGE}", "--image-pull-policy=Never", "--", "sleep", "3600")
        cluster.wait_ready("imported")
        cluster.run(*program, "status")
    finally:
        cluster.run(*program, "down", "--purge", "--force", "--grace=0")
