"""What a Node says of itself."""

import asyncio
from contextlib import suppress

import pytest

from tests.support.agent import Node
from tests.support.pods import pod_manifest
from tests.support.waiting import eventually
from windlass.aio import first
from windlass.apimachinery.meta import get_condition
from windlass.apis.resources import LEASES, NODES, PODS
from windlass.errors import NetworkDriverError, NotFoundError
from windlass.plugin.interfaces.runtime import Image, SandboxConfig
from windlass.testing.clock import FakeClock
from windlass_hostagent.agent import HostAgent, NodeSettings
from windlass_hostagent.node import fingerprint
from windlass_hostagent.node.registration import node_object, register_node
from windlass_hostagent.node.status import MAX_IMAGES, RECHECK_SECONDS, NodeHealth, NodeStatusReporter, shown_images
from windlass_hostagent.pods.observation import LABEL_NAME, LABEL_NAMESPACE
from windlass_runtime.hollow.driver import build

DONGLE = "example.com/dongle"


async def healthy():
    return NodeHealth({})


def test_the_largest_named_images_are_shown():
    images = [Image(f"id{size}", (f"web:{size}",), size) for size in range(100)]
    shown = shown_images([Image("unnamed", (), 1000), *images])
    assert shown[0] == {"names": ["web:99"], "sizeBytes": 99}
    assert len(shown) == MAX_IMAGES


async def test_a_newly_labeled_node_admits_pods_that_select_it(boxes, pod):
    """Also when there was no reason to write its status meanwhile."""
    box = boxes()

    node = box.api.put(NODES, {"metadata": {"name": "n1"}, "status": {}})
    box.context.node = node
    reporter = NodeStatusReporter(box.context, {}, healthy)
    await reporter.report()
    await box.start()
    written = box.api.stored("nodes", "n1", "")
    box.api.put(NODES, {**written, "metadata": {"name": "n1", "labels": {"disk": "ssd"}}})
    await box.advance(RECHECK_SECONDS)
    await reporter.report()
    box.api.put(PODS, pod(nodeSelector={"disk": "ssd"}))
    await box.settle()
    assert box.api.stored("pods", "web")["status"]["phase"] == "Running"


def test_of_two_copies_of_the_node_the_newer_one_counts(boxes):
    context = boxes().context
    for version, labels in (("9", {}), ("10", {"new": ""}), ("8", {})):
        context.note_node({"metadata": {"name": "n1", "resourceVersion": version, "labels": labels}})
    assert context.node["metadata"]["labels"] == {"new": ""}


def test_an_advertised_resource_becomes_allocatable_until_it_is_removed(windlass_cluster, tmp_path):
    async def advertise(client):
        clock = FakeClock()
        context = Node(data_dir=tmp_path).context
        context.client, context.clock, context.node_name = client, clock, "plain"
        context.allocatable = context.capacity.resources()
        context.node = await client.create(NODES, {"metadata": {"name": "plain"}})
        reporter = NodeStatusReporter(context, {}, healthy)
        await reporter.report()
        seen = []
        for amount in ("4", "3", None):
            await client.patch(NODES, "plain", {"status": {"capacity": {DONGLE: amount}}}, subresource="status")
            await clock.advance(RECHECK_SECONDS)
            await reporter.report()
            seen.append((await client.get(NODES, "plain"))["status"]["allocatable"].get(DONGLE))
        return seen

    assert windlass_cluster.run(advertise) == ["4", "3", None]


def test_every_size_of_huge_pages_is_listed(tmp_path, monkeypatch):
    monkeypatch.setattr(fingerprint, "HUGE_PAGES", tmp_path)
    for size in (64, 2048, 1048576):
        (tmp_path / f"hugepages-{size}kB").mkdir()
    resources = fingerprint.read_capacity(tmp_path).resources()
    assert [resources[f"hugepages-{size}"] for size in ("64Ki", "2Mi", "1Gi")] == ["0"] * 3


@pytest.mark.parametrize("annotations", [None, {"node.alpha.kubernetes.io/ttl": "15"}], ids=["new", "existing"])
def test_a_node_has_the_labels_and_annotations_of_a_kubelet(windlass_cluster, annotations):
    async def register(client):
        if annotations:
            await client.create(NODES, {"metadata": {"name": "plain", "annotations": annotations}})
        info = fingerprint.read_node_info("hollow://1")
        return await register_node(client, node_object("plain", (), {"nodeInfo": info}, {}), FakeClock())

    metadata = windlass_cluster.run(register)["metadata"]
    assert metadata["annotations"] == {
        "volumes.kubernetes.io/controller-managed-attach-detach": "true",
        "node.alpha.kubernetes.io/ttl": "15" if annotations else "0",
    }
    for key in ("kubernetes.io/os", "kubernetes.io/arch"):
        assert metadata["labels"][f"beta.{key}"] == metadata["labels"][key]


