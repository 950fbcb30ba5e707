"""The workloads: a web server that keeps numbered rows in its volume, as a StatefulSet or as a Compose service."""

from dataclasses import dataclass

from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.simulator.clients import by_name, expect, get, request
from tests.support.volume_moves import workload
from windlass.objects import is_being_deleted, is_condition_true
from windlass.testing.dockerd import busybox_layer

SETTING = "from-the-project"
SCRIPT = b"""#!/bin/sh -e
[ -z "$QUERY_STRING" ] || echo $QUERY_STRING | busybox dd of=/data/row-$QUERY_STRING conv=fsync 2>/dev/null
echo Content-Type: text/plain
echo
echo "$REVISION,$(cat /etc/app.conf 2>/dev/null),$(cat /data/row-* 2>/dev/null),end"
"""
"""It syncs only its own file, so that the rest of the disk's cache stays at risk."""


def image_archive():
    return docker_archive(Saved([busybox_layer(), layer(entry("www/cgi-bin/rows", SCRIPT, mode=0o755))], ["rows:1"]))


@dataclass(frozen=True)
class Response:
    revision: str
    setting: str
    rows: frozenset[int]


@dataclass(frozen=True)
class Application:
    """Each has its own port, because a restored pod's address may belong to another pod by now."""

    namespace: str
    claim: str
    selector: str
    port: int
    setting: str = ""

    @property
    def image(self):
        return f"windlass.internal/{self.namespace}/rows:1"

    @property
    def command(self):
        return ["httpd", "-f", "-p", str(self.port), "-h", "/www"]

    def pod(self, machine):
        pods = by_name(machine, f"/api/v1/namespaces/{self.namespace}/pods?labelSelector={self.selector}").values()
        ready = [pod for pod in pods if is_condition_true(pod["status"].get("conditions"), "Ready")]
        expect(len(ready) == 1, f"{self.namespace} needs one ready pod: {[pod['status'] for pod in pods]}")
        expect(not is_being_deleted(ready[0]), f"the pod in {self.namespace} is being deleted")
        return ready[0]

    def node(self, machine):
        return self.pod(machine)["spec"]["nodeName"]

    def volume(self, machine):
        claim = get(machine, f"/api/v1/namespaces/{self.namespace}/persistentvolumeclaims/{self.claim}")
        return claim["spec"].get("volumeName")

    def call(self, machine, new_row=""):
        """Send a request through a machine's API server and the pod network. Raises NotYetError."""
        name = self.pod(machine)["metadata"]["name"]
        path = f"/api/v1/namespaces/{self.namespace}/pods/{name}:{self.port}/proxy/cgi-bin/rows?{new_row}"
        text = request(machine, "GET", path)
        expect(text.endswith(",end\n"), f"{name} has responded with {text!r}")
        revision, setting, rows, _ = text.split(",")
        return Response(revision, setting, frozenset(map(int, rows.split())))


DATABASE = Application("default", "data-db-0", "app=db", 8000)
BLOG = Application("blog", "rows", "compose.windlass.dev/service=app", 8001, SETTING)
WIKI = Application("wiki", "rows", "compose.windlass.dev/service=app", 8002, SETTING)


def stateful_set():
    container = {"command": DATABASE.command, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    return workload("StatefulSet", "data", image=DATABASE.image, container=container, terminationGracePeriodSeconds=1)


def client_policy(application):
    """A Compose project's own policy rejects other nodes, whose API servers forward the client's requests."""
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "client", "namespace": application.namespace},
        "spec": {"podSelector": {}, "ingress": [{"ports": [{"port": application.port}]}]},
    }


def compose_file(application, revision):
    service = {
        "image": application.image,
        "command": application.command,
        "environment": {"REVISION": revision},
        "restart": "always",
        "stop_grace_period": "1s",
        "volumes": ["rows:/data", "./app.conf:/etc/app.conf:ro"],
    }
    return {"name": application.namespace, "services": {"app": service}, "volumes": {"rows": {}}}
