"""`metrics.k8s.io`: from the agents' summaries to what `kubectl top` reads."""

import asyncio
from types import SimpleNamespace

import orjson

from tests.support.pods import build_pod
from windlass.aio.turns import Turns
from windlass.api.config import ApiConfig
from windlass.api.filters.request_info import RequestInfo
from windlass.api.http.app import ApiApp
from windlass.api.resources.endpoints import Endpoints, Virtual
from windlass.api.resources.handler import ResourceHandler
from windlass.client.asgi import asgi_scope, call_application
from windlass.errors import UnavailableError
from windlass.testing.clock import FakeClock
from windlass_api.resource_metrics.resource_metrics import CACHE_SECONDS, MetricsHandler

TIME = "2026-01-01T00:00:10Z"


def used(cpu, memory):
    rate = {} if cpu is None else {"usageNanoCores": cpu}
    return {"cpu": {"time": TIME, **rate}, "memory": {"workingSetBytes": memory}}


def summary(**pods):
    return {
        "node": {"nodeName": "n", **used(2_000_000_000, 1 << 30)},
        "pods": [
            {"podRef": {"uid": uid}, **used(0, 0), "containers": [{"name": n, **u} for n, u in containers.items()]}
            for uid, containers in pods.items()
        ],
    }


def pod(name, node, **labels):
    return build_pod(name, namespace="default", uid=name, labels=labels, spec={"nodeName": node} if node else {})


class Reader:
    """Nodes n1 and n2, and the test's pods."""

    def __init__(self, *pods):
        self.objects = {"nodes": [{"metadata": {"name": n}} for n in ("n1", "n2")], "pods": list(pods)}

    def get(self, resource, namespace, name):
        found = (o for o in self.list(resource, namespace) if o["metadata"]["name"] == name)
        return next(found, None)

    def list(self, resource, namespace=""):
        return [o for o in self.objects[resource] if namespace in ("", o["metadata"].get("namespace", ""))]


class Agents:
    """Agents that answer, or do not; counts the questions."""

    def __init__(self, **answers):
        self.answers = answers
        self.asked = []

    async def summary(self, node):
        name = node["metadata"]["name"]
        self.asked.append(name)
        await asyncio.sleep(0)
        if name not in self.answers:
            raise UnavailableError(f"the host agent of node {name} cannot be reached")
        return self.answers[name]


async def ask(handler, path, query="", method="GET"):
    """Send a request to the handler's routes, without authentication."""
    app = ApiApp(ApiConfig(), [RequestInfo()], Turns(FakeClock()))
    served = {found.kind.resource[:3]: Virtual(found.kind, found.handlers) for found in handler.endpoints()}
    registries = SimpleNamespace(fixed={})
    app.add_sink(ResourceHandler(registries, Endpoints(served), ApiConfig(), FakeClock(), authorize=None).sink)
    _, _, body = await call_application(app, asgi_scope(method, path, query, {}, b""), b"")
    return orjson.loads(body)


PODS = "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods"
NODES = "/apis/metrics.k8s.io/v1beta1/nodes"


def names(response):
    return [item["metadata"]["name"] for item in response["items"]]


async def test_a_pods_containers_with_units():
    agents = Agents(n1=summary(web={"a": used(250_000_000, 5 << 20), "b": used(1, 1023)}))
    handler = MetricsHandler(agents, Reader(pod("web", "n1", app="web")), FakeClock())
    found = await ask(handler, f"{PODS}/web")
    assert found["kind"] == "PodMetrics"
    assert found["metadata"] == {
        "name": "web", "namespace": "default", "creationTimestamp": TIME, "labels": {"app": "web"},
    }  # fmt: skip
    assert found["timestamp"] == TIME
    assert [c["usage"] for c in found["containers"]] == [
        {"cpu": "250000000n", "memory": "5120Ki"},
        {"cpu": "1n", "memory": "0Ki"},
    ]


async def test_a_node_that_does_not_respond_hides_only_itself():
    agents = Agents(n1=summary(web={"a": used(1, 1)}))
    handler = MetricsHandler(agents, Reader(pod("web", "n1"), pod("lost", "n2"), pod("pending", "")), FakeClock())
    assert names(await ask(handler, NODES)) == ["n1"]
    assert names(await ask(handler, PODS)) == ["web"]


async def test_selectors():
    agents = Agents(n1=summary(web={"a": used(1, 1)}, db={"a": used(1, 1)}))
    handler = MetricsHandler(agents, Reader(pod("web", "n1", app="web"), pod("db", "n1", app="db")), FakeClock())
    assert names(await ask(handler, PODS, query="labelSelector=app%3Ddb")) == ["db"]
    assert names(await ask(handler, PODS, query="fieldSelector=metadata.name%3Dweb")) == ["web"]


async def test_no_rate_yet_means_no_metrics():
    agents = Agents(n1=summary(web={"a": used(None, 1)}))
    handler = MetricsHandler(agents, Reader(pod("web", "n1")), FakeClock())
    assert names(await ask(handler, PODS)) == []
    status = await ask(handler, f"{PODS}/web")
    assert (status["code"], status["message"]) == (404, 'pods.metrics.k8s.io "web" not found')


async def test_many_requests_query_an_agent_once():
    clock = FakeClock()
    agents = Agents(n1=summary(), n2=summary())
    handler = MetricsHandler(agents, Reader(), clock)
    await asyncio.gather(*(ask(handler, NODES) for _ in range(20)))
    assert sorted(agents.asked) == ["n1", "n2"]
    await clock.advance(CACHE_SECONDS)
    await ask(handler, f"{NODES}/n1")
    assert sorted(agents.asked) == ["n1", "n1", "n2"]


async def test_metrics_are_read_only():
    handler = MetricsHandler(Agents(), Reader(), FakeClock())
    assert (await ask(handler, f"{NODES}/n1", method="DELETE"))["code"] == 405
    assert (await ask(handler, NODES, "watch=1"))["code"] == 405


async def test_concurrent_requests_share_a_failure_but_later_ones_retry():
    agents = Agents()
    handler = MetricsHandler(agents, Reader(), FakeClock())
    await asyncio.gather(*(ask(handler, f"{NODES}/n1") for _ in range(20)))
    assert agents.asked == ["n1"]
    await ask(handler, f"{NODES}/n1")
    assert agents.asked == ["n1", "n1"]


async def test_the_window_is_the_one_that_the_agent_has_measured():
    measured = summary(web={"a": used(1, 1)})
    measured["node"]["cpu"]["windowSeconds"] = 1
    handler = MetricsHandler(Agents(n1=measured), Reader(pod("web", "n1")), FakeClock())
    assert (await ask(handler, f"{PODS}/web"))["window"] == "1s"
