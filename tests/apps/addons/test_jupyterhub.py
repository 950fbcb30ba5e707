"""JupyterHub with KubeSpawner and its proxy, behind a LoadBalancer Service and under network policies."""

import json

import pytest

from tests.apps.addons import pypi

pytestmark = pytest.mark.docker
TOKEN = ("--header", "Authorization: token token-of-the-test")
NOTES = "/user/ada/api/contents/notes.txt"
CONNECT = """
import socket, sys
address = socket.gethostbyname(sys.argv[1])
try:
    socket.create_connection((address, sys.argv[2]), timeout=5)
    print("open")
except (TimeoutError, ConnectionRefusedError):
    print("closed")
"""


class Hub:
    def __init__(self, rig):
        self.rig = rig
        [ingress, *_] = pypi.poll(self._load_balancer)
        self.url = f"http://{ingress['ip']}"
        rig.fetch(f"{self.url}/hub/health")

    def _load_balancer(self):
        service = self.rig.cluster.get("service", "proxy-public", "-n", "jupyterhub")
        return service["status"]["loadBalancer"].get("ingress")

    def request(self, method, path, body=None):
        return pypi.request(self.rig, method, self.url + path, body, *TOKEN)

    def start_server(self):
        """Return the messages that the user sees while the server starts."""
        self.request("POST", "/hub/api/users/ada/server")
        stream = self.rig.fetch(f"{self.url}/hub/api/users/ada/server/progress", *TOKEN)
        events = [json.loads(line.removeprefix("data:")) for line in stream.splitlines() if line]
        assert events[-1].get("ready"), events
        return [event["message"] for event in events]

    def stop_server(self):
        self.request("DELETE", "/hub/api/users/ada/server")
        pypi.poll(lambda: not self.request("GET", "/hub/api/users/ada")["servers"])
        assert self.rig.cluster.get("pods", "-n", "jupyterhub", "-l", "component=singleuser-server")["items"] == []


def connect_from_server(rig, service, port):
    return rig.kubectl("exec", "-n", "jupyterhub", "jupyter-ada", "--", "python", "-c", CONNECT, service, port).strip()


def test_a_user_keeps_a_file_across_restarts_of_the_server_and_the_cluster(rig):
    with pypi.installed(rig, "jupyterhub", "ENV USER=jovyan"):
        hub = Hub(rig)
        hub.request("POST", "/hub/api/users/ada")
        messages = hub.start_server()
        assert any("Started container" in message for message in messages), messages
        hub.request("PUT", NOTES, {"type": "file", "format": "text", "content": "kept"})

        rig.restart()
        assert hub.request("GET", NOTES)["content"] == "kept"
        assert connect_from_server(rig, "proxy-public", 80) == "open"
        assert connect_from_server(rig, "proxy-api", 8001) == "closed"

        hub.stop_server()
        hub.start_server()
        assert hub.request("GET", NOTES)["content"] == "kept"
