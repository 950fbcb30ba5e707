"""Tests gangs in an in-process cluster."""

import time

import pytest
import windlass_gang_scheduler.plugin

from windlass.testing.cluster import ClusterOptions, InProcessCluster


@pytest.fixture
def cluster(tmp_path):
    """Run two nodes with two CPUs each."""
    options = ClusterOptions(nodes=2, cpu="2", plugins=[windlass_gang_scheduler.plugin])
    with InProcessCluster(tmp_path, options) as running:
        yield running


def worker(gang, number, size=3, **spec):
    labels = {"gang.example.com/name": gang, "gang.example.com/size": str(size)}
    container = {"name": "main", "image": "web:1", "resources": {"requests": {"cpu": "1"}}}
    metadata = {"name": f"{gang}-{number}", "labels": labels}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container], **spec}}


def message(it):
    return str([condition.get("message") for condition in it["status"].get("conditions", [])])


def placed(cluster, gang):
    pods = cluster.list("pods", label_selector=f"gang.example.com/name={gang}")
    return sum(bool(pod["spec"].get("nodeName")) for pod in pods)


def wait_placed(cluster, gang, count=3):
    for number in range(count):
        cluster.wait_for("pods", f"{gang}-{number}", lambda it: it["spec"].get("nodeName"))


def test_a_gang_waits_for_its_last_pod(cluster):
    cluster.apply(worker("a", 0), worker("a", 1))
    cluster.wait_for("pods", "a-1", lambda it: 'gang "a" has 2 of 3 pods' in message(it))
    assert placed(cluster, "a") == 0
    cluster.apply(worker("a", 2))
    wait_placed(cluster, "a")


def test_only_one_of_two_gangs_starts_if_only_one_fits(cluster):
    for number in range(3):
        cluster.apply(worker("a", number), worker("b", number))
    deadline = time.monotonic() + 60
    while not placed(cluster, "a") + placed(cluster, "b"):  # either gang may win
        assert time.monotonic() < deadline, "no gang was placed"
        time.sleep(0.01)
    first, second = sorted("ab", key=lambda gang: -placed(cluster, gang))
    wait_placed(cluster, first)
    assert placed(cluster, second) == 0
    for number in range(3):
        cluster.delete("pods", f"{first}-{number}")
    wait_placed(cluster, second)


def test_reserved_pods_report_what_they_wait_for(cluster):
    """The third pod exists, but has a scheduling gate."""
    cluster.apply(worker("a", 0), worker("a", 1), worker("a", 2, schedulingGates=[{"name": "example.com/licence"}]))
    waits = 'waiting for gang "a": 2 of 3 pods have a node'
    cluster.wait_for("pods", "a-0", lambda it: waits in message(it))


def test_reservations_are_released_if_a_member_is_unschedulable(cluster):
    """The third pod matches no node, so the others must release theirs."""
    cluster.apply(worker("a", 0), worker("a", 1), worker("a", 2, nodeSelector={"gpu": "yes"}))
    cluster.wait_for("pods", "a-0", lambda it: 'another pod of gang "a" found no node' in message(it))
    assert placed(cluster, "a") == 0
    alone = worker("plain", 0, size=1)
    cluster.apply(alone)
    wait_placed(cluster, "plain", 1)
