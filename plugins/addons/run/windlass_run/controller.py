"""Replaces the pods of runs that cannot start as they were admitted. See `placement` and `fallback`.

It acts only on pods that admission has annotated. Another API server might admit the same pod again and again.
"""

from contextlib import suppress

from windlass import ConflictError, ControllerContext, NotFoundError, Obj
from windlass.apis.resources import JOBS, NODES, PERSISTENTVOLUMECLAIMS, PODS
from windlass.client import KeyedLoop, own_key, split_key
from windlass.objects import annotations_of, get_controller_of, is_being_deleted, is_controlled_by, is_terminal
from windlass_run import fallback, names, placement, states

TRACKING = "batch.kubernetes.io/job-tracking"
POLL_SECONDS = 2.0
"""How often the cached node of a waiting pod is checked. That costs less than handling each change of each node."""


def _waits(pod: Obj) -> bool:
    return names.HOME_NODE in annotations_of(pod) and not (pod["spec"].get("nodeName") or is_terminal(pod))


def _has_failed_check(pod: Obj) -> bool:
    return names.FALLBACK in annotations_of(pod) and is_terminal(pod) and bool(states.launcher_failure(pod))


def _keys_of(pod: Obj) -> list[str]:
    annotations = pod["metadata"].get("annotations") or ()
    return own_key(pod) if names.HOME_NODE in annotations or names.FALLBACK in annotations else []


class AttemptController:
    """Replaces the pods of runs that cannot start. The keys of its work queue are those of pods."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._recorder = context.recorder
        self._pods = context.informers.informer(PODS)
        self._nodes = context.informers.informer(NODES)
        self._claims = context.informers.informer(PERSISTENTVOLUMECLAIMS)
        self._loop = KeyedLoop("windlass-run-attempts", context.clock)
        self._loop.feed(self._pods, _keys_of, optional=True)
        for consulted in (self._nodes, self._claims):
            self._loop.feed(consulted, lambda _obj: (), among=(), optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self.reconcile)

    async def reconcile(self, key: str) -> float | None:
        """Delete a pod if its successor would be different, and could start."""
        pod = self._pods.get(*split_key(key))
        if not pod or is_being_deleted(pod):
            return None
        with suppress(NotFoundError, ConflictError):
            if names.WITHDRAWN in annotations_of(pod):
                await self._delete_withdrawn(pod)
            elif _has_failed_check(pod):
                await self._fall_back(pod)
            elif _waits(pod) and self._has_wrong_directory(pod):
                await self._withdraw(pod)
        return POLL_SECONDS if _waits(pod) else None

    def _claim_of(self, pod: Obj) -> Obj | None:
        return self._claims.get(pod["metadata"]["namespace"], states.claim_of(pod))

    def _has_wrong_directory(self, pod: Obj) -> bool:
        """Return whether admission would now choose the other way between the earlier claim and a new one."""
        is_available = placement.is_available(self._nodes.get("", annotations_of(pod)[names.HOME_NODE]), pod)
        if not placement.abandoned_node(pod):
            return not is_available
        claim = self._claim_of(pod)
        is_being_placed = claim is not None and names.SELECTED_NODE in annotations_of(claim)
        return is_available and not is_being_placed

    async def _withdraw(self, pod: Obj) -> None:
        """Remove the Job's finalizer, so that the deletion does not count as a failure."""
        metadata = pod["metadata"]
        changes = {
            "resourceVersion": metadata["resourceVersion"],
            "finalizers": [name for name in metadata.get("finalizers") or () if name != TRACKING],
            "annotations": {names.WITHDRAWN: "true"},
        }
        await self._client.patch(PODS, metadata["name"], {"metadata": changes}, metadata["namespace"])

    async def _delete_withdrawn(self, pod: Obj) -> None:
        """Delete a pod, and its own claim if that never had a volume. The claim would count against a quota."""
        await self._delete(pod)
        claim = self._claim_of(pod)
        if claim and is_controlled_by(claim, pod["metadata"]["uid"]):
            metadata = claim["metadata"]
            if not claim["spec"].get("volumeName"):
                version = metadata["resourceVersion"]
                await self._client.delete(
                    PERSISTENTVOLUMECLAIMS, metadata["name"], metadata["namespace"], resource_version=version
                )

    async def _fall_back(self, pod: Obj) -> None:
        owner = get_controller_of(pod)
        if not owner:
            return
        namespace = pod["metadata"]["namespace"]
        job = await self._client.get(JOBS, owner["name"], namespace)
        if (
            job["metadata"]["uid"] != owner["uid"]
            or names.FALLBACK not in annotations_of(job)
            or states.failure_of(job)
        ):
            return
        if not fallback.reason_of(job):
            reason = states.launcher_failure(pod)
            await self._client.patch(JOBS, owner["name"], fallback.job_patch(job, reason), namespace)
            message = f"The run starts without the launcher, because {reason}: {fallback.WITHOUT_LAUNCHER}"
            self._recorder.event(job, "Warning", "NoLauncher", message)
        await self._delete(pod)  # or `kubectl logs job/NAME` might choose it

    async def _delete(self, pod: Obj) -> None:
        metadata = pod["metadata"]
        await self._client.delete(PODS, metadata["name"], metadata["namespace"], uid=metadata["uid"])
