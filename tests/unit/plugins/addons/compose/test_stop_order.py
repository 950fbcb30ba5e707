"""A node that shuts down stops a service before its dependencies."""

import json
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.compose import model_of, of_kind
from windlass.testing.clock import FakeClock
from windlass_compose.markers import DEPENDS_ON, STOP_ORDER
from windlass_compose.rollouts.stop_order import StopOrderController, stop_orders
from windlass_compose.translation import translate
from windlass_compose.translation.inputs import Facts
from windlass_hostagent.shutdown.order import turns


@pytest.fixture
def workloads():
    needs = {"proxy": ["web", "db"], "web": ["db"], "db": [], "other": []}
    services = {name: {"image": "app", "restart": "always", "depends_on": listed} for name, listed in needs.items()}
    return of_kind(translate(model_of({"services": services}), facts=Facts()), "Deployment")


def pod_of(workload):
    name = workload["metadata"]["name"]
    labels = workload["spec"]["template"]["metadata"]["labels"]
    return {"metadata": {"name": name, "uid": name, "namespace": "shop", "labels": labels}, "spec": {}}


async def reconcile(workloads, pods):
    """Run the controller once, and return how many pods it has changed."""
    listed = {"deployments": list(workloads.values()), "pods": list(pods.values())}

    async def patch(_resource, name, change, _namespace):
        pods[name]["metadata"]["annotations"] = change["metadata"]["annotations"]

    context = Mock(clock=FakeClock(), client=Mock(patch=AsyncMock(side_effect=patch)))
    context.informers.informer = lambda resource: Mock(list=lambda _namespace: listed.get(resource.plural, []))
    await StopOrderController(context).reconcile("shop")
    return context.client.patch.await_count


def names_by_turn(pods):
    return [sorted(pod["metadata"]["name"] for pod in turn) for turn in turns(pods.values())]


async def test_services_stop_before_their_dependencies(workloads):
    pods = {name: pod_of(workload) for name, workload in workloads.items()}
    pods["plain"] = {"metadata": {"name": "plain", "uid": "plain", "annotations": {STOP_ORDER: "-1"}}, "spec": {}}
    assert await reconcile(workloads, pods) == 2
    assert names_by_turn(pods) == [["proxy"], ["web"], ["db", "other"], ["plain"]]
    assert await reconcile(workloads, pods) == 0

    del workloads["web"]["metadata"]["annotations"][DEPENDS_ON]
    await reconcile(workloads, pods)
    assert names_by_turn(pods) == [["proxy"], ["db", "other", "web"], ["plain"]]


def test_an_invalid_annotation_or_a_cycle_gives_no_order(workloads):
    on_web = workloads["proxy"]["metadata"]["annotations"][DEPENDS_ON]
    workloads["proxy"]["metadata"]["annotations"][DEPENDS_ON] = "[1]"
    assert sorted(stop_orders(list(workloads.values())).values()) == [0, 0, 0, 1]
    only_web = [entry for entry in json.loads(on_web) if entry["service"] == "web"]
    workloads["db"]["metadata"]["annotations"][DEPENDS_ON] = json.dumps(only_web)
    assert stop_orders(list(workloads.values())) == {}


def test_an_order_that_is_no_integer_counts_as_zero():
    orders = {"a": "soon", "b": "0", "c": "9" * 5000}
    pods = {
        name: {"metadata": {"name": name, "uid": name, "annotations": {STOP_ORDER: order}}, "spec": {}}
        for name, order in orders.items()
    }
    assert names_by_turn(pods) == [["a", "b", "c"]]
