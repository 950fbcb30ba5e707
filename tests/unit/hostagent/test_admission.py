"""What a node refuses of what was bound to it."""

from types import SimpleNamespace

import pytest

from tests.support.agent import make_pod
from tests.support.pods import build_pod
from windlass.apimachinery.meta import is_terminal
from windlass.apis.resources import NODES, PODS
from windlass_hostagent.pods.admission import rejection_of
from windlass_kinds.rules.pod_resources import pod_requests

ALLOCATABLE = {"cpu": "2", "memory": "1Gi", "pods": "3"}
NODE = {"metadata": {"name": "n1", "labels": {"zone": "a"}}}


def taken(*pods):
    return [
        SimpleNamespace(pod=one, requests=pod_requests(one["spec"]), is_active=not is_terminal(one)) for one in pods
    ]


def pod(phase="Running", selector=None, **requests):
    containers = [{"name": "c", "resources": {"requests": requests}}]
    return build_pod("p", containers=containers, nodeSelector=selector or {}, status={"phase": phase})


def listening(phase="Running", **port):
    return build_pod("p", containers=[{"name": "c", "ports": [{"hostPort": 80, **port}]}], status={"phase": phase})


@pytest.mark.parametrize(
    ("new", "others", "reason"),
    [
        (pod(cpu="2"), [], None),
        (pod(cpu="2001m"), [], "OutOfcpu"),
        (pod(cpu="1"), [pod(cpu="1500m")], "OutOfcpu"),
        (pod(cpu="1"), [pod("Succeeded", cpu="1500m"), pod("Failed", cpu="1")], None),
        (pod(memory="2Gi"), [], "OutOfmemory"),
        (pod(**{"example.com/gpu": "1"}), [], None),  # counted by the scheduler alone, from the Node object
        (pod(**{"hugepages-2Mi": "2Mi"}), [], "OutOfhugepages-2Mi"),
        (pod(), [pod(cpu="9")], None),
        (pod(), [pod(), pod(), pod()], "OutOfpods"),
        (pod(selector={"zone": "b"}), [], "NodeAffinity"),
        (pod(selector={"zone": "b"}, memory="2Gi", **{"ephemeral-storage": "1"}), [], "OutOfmemory"),
        (listening(), [listening()], "NodePorts"),
        (listening(hostIP="10.0.0.1"), [listening()], "NodePorts"),
        (listening(hostIP="10.0.0.1"), [listening(hostIP="10.0.0.2")], None),
        (listening(protocol="UDP"), [listening(), listening(hostPort=81, protocol="UDP")], None),
        (listening(), [listening("Failed")], None),
    ],
)
def test_rejection(new, others, reason):
    found = rejection_of(new, taken(*others), ALLOCATABLE, NODE)
    assert (found.reason if found else None) == reason


@pytest.mark.parametrize(
    ("effect", "tolerations", "reason"),
    [
        ("NoExecute", [], "TaintToleration"),
        ("NoExecute", [{"key": "team", "value": "other"}], "TaintToleration"),
        ("NoExecute", [{"key": "team", "operator": "Exists", "tolerationSeconds": 1}], None),
        ("NoSchedule", [], None),
    ],
)
def test_only_no_execute_taints_reject(effect, tolerations, reason):
    node = {**NODE, "spec": {"taints": [{"key": "team", "value": "own", "effect": effect}]}}
    found = rejection_of(build_pod("p", tolerations=tolerations), [], ALLOCATABLE, node)
    assert (found.reason if found else None) == reason


def test_the_message_has_the_numbers():
    found = rejection_of(pod(cpu="1"), taken(pod(cpu="1500m")), ALLOCATABLE, None)
    assert found is not None
    assert found.message.endswith("resource: cpu, requested: 1000, used: 1500, capacity: 2000")


def test_extended_resources_that_the_agent_offers_are_counted():
    found = rejection_of(pod(**{"example.com/gpu": "2"}), [], {**ALLOCATABLE, "example.com/gpu": "1"}, NODE)
    assert found is not None
    assert found.reason == "OutOfexample.com/gpu"


def labelled(zone):
    return {"metadata": {"name": "n1", "namespace": "", "labels": {"zone": zone}}}


async def bind_with_stale_node(boxes, zone):
    """Bind a pod that needs zone b while the agent has cached zone a. The API has `zone`, or no Node."""
    box = boxes()
    box.context.node = {"metadata": {**labelled("a")["metadata"], "resourceVersion": "0"}}
    if zone:
        box.api.put(NODES, labelled(zone))
    await box.start()
    box.api.put(PODS, make_pod(nodeSelector={"zone": "b"}))
    await box.advance(3)
    return box


@pytest.mark.parametrize(("zone", "phase", "reason"), [("b", "Running", None), ("c", "Failed", "NodeAffinity")])
async def test_labels_are_checked_against_the_current_node(boxes, zone, phase, reason):
    status = (await bind_with_stale_node(boxes, zone)).api.stored("pods", "web", "default")["status"]
    assert (status["phase"], status.get("reason")) == (phase, reason)


async def test_a_pod_waits_while_the_node_cannot_be_read(boxes):
    box = await bind_with_stale_node(boxes, None)
    assert box.api.stored("pods", "web", "default")["status"]["phase"] == "Pending"
    box.api.put(NODES, labelled("b"))
    await box.advance(3)
    assert box.api.stored("pods", "web", "default")["status"]["phase"] == "Running"


async def test_a_pod_deleted_while_waiting_never_starts(boxes):
    box = await bind_with_stale_node(boxes, None)
    await box.api.delete(PODS, "web", "default", grace_period_seconds=0)
    box.api.put(NODES, labelled("b"))
    await box.advance(3)
    assert not await box.runtime.list_pod_sandboxes()


def named(name, **spec):
    made = make_pod(**spec)
    made["metadata"] |= {"name": name, "uid": f"uid-{name}"}
    return made


async def test_a_rejected_pod_takes_nothing_from_the_next(boxes):
    box = boxes()
    containers = [{"name": "main", "image": "app:1", "ports": [{"containerPort": 80, "hostPort": 80}]}]
    await box.start()
    box.api.put(PODS, named("rejected", containers=containers, os={"name": "windows"}))
    for name in ("first", "second"):
        box.api.put(PODS, named(name, containers=containers))
    await box.advance(3)
    reasons = [box.api.stored("pods", name)["status"].get("reason") for name in ("rejected", "first", "second")]
    assert reasons == ["PodOSNotSupported", None, "NodePorts"]


def test_a_pod_that_fits_beside_all_others_needs_only_their_requests():
    others = [SimpleNamespace(requests={"cpu": 500}), SimpleNamespace(requests={"cpu": 500})]
    assert rejection_of(pod(cpu="1"), others, ALLOCATABLE, NODE) is None
