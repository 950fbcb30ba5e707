"""What workloads cost, in writes and in pods read: it does not grow with their size, and says nothing twice."""

from collections import Counter

import pytest

from windlass.apis.resources import DEPLOYMENTS, JOBS, PODS, STATEFULSETS
from windlass_controllers.deployment.controller import DeploymentController
from windlass_controllers.job import controller as job_controller
from windlass_controllers.job.controller import JobController
from windlass_controllers.ownership import gather_seconds
from windlass_controllers.replicaset.controller import ReplicaSetController
from windlass_controllers.statefulset.controller import StatefulSetController

TEMPLATE = {"metadata": {"labels": {"app": "x"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}


def workload(**spec):
    return {
        "metadata": {"name": "x"},
        "spec": {"selector": {"matchLabels": {"app": "x"}}, "template": TEMPLATE, **spec},
    }


@pytest.fixture
def writes(cluster, monkeypatch):
    """Count what controllers write, by verb and path; names and events are left out."""
    found, transport = Counter(), cluster.client.transport
    send = transport.request

    async def count(request):
        _, _, path = request.path.partition("/namespaces/default/")
        resource, _, rest = path.partition("/")
        if request.method != "GET" and resource != "events":
            found[f"{request.method} {resource}{'/status' if rest.endswith('/status') else ''}"] += 1
        return await send(request)

    monkeypatch.setattr(transport, "request", count)
    return found


async def run_until(cluster, resource, field, count):
    async def has():
        status = (await cluster.client.get(resource, "x", "default")).get("status") or {}
        return status.get(field) == count

    await cluster.eventually(has)


async def test_a_stateful_set_is_written_once_for_each_of_its_pods(cluster, writes):
    """One status says that a pod is ready and that the next one is there."""
    cluster.run_controllers(StatefulSetController)
    await cluster.client.create(STATEFULSETS, workload(replicas=6, serviceName="x"), "default")
    await run_until(cluster, STATEFULSETS, "readyReplicas", 6)
    assert writes["PUT statefulsets/status"] <= 6 + 1
    assert writes["POST controllerrevisions"] == 1


async def test_a_single_replica_deployment_takes_two_writes(cluster, writes):
    """That its pod is there, and that it is ready."""
    cluster.run_controllers(DeploymentController, ReplicaSetController)
    await cluster.client.create(DEPLOYMENTS, workload(replicas=1), "default")
    await run_until(cluster, DEPLOYMENTS, "readyReplicas", 1)
    assert writes["PUT replicasets/status"] <= 2


async def test_a_job_sync_reads_only_open_pods(cluster, writes, monkeypatch):
    """Each pod is created once and released once; a status carries all that has ended since the last."""
    read, plan_job, total, parallel = [], job_controller.plan_job, 60, 4

    def plan(job, pods, *times):
        read.append(len(pods))
        return plan_job(job, pods, *times)

    monkeypatch.setattr(job_controller, "plan_job", plan)
    cluster.run_controllers(JobController)
    body = {"metadata": {"name": "x"}, "spec": {"completions": total, "parallelism": parallel, "template": {
        "spec": {**TEMPLATE["spec"], "restartPolicy": "Never"}}}}  # fmt: skip
    await cluster.client.create(JOBS, body, "default")

    async def done():
        for pod in await cluster.items(PODS, field_selector="status.phase=Running"):
            await cluster.client.patch(
                PODS, pod["metadata"]["name"], {"status": {"phase": "Succeeded"}}, "default", subresource="status"
            )
        return (await cluster.client.get(JOBS, "x", "default"))["status"].get("completionTime")

    await cluster.eventually(done)
    assert max(read) <= 2 * parallel
    assert writes["PUT jobs/status"] <= 2 * total


def test_large_workloads_sync_less_often():
    """So many pods read in a second, however large the workload is, but for the smallest, which never wait."""
    assert gather_seconds(50) == 0
    assert gather_seconds(1050) == pytest.approx(0.2)
    assert gather_seconds(100_000) == 1


async def test_pods_of_a_replaced_job_can_be_deleted(cluster):
    """Another Job has its name: nobody else would take the finalizers from what the first one left."""
    cluster.run_controllers(JobController)
    old = {"apiVersion": "batch/v1", "kind": "Job", "name": "x", "uid": "of-the-first", "controller": True}
    left = {"metadata": {"name": "left", "finalizers": ["batch.kubernetes.io/job-tracking"], "ownerReferences": [old]}}
    body = {"metadata": {"name": "x"}, "spec": {"template": {"spec": {**TEMPLATE["spec"], "restartPolicy": "Never"}}}}
    await cluster.client.create(JOBS, body, "default")
    await cluster.client.create(PODS, {**left, "spec": TEMPLATE["spec"]}, "default")

    async def free():
        return not (await cluster.client.get(PODS, "left", "default"))["metadata"].get("finalizers")

    await cluster.eventually(free)
    others = [pod for pod in await cluster.items(PODS) if pod["metadata"]["name"] != "left"]
    assert [pod["metadata"]["finalizers"] for pod in others] == [["batch.kubernetes.io/job-tracking"]]
