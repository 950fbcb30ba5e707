"""What the CSINode and the Node show about the drivers that register with the broker."""

from types import SimpleNamespace

import pytest

from windlass import VolumeDriverError
from windlass.apis.resources import CSINODES, NODES
from windlass.plugin.interfaces.volume import RegisteredDriver
from windlass_hostagent.node.volume_broker import Registrations
from windlass_kinds.rules.volume_attaching import NODE_IDS, node_ids

ZONE = "topology.kubernetes.io/zone"


def test_registrations(windlass_cluster):
    async def run(client):
        async def new_agent():
            context = SimpleNamespace(client=client, node_name="node1", note_node=lambda _node: None)
            return Registrations(context, await client.get(NODES, "node1"), ["plugin.test"])

        async def shown():
            entries = (await client.get(CSINODES, "node1"))["spec"].get("drivers") or ()
            node = await client.get(NODES, "node1")
            assert node["metadata"]["labels"][ZONE] == "z1"
            assert node_ids(node) == {one["name"]: one["nodeID"] for one in entries}
            return {one["name"]: (one["nodeID"], one.get("topologyKeys"), one.get("allocatable")) for one in entries}

        agent = await new_agent()
        await agent.register(RegisteredDriver("a.test", "old", {ZONE: "z1"}, 3))
        await agent.register(RegisteredDriver("a.test", "new", {ZONE: "z1"}, 1 << 40))
        await agent.register(RegisteredDriver("b.test", "b"))
        both = {"a.test": ("new", [ZONE], {"count": 2**31 - 1}), "b.test": ("b", None, None)}
        assert await shown() == both
        for driver, words in (
            (RegisteredDriver("c.test", "c", {ZONE: "z2"}), "topology value collision"),
            (RegisteredDriver("c.test", "c", {"not a key": "v"}), "rejected its node ID or topology"),
            (RegisteredDriver("c.test", ""), "rejected its node ID or topology"),
            (RegisteredDriver("plugin.test", "p"), "already serves"),
        ):
            with pytest.raises(VolumeDriverError, match=words):
                await agent.register(driver)
            await agent.unregister_except(both)
            assert await shown() == both
        await (await new_agent()).unregister_except({"b.test"})
        assert list(await shown()) == ["b.test"]

    windlass_cluster.run(run)


@pytest.mark.parametrize("text", ["", "{", "[]", "null"])
def test_a_damaged_annotation_lists_no_driver(text):
    assert node_ids({"metadata": {"annotations": {NODE_IDS: text}}}) == {}
