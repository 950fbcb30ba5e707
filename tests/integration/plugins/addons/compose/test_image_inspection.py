"""`windlass apply` has simulated nodes inspect a project's images."""

import asyncio
import threading
from pathlib import Path

import pytest

from tests.integration.plugins.cli.test_apply_command import cluster, error_of, names, run  # noqa: F401
from tests.integration.plugins.cli.test_pruning import invoke, write
from tests.support.dashboard import user_kubeconfig
from tests.support.waiting import wait_until
from windlass import RuntimeDriverError
from windlass.client.manifests import apply_manifests
from windlass.plugin.interfaces.runtime import Image
from windlass_compose.facts import inspection
from windlass_runtime.hollow.driver import HollowDriver

OLD, NEW = "sha256:" + "a" * 64, "sha256:" + "b" * 64
DB = "name: {}\nservices:\n  db: {{image: 'db:1', restart: always}}\n"


@pytest.fixture
def tags(monkeypatch):
    """The ids of the nodes' images by name. All declare a volume, and no other image can be pulled."""
    tags = {"db:1": OLD, OLD: OLD}

    async def image_status(_self, image):
        return (
            Image(tags[image], [name for name in tags if tags[name] == tags[image] != name], 1)
            if image in tags
            else None
        )

    async def inspect_image(_self, _image):
        return {"Config": {"Volumes": {"/data": {}}, "Env": ["PASSWORD=secret"]}}

    async def pull_image(_self, image, _auth=None):
        raise RuntimeDriverError(f"{image}: not found", reason="ErrImagePull")

    for method in (image_status, inspect_image, pull_image):
        monkeypatch.setattr(HollowDriver, method.__name__, method)
    return tags


def test_a_tenant_deploys_a_moved_tag_and_can_undo_it(cluster, tags, monkeypatch):  # noqa: F811
    def pod():
        (running,) = cluster.list("pods", namespace="tenant", label_selector="compose.windlass.dev/service")
        return running

    cluster.apply("""
        {apiVersion: v1, kind: Namespace, metadata: {name: tenant, labels: {pod-security.kubernetes.io/enforce: baseline}}}
    """)
    cluster.apply("""
        {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: ann, namespace: tenant},
         roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}, subjects: [{kind: User, name: ann}]}
    """)
    monkeypatch.setenv("KUBECONFIG", str(user_kubeconfig(cluster, "ann")))
    write("compose.yaml", DB.format("tenant"))
    assert not any("not inspected" in line for line in run("apply", "-f", ".", "--wait"))
    assert [mount["mountPath"] for mount in pod()["spec"]["containers"][0]["volumeMounts"]] == ["/data"]
    assert invoke("diff", "-f", ".").exit_code == 0
    assert "deployment.apps/db unchanged" in run("apply", "-f", ".")

    tags["db:1"] = NEW
    assert "deployment.apps/db configured" in run("apply", "-f", ".", "--wait")
    assert pod()["status"]["containerStatuses"][0]["image"] == "db:1"
    run("rollout", "undo", "deployment/db", "-n", "tenant")
    run("rollout", "status", "deployment/db", "-n", "tenant")
    assert pod()["status"]["containerStatuses"][0]["image"] == OLD
    wait_until(lambda: names(cluster, "pods", "tenant") == {pod()["metadata"]["name"]})


def test_an_image_that_cannot_be_pulled_changes_nothing(cluster, tags):  # noqa: F811
    write("compose.yaml", DB.format("missing") + "  web: {image: 'typo:1'}\n")
    assert "cannot pull typo:1: typo:1: not found" in error_of("apply", "-f", ".")
    assert names(cluster, "deployments", "missing") == set()
    write("compose.yaml", DB.format("missing"))
    assert "cannot pull db:1" in error_of("apply", "-f", ".", "-O", "pull=always")
    assert "must be one of always" in error_of("apply", "-f", ".", "-O", "pull=often")
    assert "has no service bd" in error_of("apply", "-f", ".", "-O", "renew-anon-volumes=bd")


def test_a_slow_pull_is_reported(cluster, tags, monkeypatch):  # noqa: F811
    async def pull_image(_self, image, _auth=None):
        await asyncio.to_thread(is_reported.wait, 120)
        tags[image] = NEW

    def report(line):
        lines.append(line)
        is_reported.set()

    lines, is_reported = [], threading.Event()
    monkeypatch.setattr(HollowDriver, "pull_image", pull_image)
    monkeypatch.setattr(inspection, "QUIET_SECONDS", 0)
    monkeypatch.setattr(inspection, "PROGRESS_SECONDS", 0)
    specs = {"slow": inspection.inspecting_spec("slow:1", "IfNotPresent", {})}
    assert cluster.run(lambda client: inspection.inspect_images(client, "default", specs, report))["slow"].id == NEW
    assert lines == ['Pulling image "slow:1"']


def test_the_api_server_cannot_drop_an_images_volume(cluster, tags):  # noqa: F811
    write("compose.yaml", DB.format("remote"))
    run("apply", "-f", ".")
    results = cluster.run(lambda client: apply_manifests(client, DB.format("remote")))
    assert "would no longer mount" in str(results)
    deployment = cluster.get("deployments", "db", namespace="remote")
    assert deployment["spec"]["template"]["spec"]["containers"][0]["volumeMounts"]


def test_an_inspection_reports_no_variables(cluster, tags):  # noqa: F811
    container = {"name": "a", "image": "db:1", "command": ["inspect-image.windlass.dev"]}
    spec = {"restartPolicy": "Never", "containers": [container]}
    cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "inspect"}, "spec": spec})
    pod = cluster.wait_for("pods", "inspect", lambda it: it["status"]["phase"] == "Succeeded")
    (status,) = pod["status"]["containerStatuses"]
    assert status["state"]["terminated"]["message"] == '{"Config":{"Volumes":{"/data":{}}},"RepoDigests":[]}'


def test_a_pin_selects_no_image_of_another_repository(cluster, tags):  # noqa: F811
    tags |= {"other:1": NEW, NEW: NEW}
    metadata = {"name": "pinned", "annotations": {"windlass.dev/image-ids": f"db:1={NEW}"}}
    spec = {"containers": [{"name": "a", "image": "db:1"}]}
    cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    pod = cluster.wait_for("pods", "pinned", lambda it: it["status"]["phase"] == "Running")
    assert pod["status"]["containerStatuses"][0]["image"] == "db:1"
    wait_until(lambda: any(event["reason"] == "ImageDiffers" for event in cluster.list("events")))


def test_a_container_that_has_the_only_copy_of_a_volume_is_not_removed(cluster, tags):  # noqa: F811
    write("compose.yaml", DB.format("earlier"))
    text = Path("compose.yaml").read_text()
    cluster.run(lambda client: apply_manifests(client, {"compose.yaml": text.encode()}))  # no image is inspected
    run("rollout", "status", "deployment/db", "-n", "earlier")
    pods = names(cluster, "pods", "earlier")
    for command in ("stop", "kill", "restart"):
        assert "only the container of service db has the data in /data" in error_of("compose", command)
    assert pods <= names(cluster, "pods", "earlier")
