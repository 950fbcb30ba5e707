"""Figures that pods publish of themselves."""

import asyncio
from types import SimpleNamespace

import pytest

from tests.support.pods import build_pod
from windlass.errors import UnavailableError
from windlass.plugin.interfaces.metrics import MetricQuery
from windlass.testing.clock import FakeClock
from windlass_controllers.horizontalpodautoscaler.published import (
    CONCURRENT_PODS,
    FORGET_SECONDS,
    PublishedMetrics,
    parse_metric,
)

TEXT = """
# TYPE queue_length gauge
queue_length{queue="mail"} 3
queue_length{queue="print"} 4
# TYPE requests_total counter
requests_total %d
"""


class Pods:
    """The API server as the source sees it: pods behind a proxy, one Service."""

    def __init__(self, texts):
        self.texts, self.asked = texts, []

    async def raw(self, method, path):
        self.asked.append(path)
        text = self.texts[path.split("/")[6].partition(":")[0]]
        if text is None:
            raise UnavailableError("no answer")
        return SimpleNamespace(body=text.encode())

    async def get(self, resource, name, namespace):
        return {"spec": {"selector": {"app": "web"}}}

    async def list(self, resource, namespace, *, label_selector, **_):
        assert label_selector == "app=web"
        return {"items": [pod(name) for name in self.texts]}


def pod(name, **annotations):
    annotations = {"prometheus.io/scrape": "true", "prometheus.io/port": "8000", **annotations}
    return build_pod(name, namespace="shop", uid=name, annotations=annotations)


def query(name, **labels):
    return MetricQuery("shop", name, {"matchLabels": labels} if labels else None)


async def test_a_gauge_is_read_as_a_value_and_a_counter_as_a_rate():
    clock, pods = FakeClock(), Pods({"a": TEXT % 100, "b": None, "c": "no such text {"})
    source = PublishedMetrics(pods, clock)
    all_three = [pod("a"), pod("b"), pod("c"), pod("d", **{"prometheus.io/scrape": "false"})]
    assert await source.pods_metric(query("queue_length"), all_three) == {"a": 7}
    assert pods.asked[0] == "/api/v1/namespaces/shop/pods/a:8000/proxy/metrics"
    assert await source.pods_metric(query("requests_total"), all_three) is None
    clock.move(10)
    pods.texts["a"] = TEXT % 150
    assert await source.pods_metric(query("requests_total"), all_three) == {"a": 5}
    clock.move(10)
    pods.texts["a"] = TEXT % 3  # it started anew
    assert await source.pods_metric(query("requests_total"), all_three) == {"a": 0}


async def test_an_unread_counter_expires():
    clock = FakeClock()
    source = PublishedMetrics(Pods({"a": TEXT % 100, "b": TEXT % 100}), clock)
    for name, growth in (("a", None), ("a", {"a": 0}), ("b", None), ("a", None)):
        assert await source.pods_metric(query("requests_total"), [pod(name)]) == growth
        clock.move(FORGET_SECONDS if name == "b" else FORGET_SECONDS / 2)


async def test_a_service_has_the_sum_of_its_pods():
    source = PublishedMetrics(Pods({"a": TEXT % 1, "b": TEXT % 1}), FakeClock())
    assert await source.object_metric(query("queue_length", queue="mail"), {"kind": "Service", "name": "web"}) == 6
    assert await source.object_metric(query("queue_length"), {"kind": "Node", "name": "n"}) is None
    assert await source.external_metric(query("queue_length")) is None


@pytest.mark.parametrize(
    ("name", "expected"), [("queue_length", (7, False)), ("requests_total", (5, True)), ("no", (None, False))]
)
def test_parse_metric(name, expected):
    assert parse_metric(TEXT % 5, query(name)) == expected


async def test_many_pods_are_scraped_by_few_tasks(monkeypatch):
    pods, tasks = Pods({f"p{number}": TEXT % 1 for number in range(3 * CONCURRENT_PODS)}), set()
    raw = pods.raw
    monkeypatch.setattr(pods, "raw", lambda *args: tasks.add(asyncio.current_task()) or raw(*args))
    found = await PublishedMetrics(pods, FakeClock()).pods_metric(query("queue_length"), [*map(pod, pods.texts)])
    assert found == dict.fromkeys(pods.texts, 7)
    assert len(tasks) <= CONCURRENT_PODS
