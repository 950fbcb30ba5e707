"""Removes what an agent without privileges has reported, once an agent with them starts.

A Node keeps its conditions while its agent restarts. `windlass up` reads them before the new agent's first report.
"""

from windlass import ApiError, Obj
from windlass.apis.resources import NODES
from windlass.client import Client
from windlass.logs import get_logger
from windlass.plugin.hostfs.privileges import Ability, can

UNPRIVILEGED_REASONS = frozenset({"NotRoot", "NotIsolated"})
log = get_logger(__name__)


async def withdraw_unprivileged_conditions(client: Client, node: Obj) -> None:
    """Patch the Node if needed. A failure is logged, and left to the first report."""
    conditions = node["status"]["conditions"]
    was_unprivileged = any("NotRoot" in _reasons(condition) for condition in conditions)
    if not was_unprivileged or not can(Ability.NODE):
        return
    kept = [condition for condition in conditions if UNPRIVILEGED_REASONS.isdisjoint(_reasons(condition))]
    patch = {"metadata": {"resourceVersion": node["metadata"]["resourceVersion"]}, "status": {"conditions": kept}}
    try:
        await client.patch(NODES, node["metadata"]["name"], patch, subresource="status")
    except (ApiError, OSError) as error:
        log.warning("stale_conditions_kept", error=str(error))


def _reasons(condition: Obj) -> list[str]:
    return str(condition.get("reason", "")).split(",")
