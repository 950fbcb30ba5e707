"""The namespace of one scenario, through the API that both nodes serve."""

import asyncio
import ipaddress
import json
import re
import resource
import secrets
from contextlib import asynccontextmanager

from tests.reference.node import observations
from tests.reference.node.scenarios import NODE, POD
from windlass.client.messages import HttpRequest

POLL_SECONDS = 0.5
STDIN, STDOUT, STDERR, RESULT, RESIZE, CLOSE = 0, 1, 2, 3, 4, 255
"""The channels of the protocol v5.channel.k8s.io."""
CAUSED_BY_LOAD = re.compile(r"failed to sync \w+ cache|Insufficient|Too many pods")
"""Events of a kubelet that waited over a second for a ConfigMap, and of a scheduler that counts other scenarios' pods."""


class StepError(Exception):
    """The scenario cannot continue."""


class Namespace:
    """`pods` has the last version of every pod, also of the deleted ones."""

    def __init__(self, transport):
        self.name = f"scenario-{secrets.token_hex(4)}"
        self.pods, self._deleted = {}, set()
        self._transport = transport
        self._names = {self.name: "NAMESPACE", f"nofile={resource.getrlimit(resource.RLIMIT_NOFILE)[1]}": "nofile=NODE"}
        self._changed = asyncio.Condition()

    @asynccontextmanager
    async def watched(self):
        """Create the namespace, and follow its pods."""
        await self.call("POST", "/api/v1/namespaces", {"metadata": {"name": self.name}})
        for path in ("serviceaccounts/default", "configmaps/kube-root-ca.crt"):
            while (await self.send("GET", path)).status != 200:
                await asyncio.sleep(POLL_SECONDS)
        await self._learn_cluster()
        request = self._request("GET", "pods", {"watch": True, "resourceVersion": 0})
        async with self._transport.stream(request) as stream, asyncio.TaskGroup() as tasks:
            watch = tasks.create_task(self._watch(stream.chunks))
            yield self
            watch.cancel()

    async def _watch(self, chunks):
        rest = b""
        async for chunk in chunks:
            *lines, rest = (rest + chunk).split(b"\n")
            for event in map(json.loads, lines):
                name = event["object"]["metadata"]["name"]
                self.pods[name] = event["object"]
                self._learn(event["object"])
                if event["type"] == "DELETED":
                    self._deleted.add(name)
                async with self._changed:
                    self._changed.notify_all()
                await asyncio.sleep(0)  # a waiting step sees every version

    async def _learn_cluster(self):
        for path in ("default/services/kubernetes", "kube-system/services/kube-dns"):
            self._learn(await self.call("GET", f"/api/v1/namespaces/{path}"))
        # The address of a node's DNS is configuration. Windlass's is the first in the node's range, behind kube-dns.
        if pod_range := (await self.call("GET", f"/api/v1/nodes/{NODE}"))["spec"].get("podCIDR"):
            self._names[f"nameserver {ipaddress.ip_network(pod_range)[1]}"] = "nameserver SERVICE(kube-dns)"

    def _learn(self, obj):
        """Remember the addresses that the cluster has chosen for an object."""
        name, spec, status = obj["metadata"]["name"], obj.get("spec", {}), obj.get("status", {})
        addresses = {
            status.get("podIP"): f"POD({name})",
            status.get("hostIP"): "NODE_IP",
            spec.get("clusterIP"): f"SERVICE({name})",
        }
        for address, text in addresses.items():
            if address not in (None, "None"):
                self._names |= {address: text, address.replace(".", "-"): f"DASHED_{text}"}

    def anonymous(self, observation):
        return observations.anonymous(observation, self._names)

    def holds(self, condition):
        """Return whether all facts of one alternative hold, as in `ended | Ready web/Ready`. `gone` is a fact too."""
        found = {
            fact if name == POD else f"{name}/{fact}"
            for name, pod in self.pods.items()
            for fact in observations.facts(pod) | ({"gone"} if name in self._deleted else set())
        }
        return any(set(alternative.split()) <= found for alternative in condition.split("|"))

    async def wait(self, condition):
        async with self._changed:
            await self._changed.wait_for(lambda: self.holds(condition))

    def _request(self, method, path, query, body=None):
        path = path if path.startswith("/") else f"/api/v1/namespaces/{self.name}/{path}"
        listed = ((key, value if isinstance(value, list) else [value]) for key, value in query.items())
        params = [(key, one if isinstance(one, str) else json.dumps(one)) for key, values in listed for one in values]
        if body is None:
            return HttpRequest(method, path, params)
        headers = {
            "Content-Type": "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
        }
        return HttpRequest(method, path, params, headers, json.dumps(body).encode())

    async def send(self, method, path, body=None, **query):
        """Send a request. A relative path is in the namespace."""
        return await self._transport.request(self._request(method, path, query, body))

    async def call(self, method, path, body=None, **query):
        """Return the object of a response. Raises StepError unless the request succeeds."""
        response = await self.send(method, path, body, **query)
        if response.status >= 300:
            raise StepError(f"{method} {path}: {response.status} {response.body.decode()}")
        return json.loads(response.body)

    async def create(self, manifest):
        plural = manifest["kind"].lower().removesuffix("s") + "s"
        self._learn(await self.call("POST", plural, manifest, fieldValidation="Strict"))

    async def events(self, pod):
        found = await self.call("GET", "events", fieldSelector=f"involvedObject.name={pod}")
        return [one for one in found["items"] if not CAUSED_BY_LOAD.search(one.get("message", ""))]

    async def stream(self, verb, stdin=None, size=None, **query):
        """Exec or attach until the process exits, and return its output and exit code."""
        query = {
            "container": "main",
            "stdin": stdin is not None,
            "stdout": True,
            "stderr": not query.get("tty"),
        } | query
        received = dict.fromkeys((STDOUT, STDERR, RESULT), b"")
        request = self._request("GET", f"pods/{POD}/{verb}", query)
        async with self._transport.websocket(request, ["v5.channel.k8s.io"]) as socket:
            if size:
                await socket.send_bytes(bytes([RESIZE]) + json.dumps(size).encode())
            if stdin is not None:
                await socket.send_bytes(bytes([STDIN]) + stdin.encode())
                if not query.get("tty"):
                    await socket.send_bytes(bytes([CLOSE, STDIN]))
            async for message in socket:
                if isinstance(message.data, bytes) and message.data[1:]:
                    received[message.data[0]] += message.data[1:]
        result = json.loads(received[RESULT] or "{}")
        codes = [
            one["message"] for one in result.get("details", {}).get("causes", ()) if one.get("reason") == "ExitCode"
        ]
        return {
            "stdout": observations.lines_of(received[STDOUT]),
            "stderr": observations.lines_of(received[STDERR]),
            "result": codes[0] if codes else result.get("status"),
        }