def test_a_pod_without_containers_is_not_ready_when_the_lease_is_renewed(windlass_cluster, tmp_path):
    """`windlass up` returns at that renewal. Here the network never comes up, so no worker can correct the pod."""
    ready = [{"type": "Ready", "status": "True"}]
    running = {"name": "main", "image": "web", "imageID": "", "restartCount": 0, "state": {"running": {}}}
    status = {"phase": "Running", "conditions": ready, "containerStatuses": [running | {"ready": True}]}

    async def restart(client):
        clock = FakeClock()
        runtime = build({"clock": clock, "node_name": "lame"})
        await client.create(NODES, {"metadata": {"name": "lame"}, "status": {"conditions": ready}})
        for name in ("stopped", "running"):
            await client.create(PODS, pod_manifest(name, nodeName="lame"), "default")
            await client.patch(PODS, name, {"status": status}, "default", subresource="status")
        labels = {LABEL_NAME: "running", LABEL_NAMESPACE: "default"}
        await runtime.run_pod_sandbox(SandboxConfig("running", "default", "1", labels=labels))
        settings = NodeSettings("lame", "127.0.0.1", tmp_path)
        agent = HostAgent(
            settings, client=client, runtime=runtime, runtime_name="hollow", network=Network(), clock=clock
        )

        async def has_lease():
            return (await client.list(LEASES, "kube-node-lease", field_selector="metadata.name=lame"))["items"]

        await first(agent.run(), eventually(has_lease))
        return [(await client.get(PODS, name, "default"))["status"] for name in ("stopped", "running")]

    shown = windlass_cluster.run(restart)
    assert [status["containerStatuses"][0]["ready"] for status in shown] == [False, True]
    assert [get_condition({"status": status}, "Ready")["status"] for status in shown] == ["False", "True"]


def test_a_restarted_agent_renews_its_lease_before_it_reports_on_pods(windlass_cluster, tmp_path, monkeypatch):
    async def restart(client):
        reporting = asyncio.Event()

        async def report_forever(_context):
            reporting.set()
            await asyncio.Event().wait()

        monkeypatch.setattr("windlass_hostagent.agent.withdraw_stale_readiness", report_forever)
        metadata = {"name": "slow"}
        status = {"conditions": [{"type": "Ready", "status": "True"}]}
        await client.create(NODES, {"metadata": metadata, "status": status})
        await client.create(LEASES, {"metadata": metadata, "spec": {"holderIdentity": "slow"}}, "kube-node-lease")
        clock = FakeClock()
        runtime = build({"clock": clock, "node_name": "slow"})
        settings = NodeSettings("slow", "127.0.0.1", tmp_path)
        agent = HostAgent(settings, client=client, runtime=runtime, runtime_name="hollow", network=None, clock=clock)
        await first(agent.run(), reporting.wait())
        return (await client.get(LEASES, "slow", "kube-node-lease"))["spec"]

    spec = windlass_cluster.run(restart)
    assert spec["renewTime"]
    assert not spec.get("holderIdentity"), "`windlass up` would return"


class Network:
    """A pod network that cannot be made, until it can."""

    def __init__(self):
        self.fault = NetworkDriverError("range 10.9.0.0/24 overlaps")

    async def setup(self, _config):
        if self.fault:
            raise self.fault

    async def status(self):
        """Find nothing wrong."""

    async def gc(self, _valid):
        """Find nothing to free."""


def test_a_failed_network_setup_is_reported(windlass_cluster, tmp_path):
    """It is no silent node, and Ready as soon as there is a network."""
    clock, network = FakeClock(), Network()
    runtime = build({"clock": clock, "node_name": "lame"})

    async def conditions(client):
        await clock.advance(1)
        status = (await client.get(NODES, "lame")).get("status") or {}
        return {one["type"]: (one["status"], one["message"]) for one in status.get("conditions") or ()}

    async def start(client):
        settings = NodeSettings("lame", "127.0.0.1", tmp_path)
        agent = HostAgent(settings, client=client, runtime=runtime, runtime_name="hollow", network=network, clock=clock)
        running = asyncio.ensure_future(agent.run())
        told = []
        async with asyncio.timeout(60):
            while not told or told[-1][0] != "True":
                with suppress(NotFoundError):
                    shown = (await conditions(client)).get("Ready")
                    told += [shown] if shown and shown not in told else []
                if told and "overlaps" in told[-1][1]:
                    network.fault = None
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        return told

    told = windlass_cluster.run(start)
    assert ("False", "container runtime network not ready: range 10.9.0.0/24 overlaps") in told
    assert {status for status, _ in told[:-1]} == {"False"}
