"""A clone of a remote volume is copied only while no pod can write to its source."""

import asyncio
import sys
import threading

import pytest

from tests.integration.plugins.storage.remote.test_changed_classes import Site, register_volume_drivers  # noqa: F401
from tests.support.remote_storage import cleaned_up, mounted_share
from tests.support.waiting import wait_until
from windlass_kinds.objects.volumes import SELECTED_NODE, STORAGE_PROVISIONER
from windlass_storage.remote.driver import RemoteDriver

pytestmark = pytest.mark.root
CLAIMS = "persistentvolumeclaims"


@pytest.fixture
def cluster(windlass_cluster_factory, tmp_path):
    with cleaned_up(tmp_path):
        site = Site(windlass_cluster_factory(nodes=1, plugins=[sys.modules[__name__]]))
        site.storage("add", "nas", mounted_share(tmp_path / "share"))
        site.claim("data")
        yield site.cluster


def add_pod(cluster, name, **mount):
    container = {"name": "app", "image": "app", "volumeMounts": [{"name": "v", "mountPath": "/v", **mount}]}
    volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]
    spec = {"nodeName": "elsewhere", "containers": [container], "volumes": volumes, "terminationGracePeriodSeconds": 0}
    cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})


def add_clone(cluster):
    spec = {key: value for key, value in cluster.get(CLAIMS, "data")["spec"].items() if key != "volumeName"}
    spec["dataSource"] = {"kind": "PersistentVolumeClaim", "name": "data"}
    metadata = {"name": "clone", "annotations": {SELECTED_NODE: "node1"}}
    cluster.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})


def wait_for_event(cluster, text):
    wait_until(lambda: any(text in event["message"] for event in cluster.list("events")))


def bound_clone(cluster):
    return cluster.wait_for(CLAIMS, "clone", lambda claim: claim["status"]["phase"] == "Bound")["spec"]["volumeName"]


def test_a_clone_waits_for_the_writers_and_not_for_the_readers(cluster):
    add_pod(cluster, "reader", readOnly=True)
    add_pod(cluster, "writer")
    add_clone(cluster)
    wait_for_event(cluster, "pod writer can write to the claim in dataSource")
    assert cluster.get(CLAIMS, "clone")["status"]["phase"] == "Pending"
    cluster.delete("pods", "writer")
    assert bound_clone(cluster)


def test_a_copy_is_repeated_if_a_writer_came_and_went_meanwhile(cluster, tmp_path, monkeypatch):
    (source,) = tmp_path.glob("share/*/pvc-*/data")
    (source / "file").write_text("before")
    copied = threading.Event()
    may_return = threading.Event()
    create_volume = RemoteDriver.create_volume

    async def create_slowly(driver, request):
        created = await create_volume(driver, request)
        copied.set()
        await asyncio.to_thread(may_return.wait, 30)
        return created

    monkeypatch.setattr(RemoteDriver, "create_volume", create_slowly)
    add_clone(cluster)
    assert copied.wait(30)
    add_pod(cluster, "writer")
    cluster.wait_for(CLAIMS, "clone", lambda claim: STORAGE_PROVISIONER not in claim["metadata"]["annotations"])
    (source / "file").write_text("after")
    cluster.delete("pods", "writer")
    cluster.wait_for(CLAIMS, "clone", lambda claim: STORAGE_PROVISIONER in claim["metadata"]["annotations"])
    may_return.set()
    (copy,) = tmp_path.glob(f"share/*/{bound_clone(cluster)}/data/file")
    assert copy.read_text() == "after"
