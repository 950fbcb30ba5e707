"""Files of a remote volume that only one node has. Each node reports its own in the claim's status."""

from collections.abc import AsyncIterator

from windlass import Obj
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS
from windlass.objects import is_ready
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_kinds.objects.volumes import (
    SET_ASIDE,
    STILL_OPEN,
    UNKNOWN,
    awaited_uploads,
    claims_of,
    unsent_condition,
    unsent_writes,
)

REASON = "UnsentWrites"
WAITING_FIX = (
    "Bring the volume's server back, or free space on it: the node keeps trying, and the pods then finish. "
    "Or delete the files from a pod on that node. To give them up, run `{abandon}`."
)
FIXES = {
    SET_ASIDE: "On node {node}, copy what you need from the directory that is named above, and delete it.",
    STILL_OPEN: "Make the program call fsync or close the files, or stop its pod.",
    UNKNOWN: "Run `windlass doctor` on node {node}, and read its agent's log.",
}
LOST_FIX = "Only that machine has the files, so bring it back. If it is lost, give them up with `{abandon}`."


async def examine_claim(claim: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield a problem for each node that has unsent files."""
    metadata = claim["metadata"]
    for node, message in unsent_writes(claim).items():
        reason = (unsent_condition(claim, node) or {}).get("reason", "")
        absence = await _absence(node, cluster)
        is_in_use = reason == STILL_OPEN and not absence
        fix = LOST_FIX if absence else FIXES.get(reason, WAITING_FIX)
        abandon = f"windlass abandon-writes {metadata['name']} -n {metadata['namespace']} --node {node}"
        yield Problem(
            REASON,
            f"The volume's server lacks files that only node {node} has{absence}.",
            fix.format(node=node, abandon=abandon),
            [message],
            severity="warning" if is_in_use else "error",
            grace_seconds=None,  # an old file must not make `apply --wait` give up on a rollout that works
            details={"node": node, "state": reason},
        )


async def _absence(name: str, cluster: ClusterReader) -> str:
    """Return a clause for a node that cannot upload, or ''."""
    with cluster.optional():  # tenants may not read nodes
        node = await cluster.get(NODES, name)
        if node is None:
            return ", and that node was deleted"
        if not is_ready(node):
            return ", and that node is not ready"
    return ""


async def held_pod(pod: Obj, cluster: ClusterReader) -> Problem | None:
    """Explain a pod whose end waits for an upload."""
    awaited = awaited_uploads(pod)
    if not awaited:
        return None
    metadata = pod["metadata"]
    node = pod["spec"].get("nodeName", "")
    claim_name = "CLAIM"
    with cluster.optional():
        for name, _ in claims_of(pod):
            if node in unsent_writes(await cluster.get(PERSISTENTVOLUMECLAIMS, name, metadata["namespace"]) or {}):
                claim_name = name
    abandon = f"windlass abandon-writes {claim_name} -n {metadata['namespace']} --node {node}"
    fix = LOST_FIX if await _absence(node, cluster) else WAITING_FIX
    cause = f"A pod's containers have exited, but node {node} has not uploaded the files of its volume."
    evidence = [f"pod {metadata['name']}", awaited]
    return Problem("WaitingForUpload", cause, fix.format(abandon=abandon), evidence, grace_seconds=None)
