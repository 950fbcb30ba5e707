"""Writes one pod's status: only when it changed, on top of the newest object, never twice at once."""

from typing import Any

from windlass import ConflictError, NotFoundError, Obj
from windlass.apis.resources import PODS
from windlass.logs import get_logger
from windlass.objects import normal_status
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.static.manifest import is_static

ATTEMPTS = 5
log = get_logger(__name__)


def changed_fields(status: Obj, before: Obj) -> Obj:
    """Return the top-level fields of the status that differ, as a merge patch. Pure."""
    differing = {key: value for key, value in status.items() if before.get(key) != value}
    normal = normal_status({"apiVersion": "v1", "kind": "Pod"}, differing)
    return {key: value for key, value in differing.items() if before.get(key) != normal.get(key)}


class StatusWriter:
    """Patches a pod's status if it differs from the API's, and deletes the pod after its cleanup."""

    def __init__(self, context: AgentContext) -> None:
        self._context = context

    async def write(self, pod: Obj, build: Any) -> Obj:
        """Update the pod's status to `build(pod)`, and return the newest known pod.

        Raises ApiError, except for NotFound.

        The patch has the uid and resourceVersion, so that it cannot overwrite another writer's condition. After a
        conflict the pod is read again and the status is rebuilt.
        """
        meta = pod["metadata"]
        if is_static(pod):
            shown = {**pod, "status": build(pod)}
            self._context.on_static_status(shown)
            return shown
        for _ in range(ATTEMPTS):
            patch = changed_fields(build(pod), pod.get("status") or {})
            if not patch:
                return pod
            body = {
                "metadata": {"uid": meta["uid"], "resourceVersion": pod["metadata"]["resourceVersion"]},
                "status": patch,
            }
            try:
                return await self._context.client.patch(
                    PODS, meta["name"], body, meta["namespace"], subresource="status"
                )
            except NotFoundError:
                return pod
            except ConflictError:
                fresh = await self._read(meta)
                if fresh is None:
                    return pod
                pod = fresh
        log.warning("pod_status_conflicts", namespace=meta["namespace"], pod=meta["name"])
        return pod

    async def _read(self, meta: Obj) -> Obj | None:
        """Return the newest version of the pod; None if it was deleted or replaced."""
        try:
            fresh = await self._context.client.get(PODS, meta["name"], meta["namespace"])
        except NotFoundError:
            return None
        return fresh if fresh["metadata"]["uid"] == meta["uid"] else None

    async def finish(self, pod: Obj) -> None:
        """Delete the Pod from the API after its cleanup, unless it was replaced."""
        meta = pod["metadata"]
        if is_static(pod):
            return
        try:
            await self._context.client.delete(
                PODS, meta["name"], meta["namespace"], grace_period_seconds=0, uid=meta["uid"]
            )
        except NotFoundError, ConflictError:
            log.debug("pod_already_gone", namespace=meta["namespace"], pod=meta["name"])
