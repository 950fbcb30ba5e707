"""What a Node says of itself."""

import asyncio
from contextlib import suppress

from windlass.apis.resources import NODES, PODS
from windlass.errors import NetworkDriverError, NotFoundError
from windlass.plugin.interfaces.runtime import Image
from windlass.testing.clock import FakeClock
from windlass_hostagent.agent import HostAgent, NodeSettings
from windlass_hostagent.node.status import MAX_IMAGES, RECHECK_SECONDS, NodeHealth, NodeStatusReporter, shown_images
from windlass_runtime.hollow.driver import build


def test_the_largest_named_images_are_shown():
    images = [Image(f"id{size}", (f"web:{size}",), size) for size in range(100)]
    shown = shown_images([Image("unnamed", (), 1000), *images])
    assert shown[0] == {"names": ["web:99"], "sizeBytes": 99}
    assert len(shown) == MAX_IMAGES


async def test_a_newly_labeled_node_admits_pods_that_select_it(boxes, pod):
    """Also when there was no reason to write its status meanwhile."""
    box = boxes()

    async def healthy():
        return NodeHealth({})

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
