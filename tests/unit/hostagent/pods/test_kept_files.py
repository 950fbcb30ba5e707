"""Which container gets which kept layer, with a runtime that only records them."""

import asyncio
from dataclasses import replace

import pytest

from tests.support.agent import make_pod
from windlass.apis.resources import PODS
from windlass.plugin.interfaces.runtime_features import RuntimeFeatures
from windlass_hostagent.node.status import resource_status
from windlass_hostagent.pods.kept_files.keeper import LayerKeeper
from windlass_kinds.objects.kept_files import DISCARDED_PREFIX, FILES_ID, KEPT_FILES_FEATURE, layers_on


class Layers(dict):
    async def keep_layer(self, layer):
        self[layer.name] = layer

    async def label_kept_layer(self, name, labels):
        self[name] = replace(self[name], labels=labels)

    async def list_kept_layers(self):
        return list(self.values())

    async def remove_kept_layer(self, name):
        del self[name]

    def holders(self):
        """Return the pod that has each layer, by the pod with which the layer began."""
        return {name.removesuffix("-main"): layer.labels["pod_uid"] for name, layer in self.items()}


async def with_layers(node):
    async def features():
        return {"": RuntimeFeatures(kept_layers=True)}

    async def patch(resource, name, change, *rest, **options):
        if resource is PODS:
            return await patch_pod(resource, name, change, *rest, **options)
        return annotated(node, change["metadata"]["annotations"])

    patch_pod = node.api.patch
    node.api.patch = patch
    node.runtime.runtime_features = features
    node.layers = Layers()
    node.context.node = {"metadata": {"name": "n1", "labels": {}, "annotations": {}}, "spec": {}}
    node.context.layers = LayerKeeper(node.context, node.layers, node.manager.pods)
    await node.start()
    node.tasks.append(asyncio.ensure_future(node.context.layers.run(node.manager.adopted)))
    await node.advance(1)
    return node


def annotated(node, changes):
    metadata = node.context.node["metadata"]
    annotations = {key: value for key, value in (metadata["annotations"] | changes).items() if value}
    return node.context.node | {"metadata": metadata | {"annotations": annotations}}


@pytest.fixture
async def node(boxes):
    return await with_layers(boxes())


async def run(node, name, *, owner="set-1", files_id="id-1", revision="1", annotations=None, **spec):
    annotations = {"compose.windlass.dev/revision": revision, FILES_ID: files_id, **(annotations or {})}
    pod = make_pod(name, uid=name, annotations=annotations, **spec)
    pod["metadata"]["labels"] = {"compose.windlass.dev/project": "shop"}
    pod["metadata"]["ownerReferences"] = [{"kind": "ReplicaSet", "name": owner, "uid": owner, "controller": True}]
    node.api.put(PODS, pod)
    await node.advance(1)


async def change(node, name, **metadata):
    pod = node.api.stored("pods", name)
    metadata["annotations"] = pod["metadata"]["annotations"] | metadata.get("annotations", {})
    node.api.put(PODS, pod | {"metadata": pod["metadata"] | metadata})
    await node.advance(3)


async def delete(node, name):
    await change(node, name, deletionTimestamp="2025-01-01T00:00:00Z", deletionGracePeriodSeconds=1)
    assert node.api.stored("pods", name) is None


def phase(node, name):
    return node.api.stored("pods", name)["status"]["phase"]


async def test_a_plain_pod_has_no_layer(node):
    node.api.put(PODS, make_pod())
    await node.advance(1)
    assert (phase(node, "web"), node.layers, node.context.node["metadata"]["annotations"]) == ("Running", {}, {})
    assert KEPT_FILES_FEATURE in resource_status(node.context)["declaredFeatures"]


async def test_each_replica_has_its_own_layer_and_passes_it_on(node):
    await run(node, "a")
    await run(node, "b")
    await delete(node, "b")
    await run(node, "c")
    assert node.layers.holders() == {"a": "a", "b": "c"}
    assert [layer.pod_uid for layer in layers_on(node.context.node)] == ["a", "c"]


