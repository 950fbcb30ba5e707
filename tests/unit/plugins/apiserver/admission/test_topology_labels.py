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
