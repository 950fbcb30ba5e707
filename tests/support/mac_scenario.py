"""A user's tests, which `tests/integration/core/testing/test_without_linux.py` copies and runs on a simulated Mac."""

import os
import resource
import socket
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from windlass import ApiError, DriverRegistration, Published, VolumeAccess, VolumeUsage, hookimpl
from windlass.apimachinery.meta import is_ready
from windlass.plugin.hostfs import trees
from windlass.testing.conformance.volume import VolumeConformance

pytestmark = pytest.mark.windlass(plugins=[sys.modules[__name__]], virtual_clock=True)

POD = """
apiVersion: v1
kind: Pod
metadata:
  name: NAME
  annotations: {hollow.windlass.dev/memory-bytes: "104857600", hollow.windlass.dev/exec-output: executed}
spec:
  hostNetwork: true
  containers:
  - name: main
    image: web:1
    readinessProbe: {httpGet: {port: 80}}
    volumeMounts: [{name: own, mountPath: /own}, {name: claim, mountPath: /own/claim, subPath: part}]
  volumes:
  - {name: own, csi: {driver: folders.example.com}}
  - name: claim
    ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}
"""
WEBHOOK = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: secrets}
webhooks:
- name: secrets.example.com
  clientConfig: {service: {name: guard, namespace: default}}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [secrets]}]
  admissionReviewVersions: [v1]
  sideEffects: None
"""
WINDLASS = str(Path(sys.executable).with_name("windlass"))
FOLDERS = {}


def create_folder(request):
    folder = Path(request.target)
    (folder / "data").mkdir(parents=True, exist_ok=True)
    trees.give_to_group(request.target, os.getgid())
    FOLDERS[request.pod["metadata"]["name"]] = folder


class Folders:
    sources = ("folders.example.com",)
    stages = False

    async def node_publish_volume(self, request, access):
        create_folder(request)
        return Published(request.target, readonly=True)

    async def node_unpublish_volume(self, target):
        trees.remove(target)

    async def node_get_volume_stats(self, path):
        return VolumeUsage()

    async def node_stage_volume(self, persistent_volume, staging): ...

    async def node_unstage_volume(self, persistent_volume, staging): ...


@hookimpl
def register_volume_drivers():
    return [DriverRegistration("folders", lambda _context: Folders())]


class TestFolders(VolumeConformance):
    @pytest.fixture
    def driver(self):
        return Folders()

    @pytest.fixture
    def volume(self):
        return {"name": "vol", "csi": {"driver": "folders.example.com"}}

    @pytest.fixture
    def pod(self):
        return {"metadata": {"name": "conformance", "namespace": "default", "uid": "1"}, "spec": {}}

    @pytest.fixture
    def access(self):
        return Mock(VolumeAccess)


def windlass(*arguments, text=""):
    return subprocess.check_output([WINDLASS, *arguments], input=text, text=True)


def start_pod(cluster, name):
    cluster.apply(POD.replace("NAME", name))
    cluster.wait_for("pods", name, is_ready)


@pytest.fixture(scope="module")
def cluster(windlass_module_cluster):
    start_pod(windlass_module_cluster, "web")
    return windlass_module_cluster


def test_the_simulation_is_active():
    assert not Path("/proc/meminfo").exists()
    assert sys.modules["dbus_fast"] is None


def test_there_are_enough_open_files_for_the_most_nodes(cluster):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    assert soft >= min(hard, 4096)


def test_logs(cluster):
    cluster.write_log("web", "listening")
    assert "listening\n" in windlass("logs", "web")


def test_exec(cluster):
    assert windlass("exec", "-i", "web", "--", "cat", text=" twice") == "executed twice"


def test_port_forward(cluster):
    """The pod is on the host's network, so the test's own socket is its server."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        command = [WINDLASS, "port-forward", "web", f":{server.getsockname()[1]}"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as forwarder:
            try:
                port = int(forwarder.stdout.readline().partition(":")[2].split()[0])
                with socket.create_connection(("127.0.0.1", port)) as client, server.accept()[0] as accepted:
                    accepted.sendall(b"!")
                    assert client.recv(1) == b"!"
            finally:
                forwarder.terminate()


def test_metrics(cluster):
    cluster.advance(30)
    assert "100Mi" in windlass("top", "pods")
    assert "100Mi" in windlass("top", "nodes")


def test_webhook(cluster):
    cluster.serve_webhook(lambda _request: {"allowed": False, "status": {"message": "no secrets"}}, service="guard")
    cluster.apply(WEBHOOK)
    with pytest.raises(ApiError, match="no secrets"):
        cluster.apply("{apiVersion: v1, kind: Secret, metadata: {name: key}}")


def test_a_volume_is_removed_with_its_pod(cluster):
    start_pod(cluster, "brief")
    assert (FOLDERS["brief"] / "data").is_dir()
    cluster.delete("pods", "brief")
    cluster.wait_for("pods", "brief", lambda found: not found)
    assert not FOLDERS["brief"].exists()
