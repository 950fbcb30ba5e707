"""The sources for `custom.metrics.k8s.io` and `external.metrics.k8s.io`."""

import json
from urllib.parse import urlencode

import pytest

from tests.support.pods import build_pod
from windlass.client import Client, HttpResponse
from windlass.testing.clock import FakeClock
from windlass_controllers.horizontalpodautoscaler.metric_reader import MetricReader, Target
from windlass_controllers.horizontalpodautoscaler.metrics_apis import CustomMetrics, ExternalMetrics
from windlass_controllers.scales import DISCOVERY_SECONDS

CUSTOM, EXTERNAL = "custom.metrics.k8s.io", "external.metrics.k8s.io"
SELECTOR = {
    "matchLabels": {"z": "1", "a": "b"},
    "matchExpressions": [{"key": "m", "operator": "In", "values": ["y", "x"]}],
}
SELECTED = "a%3Db%2Cm+in+%28x%2Cy%29%2Cz%3D1"
DISCOVERY = {
    "/apis": {"groups": [{"name": "networking.k8s.io", "versions": [{"version": "v1"}]}]},
    "/api/v1": {"resources": [{"name": "services", "kind": "Service"}, {"name": "nodes", "kind": "Node"}]},
    "/apis/networking.k8s.io/v1": {"resources": [{"name": "ingresses", "kind": "Ingress"}]},
}


def metric(kind, name, selector=None, described=()):
    source = {"metric": {"name": name, "selector": selector}, "target": {"averageValue": "10"}}
    if described:
        source["describedObject"] = dict(zip(("apiVersion", "kind", "name"), described, strict=True))
    return {"type": kind, kind.lower(): source}


def values(**amounts):
    return {"items": [{"describedObject": {"name": name}, "value": amount} for name, amount in amounts.items()]}


class Server:
    """The transport to an API server with an adapter, which gives `response` to every request for a metric."""

    def __init__(self):
        self.versions = {CUSTOM: ["v1beta2", "v1beta1"], EXTERNAL: ["v1beta1"]}
        self.response = (200, values(a="30"))
        self.requested = []
        self.clock = FakeClock()
        client = Client(self)
        sources = {"custom": CustomMetrics(client, self.clock), "external": ExternalMetrics(client, self.clock)}
        self._reader = MetricReader(client, self.clock, sources)

    async def read(self, wanted):
        pods = [build_pod(name) | {"status": {"phase": "Running"}} for name in "ab"]
        return await self._reader.read(wanted, Target("default", "app=web", pods, 2, 2))

    async def request(self, request):
        status, body = self._respond(request)
        return HttpResponse(status, {}, body if isinstance(body, bytes) else json.dumps(body).encode())

    def _respond(self, request):
        if request.path in DISCOVERY:
            return 200, DISCOVERY[request.path]
        if "/namespaces/" in request.path:
            self.requested.append(f"{request.path}?{urlencode(request.params)}".removesuffix("?"))
            return self.response
        versions = [{"version": version} for version in self.versions.get(request.path.removeprefix("/apis/"), ())]
        return (200, {"versions": versions, "preferredVersion": versions[0]}) if versions else (404, {})


@pytest.fixture
def server():
    return Server()


@pytest.mark.parametrize(
    ("wanted", "path"),
    [
        (metric("Pods", "rate"), "pods/%2A/rate?labelSelector=app%3Dweb"),
        (metric("Pods", "rate", SELECTOR), f"pods/%2A/rate?labelSelector=app%3Dweb&metricLabelSelector={SELECTED}"),
        (metric("Object", "hits", None, ("v1", "Service", "web")), "services/web/hits"),
        (metric("Object", "hits", None, ("v1", "Node", "n")), "nodes/n/hits"),
        (metric("Object", "hits", None, ("v1", "Namespace", "other")), "metrics/hits"),
        (
            metric("Object", "hits", SELECTOR, ("networking.k8s.io/v1", "Ingress", "web")),
            f"ingresses.networking.k8s.io/web/hits?metricLabelSelector={SELECTED}",
        ),
        (metric("External", "Queue|Len"), "queue%7Clen"),
        (metric("External", "queue", SELECTOR), f"queue?labelSelector={SELECTED}"),
    ],
)
async def test_the_requests_are_those_of_kube_controller_manager(server, wanted, path):
    """The paths are what an adapter received from release 1.34."""
    await server.read(wanted)
    version = f"{EXTERNAL}/v1beta1" if wanted["type"] == "External" else f"{CUSTOM}/v1beta2"
    assert server.requested == [f"/apis/{version}/namespaces/default/{path}"]


@pytest.mark.parametrize(
    ("wanted", "response", "replicas"),
    [
        (metric("Pods", "rate"), values(a="30", b="20000m", deleted="1k"), 5),
        (metric("Object", "hits", None, ("v1", "Service", "web")), values(web=70), 7),
        (metric("External", "queue"), values(first="1Ki", second="6500m"), 104),
    ],
)
async def test_the_values_determine_the_replicas(server, wanted, response, replicas):
    server.response = (200, response)
    assert (await server.read(wanted)).replicas == replicas


async def test_the_version_follows_the_installed_adapter(server):
    wanted = metric("Pods", "rate")
    server.versions = {}
    assert "no metrics source provides it" in (await server.read(wanted)).message
    for served in (["v1beta1"], ["v2", "v1beta2", "v1beta1"]):
        server.versions = {CUSTOM: served}
        await server.read(wanted)
        server.clock.move(DISCOVERY_SECONDS)
    assert [path.split("/")[3] for path in server.requested] == ["v1beta1", "v1beta2"]
    server.versions = {CUSTOM: ["v2"]}
    assert "is served as v2; expected v1beta2 or v1beta1" in (await server.read(wanted)).message


@pytest.mark.parametrize(
    ("response", "text"),
    [
        ((404, {"kind": "Status", "message": "could not find the metric hits"}), "could not find the metric hits"),
        ((200, {"items": None}), f"no metrics returned from {CUSTOM}"),
        ((200, values(a="1", b="2")), "returned 2 values for one object"),
        ((200, values(a="NaN")), "did not return a list of metric values"),
        ((200, {"items": [{}]}), "did not return a list of metric values"),
        ((200, b"<html>"), "did not return a list of metric values"),
    ],
)
async def test_a_failure_of_the_adapter_is_reported(server, response, text):
    server.response = response
    assert text in (await server.read(metric("Object", "hits", None, ("v1", "Service", "web")))).message
