"""`depends_on`, tasks and early pulls, on simulated nodes."""

import pytest

from tests.support.compose import translated

pytestmark = pytest.mark.windlass(virtual_clock=True)
WAITING, FAILED = "windlass.dev/gate-waiting", "windlass.dev/gate-failed"
CHECK = {"test": ["CMD", "check"], "interval": "1s", "timeout": "1s"}
UNHEALTHY = {"hollow.windlass.dev/exec-exit-code": "1"}


def apply(cluster, **services):
    for manifest in translated({"services": services, "volumes": {"data": {}}}, name="default").manifests:
        cluster.apply(manifest)


def pods_of(cluster, service):
    return cluster.list("pods", label_selector=f"compose.windlass.dev/service={service}")


def wait_reason(cluster, name, key, message):
    cluster.wait_for("deployments", name, lambda it: message in it["metadata"]["annotations"][key], seconds=200)


def wait_running(cluster, name, image):
    def is_rolled_out(it):
        status = it["status"]
        is_observed = status["observedGeneration"] == it["metadata"]["generation"]
        return is_observed and status["replicas"] == status["updatedReplicas"] == status["readyReplicas"] == 1

    cluster.wait_for("deployments", name, is_rolled_out)
    assert image in images_of(cluster, name)


def images_of(cluster, service):
    return [pod["spec"]["containers"][0]["image"] for pod in pods_of(cluster, service)]


def running_task(cluster, image):
    """Wait for the pod of the migration with that image, and return its name."""
    (job,) = (job for job in cluster.list("jobs") if job["spec"]["template"]["spec"]["containers"][0]["image"] == image)
    cluster.wait_for("jobs", job["metadata"]["name"], lambda it: it["status"]["ready"] == 1)
    return cluster.list("pods", label_selector=f"job-name={job['metadata']['name']}")[0]["metadata"]["name"]


def test_each_deployment_waits_for_its_own_migration(windlass_cluster):
    cluster = windlass_cluster

    def deploy(image):
        migrate = {"image": image, "depends_on": {"db": {"condition": "service_healthy"}}}
        web = {"image": image, "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
        apply(cluster, db={"image": "db:1", "healthcheck": CHECK}, migrate=migrate, web=web)

    deploy("app:1")
    task = running_task(cluster, "app:1")
    assert pods_of(cluster, "db")[0]["status"]["containerStatuses"][0]["ready"]
    wait_reason(cluster, "web", WAITING, "waiting for service migrate to complete")
    assert pods_of(cluster, "web") == []
    cluster.finish_pod(task)
    wait_running(cluster, "web", "app:1")

    deploy("app:1")
    assert [pod["metadata"]["name"] for pod in pods_of(cluster, "migrate")] == [task]

    cluster.advance(2)
    deploy("app:2")
    cluster.fail_pod(running_task(cluster, "app:2"))
    wait_reason(cluster, "web", FAILED, "service migrate, which it depends on, has failed")
    assert images_of(cluster, "web") == ["app:1"]

    cluster.advance(2)
    deploy("app:3")
    cluster.finish_pod(running_task(cluster, "app:3"))
    wait_running(cluster, "web", "app:3")
    assert len(cluster.list("jobs")) == 1


def test_an_unhealthy_dependency_stops_only_those_that_require_it(windlass_cluster):
    apply(
        windlass_cluster,
        db={"image": "db:1", "healthcheck": CHECK, "annotations": UNHEALTHY},
        started={"image": "a:1", "depends_on": ["db"]},
        optional={"image": "a:1", "depends_on": {"db": {"condition": "service_healthy", "required": False}}},
        strict={"image": "a:1", "depends_on": {"db": {"condition": "service_healthy"}}},
        indirect={"image": "a:1", "depends_on": ["strict"]},
    )
    wait_running(windlass_cluster, "started", "a:1")
    wait_running(windlass_cluster, "optional", "a:1")
    wait_reason(windlass_cluster, "strict", FAILED, "service db, which it depends on, is unhealthy")
    wait_reason(windlass_cluster, "indirect", FAILED, "service strict, which it depends on, cannot start")
    assert pods_of(windlass_cluster, "strict") == []


def test_a_writers_node_pulls_the_new_image_first(windlass_cluster):
    for image in ("db:1", "db:2"):
        apply(windlass_cluster, db={"image": image, "volumes": ["data:/data"]})
        wait_running(windlass_cluster, "db", image)
    assert images_of(windlass_cluster, "db") == ["db:2"]
    about = {event["involvedObject"]["name"] for event in windlass_cluster.list("events")}
    assert len([name for name in about if name.startswith("db--pull-")]) == 1
