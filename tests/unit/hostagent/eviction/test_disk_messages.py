"""What a node's condition and `why` report about a full disk."""

from types import SimpleNamespace

from tests.unit.hostagent.eviction.test_disk_guard import EXITED, container, pod, started
from windlass_diagnosis.checks import disks, nodes
from windlass_hostagent.eviction.manager import EvictionPolicy
from windlass_hostagent.eviction.thresholds import parse_thresholds
from windlass_hostagent.node.status import NodeHealth, build_conditions


async def test_a_claim_that_is_deleted_ends_the_shortage():
    node = await started(pod("writer"))
    node.claim = 87
    await node.check()
    node.claim = 0
    await node.check()
    await node.check()
    await node.check()
    assert not node.has_pressure


async def test_a_pod_that_filled_the_disk_and_exited_is_named_after_its_container_is_removed():
    node = await started(pod("writer", phase="Failed"))
    node.containers = [container("writer", 0, EXITED)]
    node.own["writer"] = 87

    async def remove(_container_id):
        node.containers = []
        del node.own["writer"]

    node.remove_container = remove
    assert await node.check() == []
    assert "Pod default/writer has taken 87Gi" in node.guard.message
    assert "enough free space again" in node.guard.message


async def test_the_shortage_that_has_a_culprit_is_the_one_explained():
    hard = parse_thresholds("imagefs.available<15%,nodefs.available<10%")
    node = await started(pod("writer"), outside=84, policy=EvictionPolicy(hard))
    node.own["writer"] = 4  # imagefs was short from the start, so it counts from an empty disk
    await node.guard.check()
    assert "Pod default/writer has taken 4Gi" in node.guard.message


async def test_why_shows_the_cause_and_the_remedy_of_a_node():
    node = await started(pod("writer"))
    node.claim = 87
    await node.check()
    health = NodeHealth({"DiskPressure": True}, explanations={"DiskPressure": node.guard.message})
    reported = {"metadata": {"name": "n1"}, "status": {"conditions": build_conditions(health, [], "")}}
    (problem,) = nodes.examine(reported, SimpleNamespace(seconds_since=lambda _time: 60))
    assert problem.cause.endswith("low on space. Claim default/scans has taken 87Gi, and requests 1Gi.")
    assert problem.fix.startswith("Delete files in the claim")

    async def find(_resource):
        return [reported]

    lines, remedy = await disks.of_nodes(SimpleNamespace(find=find))
    assert (len(lines), remedy) == (1, problem.fix)
    assert "default/scans" in lines[0]