async def test_a_replica_that_crashes_keeps_its_layer(node):
    exits = {"hollow.windlass.dev/exit-code": "1", "hollow.windlass.dev/run-seconds": "1"}
    await run(node, "a", annotations=exits)
    await node.advance(4)
    first = node.layers["a-main"].container_id
    assert (await node.runtime.container_status(first)).state == "exited"
    await run(node, "b")
    await node.advance(10)
    assert node.layers.holders() == {"a": "a", "b": "b"}
    assert node.layers["a-main"].container_id != first


async def test_a_replacement_waits_until_its_predecessor_has_stopped(node):
    await run(node, "old")
    await run(node, "new", owner="set-2")
    await node.advance(16)
    assert (phase(node, "new"), node.layers.holders()) == ("Pending", {"old": "old"})
    assert node.recorder.reasons().count("WaitingForFiles") == 1
    await delete(node, "old")
    assert (phase(node, "new"), node.layers.holders()) == ("Running", {"old": "new"})


@pytest.mark.parametrize("other", [{"files_id": "id-2"}, {"revision": "2", "files_id": ""}])
async def test_a_recreated_or_changed_service_starts_at_once_without_the_files(node, other):
    await run(node, "old")
    await run(node, "new", owner="set-2", **other)
    assert (phase(node, "new"), node.layers.holders()) == ("Running", {"old": "old", "new": "new"})


async def test_a_pod_waits_for_its_id_only_if_there_are_files_that_it_could_get(node):
    await run(node, "a", files_id="")
    assert phase(node, "a") == "Running"
    await change(node, "a", annotations={FILES_ID: "id-1"})
    await delete(node, "a")
    await run(node, "b", files_id="")
    assert phase(node, "b") == "Pending"
    await change(node, "b", annotations={FILES_ID: "id-1"})
    assert (phase(node, "b"), node.layers.holders()) == ("Running", {"a": "b"})


async def test_a_layer_without_an_id_ends_with_its_pod(node):
    await run(node, "a", files_id="")
    await node.advance(10)
    assert node.layers.holders() == {"a": "a"}
    await delete(node, "a")
    await node.advance(3)
    assert node.layers == {}


async def test_a_layer_is_discarded_only_while_no_pod_has_it(node):
    async def discard(key):
        node.context.note_node(annotated(node, {f"{DISCARDED_PREFIX}default": key}))
        await node.advance(3)

    await run(node, "a")
    await delete(node, "a")
    await run(node, "b")
    await discard("a-main@b")
    assert node.layers.holders() == {"a": "b"}
    await discard("a-main@a")
    await delete(node, "b")
    assert node.layers.holders() == {"a": "b"}
    await discard("a-main@b")
    assert (node.layers, layers_on(node.context.node)) == ({}, [])


async def test_the_running_container_of_an_earlier_release_is_adopted_once(boxes):
    earlier = boxes()
    await earlier.start()
    await run(earlier, "a")
    (before,) = await earlier.runtime.list_containers()
    await earlier.crash()
    node = await with_layers(boxes(runtime=earlier.runtime, api=earlier.api))
    assert await node.runtime.list_containers() == [before]
    assert node.layers["a-main"].container_id == before.id
    await run(node, "b", owner="set-2")
    await delete(node, "a")
    assert node.layers.holders() == {"a": "b"}


@pytest.mark.parametrize(("files_id", "is_running"), [("id-1", False), ("id-2", True)])
async def test_a_restart_shortens_the_sleep_that_an_update_needs(node, files_id, is_running):
    main = {"name": "main", "image": "app:1", "lifecycle": {"preStop": {"sleep": {"seconds": 6}}}}
    await run(node, "old", containers=[main])
    await run(node, "new", owner="set-2", files_id=files_id)
    await change(node, "old", deletionTimestamp="2025-01-01T00:00:00Z", deletionGracePeriodSeconds=16)
    assert (node.api.stored("pods", "old") is not None) is is_running


async def test_a_halt_skips_the_sleep_that_an_update_needs(node):
    main = {"name": "main", "image": "app:1", "lifecycle": {"preStop": {"sleep": {"seconds": 6}}}}
    await run(node, "web", containers=[main])
    halting = asyncio.ensure_future(node.manager.halt("web", 30))
    await node.advance(1)
    assert halting.done()
    assert await halting == []
