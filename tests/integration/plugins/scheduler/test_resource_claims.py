"""Scheduler, claim controller, API server and simulated nodes together, for pods with ResourceClaims."""

import subprocess
import sys
from contextlib import suppress

import pytest

from tests.reference.claims import cases, life_cycle, recording, running
from tests.support.device_claims import (
    allocated,
    claim,
    device_class,
    pod,
    resource_slice,
    scheduling_message,
    template,
)
from tests.support.queues import admission, job, queue
from tests.support.waiting import eventually
from windlass.apis.resources import RESOURCECLAIMS
from windlass.errors import ForbiddenError
from windlass_kinds.objects.quota import pending_charges


async def reach(client, step, expected):
    async def is_reached():
        return await life_cycle.describe(client) == expected

    with suppress(TimeoutError):
        await eventually(is_reached)
    assert await life_cycle.describe(client) == expected, step


async def test_claims_live_as_with_kube_controller_manager():
    recorded = recording.read(recording.LIFE_CYCLE)
    assert list(recorded) == list(life_cycle.STEPS)
    async with running.windlass(with_controllers=True) as client:
        for name, step in life_cycle.STEPS.items():
            await step(client)
            await reach(client, name, recorded[name])


@pytest.mark.windlass(nodes=2, virtual_clock=True)
def test_pods_run_on_simulated_nodes_and_take_turns_on_a_device(windlass_cluster):
    cluster = windlass_cluster
    cluster.apply(device_class(), resource_slice("node2", 1), template("gpu"))
    cluster.apply(pod("first", templates=["gpu"], restartPolicy="Never"))
    first = cluster.wait_for("pods", "first", lambda it: it["status"]["phase"] == "Running")
    assert first["spec"]["nodeName"] == "node2"
    cluster.apply(pod("second", templates=["gpu"]))
    cluster.wait_for("pods", "second", lambda it: "matching devices are in use" in scheduling_message(it))
    command = [sys.executable, "-m", "windlass.cli", "explain", "pod", "second", "--kubeconfig", cluster.kubeconfig]
    explained = subprocess.run(command, check=True, capture_output=True, text=True, timeout=120).stdout
    assert 'DynamicResources: node(s) could not satisfy resourceclaim "t0", request "r0": matching' in explained
    assert "DynamicResources: node(s) had no devices from a DRA driver" in explained
    cluster.finish_pod("first")
    second = cluster.wait_for("pods", "second", lambda it: it["status"]["phase"] == "Running")
    (status,) = second["status"]["resourceClaimStatuses"]
    assert allocated(cluster.get("resourceclaims", status["resourceClaimName"])) == ["node2/gpu-0"]


@pytest.mark.windlass(nodes=2)
def test_a_pod_goes_where_a_former_leader_has_reserved_its_claim(windlass_cluster):
    cluster = windlass_cluster
    gpu, gated = cluster.apply(claim("gpu"), pod("p", "gpu", schedulingGates=[{"name": "wait"}]))
    consumer = {"resource": "pods", "name": "p", "uid": gated["metadata"]["uid"]}
    status = {"allocation": life_cycle.HELD | {"nodeSelector": cases.on_node("node2")}, "reservedFor": [consumer]}
    cluster.run(lambda client: client.update(RESOURCECLAIMS, gpu | {"status": status}, subresource="status"))
    cluster.patch("pods", "p", {"spec": {"schedulingGates": None}})
    assert cluster.wait_for("pods", "p", lambda it: it["spec"].get("nodeName"))["spec"]["nodeName"] == "node2"
    reused = cluster.get("resourceclaims", "gpu")
    assert reused["status"] == status
    assert "windlass.dev/confirmed-version" in reused["metadata"]["annotations"]


@pytest.mark.windlass(blocked=["windlass-devices-allocation"])
def test_a_pod_with_claims_stays_pending_without_the_plugin(windlass_cluster):
    windlass_cluster.apply(device_class(), resource_slice("node1", 1), claim("gpu"), pod("p", "gpu"))
    waiting = windlass_cluster.wait_for("pods", "p", scheduling_message)
    assert "the plugin windlass-devices-allocation is not loaded" in scheduling_message(waiting)


@pytest.mark.windlass(nodes=2, virtual_clock=True)
def test_a_quota_and_a_queue_count_the_extended_resource_of_a_class(windlass_cluster):
    cluster = windlass_cluster
    gpu = "example.org/gpu"
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "gpus"}}
    cluster.apply(device_class(extendedResourceName=gpu), resource_slice("node2", 3))
    cluster.apply(quota | {"spec": {"hard": {f"requests.{gpu}": "2"}}})
    cluster.apply(queue("lab", limit={"gpu.deviceclass.resource.k8s.io/devices": "1"}))
    cluster.wait_for("resourcequotas", "gpus", lambda it: it["status"].get("used"))
    spec = {"containers": [{"name": "main", "image": "app:1", "resources": {"limits": {gpu: "1"}}}]}
    cluster.apply(job("first", "lab", pod=spec))
    cluster.wait_for("jobs", "first", lambda it: it["status"].get("ready") == 1)
    assert list(map(allocated, cluster.list("resourceclaims", "default"))) == [["node2/gpu-0"]]
    cluster.apply(job("second", "lab", pod=spec))
    cluster.wait_for("jobs", "second", lambda it: "the Queue's limit" in admission(it).get("message", ""))

    cluster.apply(claim("fits"))
    with pytest.raises(ForbiddenError, match="exceeded quota"):
        cluster.apply(claim("exceeds"))
    recounted = cluster.wait_for("resourcequotas", "gpus", lambda it: not pending_charges(it))
    assert recounted["status"]["used"] == {f"requests.{gpu}": "2"}
    cluster.finish_pod(cluster.list("pods", "default")[0]["metadata"]["name"])
    cluster.wait_for("jobs", "second", lambda it: it["status"].get("ready") == 1)

    # Without a toleration, a taint evicts the pod.
    taints = [{"key": "hot", "effect": "NoExecute"}]
    cluster.apply(resource_slice("node2", [{"name": f"gpu-{index}", "taints": taints} for index in range(3)]))
    cluster.wait_for("jobs", "second", lambda it: it["status"].get("failed") == 1)
