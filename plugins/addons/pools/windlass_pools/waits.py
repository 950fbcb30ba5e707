"""Writes the condition `NodeExpected` of pods and Jobs. Their owners may read it, though not the pools."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

from windlass import ConflictError, ControllerContext, NotFoundError, Obj
from windlass.apis.resources import JOBS, PODS
from windlass.clock import rfc3339
from windlass_pools.caches import Caches, condition_of
from windlass_pools.demand import Work
from windlass_pools.names import NODE_EXPECTED
from windlass_pools.planning import Wait

STRATEGIC_MERGE = "application/strategic-merge-patch+json"
MAX_WRITES = 25
"""For each sync, so that a backlog does not delay the next machine. Each write causes another sync."""


async def report_waits(
    work: Sequence[Work], waits: Mapping[str, Wait], context: ControllerContext, caches: Caches
) -> None:
    """Set the condition of the work that waits for a pool, and remove it from the rest. Raises ApiError."""
    waiting = {owner["metadata"]["uid"]: (owner, waits.get(one.uid)) for one in work for owner in one.owners}
    marked = {obj["metadata"]["uid"]: (obj, None) for obj in caches.marked()}
    outdated = [(obj, wait) for obj, wait in {**marked, **waiting}.values() if wait != _stored_wait(obj)]
    for obj, wait in outdated[:MAX_WRITES]:
        condition = {"type": NODE_EXPECTED, "$patch": "delete"}
        if wait:
            condition = {"type": NODE_EXPECTED, "status": str(wait.is_expected), "reason": wait.reason}
            condition |= {"message": wait.message, "lastTransitionTime": rfc3339(context.clock.now())}
        metadata = obj["metadata"]
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": {"conditions": [condition]}}
        resource = JOBS if "template" in obj["spec"] else PODS
        with suppress(NotFoundError, ConflictError):
            await context.client.patch(
                resource,
                metadata["name"],
                patch,
                metadata["namespace"],
                patch_type=STRATEGIC_MERGE,
                subresource="status",
            )


def _stored_wait(obj: Obj) -> Wait | None:
    condition = condition_of(obj, NODE_EXPECTED)
    if not condition:
        return None
    return Wait(condition.get("status") == "True", condition.get("reason", ""), condition.get("message", ""))
