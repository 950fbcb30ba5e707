"""A pod gets its node's zone and region, whether it is bound or names the node."""

from tests.reference import servers
from tests.reference.seeds import NAMESPACE, kinds
from tests.reference.session import Session

PODS = f"/api/v1/namespaces/{NAMESPACE}/pods"
ZONE = "topology.kubernetes.io/zone"
REGION = "topology.kubernetes.io/region"


async def test_labels_are_copied_unless_the_pod_has_its_own():
    async with servers.windlass() as transport:
        session = await Session(transport).prepare()
        node = {"metadata": {"name": "east", "labels": {ZONE: "a", REGION: "east", "other": "x"}}}
        await session.call("POST", "/api/v1/nodes", node)
        spec = kinds()["Pod"].base["spec"]
        _, pod = await session.call("POST", PODS, {"metadata": {"name": "a"}, "spec": {**spec, "nodeName": "east"}})
        assert pod["metadata"]["labels"] == {ZONE: "a", REGION: "east"}

        await session.call("POST", PODS, {"metadata": {"name": "b", "labels": {ZONE: "own"}}, "spec": spec})
        binding = {"metadata": {"name": "b"}, "target": {"name": "east"}}
        invalid = {**binding, "metadata": {"name": "b", "labels": ["a"]}}
        assert (await session.call("POST", f"{PODS}/b/binding", invalid))[0] == 400
        await session.call("POST", f"{PODS}/b/binding", binding)
        _, pod = await session.call("GET", f"{PODS}/b")
        assert pod["metadata"]["labels"] == {ZONE: "own", REGION: "east"}


async def test_a_binding_gets_the_current_labels_of_its_node():
    async with servers.windlass() as transport:
        session = await Session(transport).prepare()

        async def labels_after_binding(name):
            await session.call("POST", PODS, {"metadata": {"name": name}, "spec": kinds()["Pod"].base["spec"]})
            await session.call("POST", f"{PODS}/{name}/binding", {"metadata": {"name": name}, "target": {"name": "n"}})
            _, pod = await session.call("GET", f"{PODS}/{name}")
            assert pod["spec"]["nodeName"] == "n"
            return pod["metadata"].get("labels")

        assert await labels_after_binding("early") is None
        _, node = await session.call("POST", "/api/v1/nodes", {"metadata": {"name": "n", "labels": {ZONE: "a"}}})
        assert await labels_after_binding("first") == {ZONE: "a"}
        assert await labels_after_binding("second") == {ZONE: "a"}
        node["metadata"]["labels"] = {ZONE: "b"}
        await session.call("PUT", "/api/v1/nodes/n", node)
        assert await labels_after_binding("moved") == {ZONE: "b"}
        await session.call("DELETE", "/api/v1/nodes/n")
        assert await labels_after_binding("late") is None
