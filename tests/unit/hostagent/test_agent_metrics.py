"""The agent's registry, which `/metrics` serves, has the metrics that its modules declare."""

import pytest
from prometheus_client import REGISTRY

from windlass.apis.resources import PODS
from windlass.client import Client, InProcessTransport
from windlass.testing.clock import FakeClock
from windlass_hostagent.agent import HostAgent, NodeSettings
from windlass_hostagent.metrics import runtime_call, storage_call
from windlass_hostagent.pods.manager import RELIST_SECONDS
from windlass_runtime.hollow.driver import build


async def test_the_metrics_of_dns_and_the_client_are_served(tmp_path):
    clock = FakeClock()
    runtime, client = build({"clock": clock, "node_name": "one"}), Client(InProcessTransport(None))
    settings = NodeSettings("one", "127.0.0.1", tmp_path)
    agent = HostAgent(settings, client=client, runtime=runtime, runtime_name="hollow", network=None, clock=clock)
    names = {metric.name for metric in agent._registry.collect()}
    assert {
        "windlass_hostagent_pods",
        "windlass_dns_queries",
        "windlass_informer_lists",
        "kubernetes_build_info",
    } <= names


async def test_a_pods_start_and_the_relist_are_counted(boxes, pod):
    series = [
        ("kubelet_pod_start_duration_seconds_count", {}),
        ("kubelet_runtime_operations_total", {"operation_type": "run_podsandbox"}),
        ("kubelet_runtime_operations_duration_seconds_count", {"operation_type": "start_container"}),
        ("kubelet_pleg_relist_duration_seconds_count", {}),
    ]
    before = [value_of(*one) for one in series]
    syncs = value_of("kubelet_pod_worker_duration_seconds_count", {"operation_type": "create"})
    node = boxes()
    await node.start()
    node.api.put(PODS, pod("web"))
    await node.advance(RELIST_SECONDS + 1)
    assert [value_of(*one) for one in series] == [count + 1 for count in before]
    assert value_of("kubelet_pod_worker_duration_seconds_count", {"operation_type": "create"}) > syncs


async def test_failed_calls_are_counted_and_raised():
    async def fail():
        raise OSError("broken")

    with pytest.raises(OSError, match="broken"):
        await runtime_call("test", fail())
    with pytest.raises(OSError, match="broken"):
        await storage_call("volume_mount", "test", fail())
    mount = {"operation_name": "volume_mount", "volume_plugin": "test"}
    assert value_of("kubelet_runtime_operations_errors_total", {"operation_type": "test"}) == 1
    assert value_of("storage_operation_errors_total", mount) == 1
    assert value_of("storage_operation_duration_seconds_count", mount | {"status": "fail-unknown"}) == 1


def value_of(name, labels):
    return REGISTRY.get_sample_value(name, labels) or 0
