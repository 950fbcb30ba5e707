"""The layers that Compose's services keep count as their pods' use of the disk, and cannot keep it full."""

from tests.unit.hostagent.eviction.test_disk_guard import GIB, Node, is_held, pod
from windlass.plugin.interfaces.runtime_features import KeptLayer
from windlass_hostagent.eviction.disk.holdings import CONTAINER_FILES, Holding, Kind
from windlass_hostagent.eviction.disk.kept_layers import with_kept_layers

SIGNALS = ["nodefs.available", "imagefs.available"]


class KeepingNode(Node):
    """`own["layer"]` is the size of a layer that `holder` has, and `own["scratch"]` that of its emptyDir."""

    holder = "first"

    async def measure(self, _sample, _pods):
        parts = {CONTAINER_FILES: {}, "its emptyDir": self._amounts(self.own.get("scratch", 0))}
        own = Holding(Kind.POD, self.holder, f"default/{self.holder}", {}, 0, [self.holder], parts)
        return await with_kept_layers([own] if self.holder in self.pods else [], self, SIGNALS)

    async def list_kept_layers(self):
        labels = {"container": "db", "group": "shop/1", "pod_uid": self.holder}
        return [KeptLayer("first-db", "c", labels)] if "layer" in self.own else []

    async def kept_layer_bytes(self, _name):
        return self.own["layer"] * GIB

    async def remove_kept_layer(self, _name):
        self.own.pop("layer", None)

    keep_layer = label_kept_layer = remove_kept_layer


async def started(size):
    node = KeepingNode(pod("first"), pod("second"))
    node.own["layer"] = size
    assert await node.check() == []
    return node


async def test_a_layer_that_fills_the_disk_is_deleted_with_the_eviction():
    node = await started(1)
    node.own["layer"] = 86
    assert await node.check() == ["first"]
    assert "layer" not in node.own
    assert "Its files outside volumes are deleted" in node.causes["first"].message
    await node.check()
    assert "The node has deleted all of its files outside volumes. It has enough" in node.guard.message


async def test_a_layer_stays_if_the_pod_has_filled_the_disk_otherwise():
    node = await started(20)
    node.own["scratch"] = 66
    assert await node.check() == ["first"]
    assert node.own["layer"] == 20


async def test_a_pod_is_not_blamed_for_the_layer_that_it_has_inherited():
    node = await started(60)
    node.holder = "second"
    node.outside = 36
    assert await node.check() == []
    assert node.own["layer"] == 60


async def test_the_layer_of_a_stopped_service_is_named_and_stays():
    node = await started(1)
    del node.pods["first"]
    node.own["layer"] = 86
    assert await node.check() == []
    assert "shop/db (a stopped Compose service) has taken 86Gi" in node.guard.message
    assert "windlass compose rm" in node.guard.message


async def test_a_layer_that_is_stopped_in_time_stays_and_holds_the_replacement():
    node = await started(1)
    node.pods["first"] = pod("first", owner="web")
    node.own["layer"] = 78
    assert await node.check() == ["first"]
    node.outside = 22  # what fills the rest later must not cost these files
    await node.clock.advance(3600)
    await node.check()
    assert node.own["layer"] == 78
    assert await is_held(node, "next")
    del node.own["layer"]
    await node.check()
    assert not await is_held(node, "next")


async def test_a_layer_that_fills_the_rest_until_its_pod_is_killed_is_deleted():
    node = await started(1)
    node.own["layer"] = 78
    await node.guard.check()
    node.own["layer"] = 90
    node.pods["first"]["status"]["phase"] = "Failed"
    assert await node.check() == ["first"]
    assert "layer" not in node.own
