"""Runs Jobs."""

import asyncio

from windlass import ApiError, ConflictError, NotFoundError, Obj, ObjView
from windlass.apis.resources import JOBS, PODS
from windlass.client import own_key, split_key
from windlass.controllers.batches import compute, free, slow_start
from windlass.controllers.keyed import KeyedController, is_same_status
from windlass.objects import get_controller_of, is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.expectations import Expectations
from windlass_controllers.job.plan import JobPlan, PodWanted, plan_job
from windlass_controllers.job.tally import FINALIZER, is_open, is_tracked
from windlass_controllers.job.template import new_pod
from windlass_controllers.ownership import (
    CONTROLLER_INDEX,
    claim_dependents,
    controller_index,
    gather_seconds,
    keys_of_owner,
    matching_owners,
    orphans_for,
)
from windlass_controllers.pod_writer import PodWriter

OPEN_INDEX = "open-pods-of-job"
ORPHAN_PREFIX = "left:"


def open_index(pod: ObjView) -> list[str]:
    """Index the relevant pods by their Job's key, so that a sync does not read pods that were already counted."""
    reference = get_controller_of(pod)
    if reference is None or reference["kind"] != "Job" or not is_open(pod):
        return []
    return [f"{pod['metadata']['namespace']}/{reference['name']}"]


def _orphan_key(pod: Obj) -> list[str]:
    """Return the key of an orphaned, terminating pod that still has the tracking finalizer."""
    is_orphan = is_being_deleted(pod) and is_tracked(pod) and get_controller_of(pod) is None
    return [f"{ORPHAN_PREFIX}{key}" for key in own_key(pod)] if is_orphan else []


class JobController(KeyedController):
    """A key is a Job, or a pod orphaned from one. Pods are counted only when the caches show all earlier writes."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("job", context, gather_seconds=self._gather_seconds)
        self._jobs = context.informers.informer(JOBS)
        self._pods = context.informers.informer(PODS)
        self._pods.add_index(CONTROLLER_INDEX, controller_index)
        self._pods.add_index(OPEN_INDEX, open_index)
        self._expected = Expectations(self._pods, context.clock)
        self._written = Expectations(self._jobs, context.clock)
        self._writer = PodWriter(context, self._expected)
        self._batch_sizes: dict[str, int] = {}
        """How many pods a Job's last sync created without an error. The next sync can start with a larger batch."""
        self.loop.feed(self._jobs, own_key)
        possible_owners = matching_owners(self._jobs)
        self.loop.feed(self._pods, keys_of_owner("Job", lambda orphan: possible_owners(orphan) + _orphan_key(orphan)))

    def _gather_seconds(self, key: str) -> float:
        return gather_seconds(self._pods.count(OPEN_INDEX, key))

    async def reconcile(self, key: str) -> float | None:
        """Reconcile one Job."""
        if key.startswith(ORPHAN_PREFIX):
            await self._release_orphan(key)
            return None
        if not (self._expected.are_met(key) and self._written.are_met(key)):
            return 1.0
        namespace, name = split_key(key)
        job = self._jobs.get(namespace, name)
        pods = self._pods.by_index(OPEN_INDEX, key)
        await self._release_strays(key, job, pods)
        if job is None:
            self._batch_sizes.pop(key, None)
            self._expected.forget(key)
            self._written.forget(key)
            self._ages.forget(key)
            return None
        if job["spec"].get("managedBy") not in (None, "kubernetes.io/job-controller"):
            return None
        owned = await claim_dependents(self._client, JOBS, PODS, job, pods + orphans_for(job, self._pods))
        if is_being_deleted(job):
            await self._release(key, [pod for pod in owned if is_tracked(pod)])
            return None
        plan = await compute(plan_job, job, owned, self._clock.now(), self._ages.of(key))
        failure = await self._apply(key, job, plan)
        if failure is not None:
            raise failure
        return plan.again_seconds

    async def _apply(self, key: str, job: Obj, plan: JobPlan) -> ApiError | None:
        """Apply the plan and return any error.

        One status write covers new pods too, unless finished pods wait for it.
        """
        created: list[Obj] = []
        if plan.release:
            create_error, status_error = await asyncio.gather(
                self._create_all(key, job, plan, created), self._write_status(key, job, plan, created)
            )
        else:
            create_error = await self._create_all(key, job, plan, created)
            status_error = await self._write_status(key, job, plan, created)
        await free(created)
        if status_error is not None:
            return status_error
        error = await self._writer.delete_all(key, job, plan.delete)
        withdraw_error = await slow_start(
            plan.withdraw, lambda pod: self._withdraw(key, job, pod), first=len(plan.withdraw)
        )
        return create_error or error or withdraw_error

    async def _create_all(self, key: str, job: Obj, plan: JobPlan, created: list[Obj]) -> ApiError | None:
        first = self._batch_sizes.get(key, 1)
        error = await slow_start(plan.create, lambda wanted: self._create(key, job, wanted, created), first=first)
        if plan.create:
            self._batch_sizes[key] = 1 if error else max(first, len(plan.create))
        return error

    async def _write_status(self, key: str, job: Obj, plan: JobPlan, created: list[Obj]) -> ApiError | None:
        """Write the status, then remove the finalizers of the pods that it lists. Return any error."""
        status = {**plan.status, "active": plan.status["active"] + len(created)}
        try:
            if not is_same_status(job.get("status"), status):
                self._written.wrote(
                    key, await self._client.update(JOBS, {**job, "status": status}, subresource="status")
                )
                for kind, reason, message in plan.events:
                    self._recorder.event(job, kind, reason, message)
            await self._release(key, plan.release)
        except NotFoundError:
            return None  # the Job was deleted; its watch event follows
        except ApiError as error:
            return error
        return None

    async def _create(self, key: str, job: Obj, wanted: PodWanted, created: list[Obj]) -> None:
        created.append(await self._writer.create(key, job, lambda suffix: new_pod(job, wanted, suffix)))

    async def _withdraw(self, key: str, job: Obj, pod: Obj) -> None:
        """Delete a pod without counting it. A pod that changed meanwhile may have finished, and is checked again."""
        if not is_tracked(pod) or await self._release_one(key, pod):
            await self._writer.delete(key, job, pod)

    async def _release(self, key: str, pods: list[Obj]) -> None:
        """Remove the finalizers from counted pods. Raises ApiError."""
        error = await slow_start(pods, lambda pod: self._release_one(key, pod), first=len(pods))
        if error is not None:
            raise error

    async def _release_one(self, key: str, pod: Obj) -> bool:
        metadata = pod["metadata"]
        kept = [name for name in metadata.get("finalizers") or () if name != FINALIZER]
        patch = {
            "metadata": {
                "uid": metadata["uid"],
                "resourceVersion": metadata["resourceVersion"],
                "finalizers": kept or None,
            }
        }
        try:
            written = await self._client.patch(PODS, metadata["name"], patch, metadata["namespace"])
        except ConflictError, NotFoundError:
            return False  # the watch event of the change enqueues the key
        self._expected.wrote(key, written)
        return True

    async def _release_orphan(self, key: str) -> None:
        pod = self._pods.get(*split_key(key.removeprefix(ORPHAN_PREFIX)))
        if pod is not None and _orphan_key(pod):
            await self._release_one(key, pod)
        self._expected.forget(key)

    async def _release_strays(self, key: str, job: Obj | None, pods: list[Obj]) -> None:
        """Remove the finalizers from a deleted Job's pods, for garbage collection. A new Job may have the same name."""
        uid = job["metadata"]["uid"] if job is not None else ""
        strays = await compute(_tracked_by_others, pods, uid)
        if not strays:
            return
        try:
            live = await self._client.get(JOBS, split_key(key)[1], split_key(key)[0])
        except NotFoundError:
            live = {"metadata": {"uid": ""}}
        await self._release(key, await compute(_tracked_by_others, strays, live["metadata"]["uid"]))


def _tracked_by_others(pods: list[Obj], job_uid: str) -> list[Obj]:
    return [pod for pod in pods if is_tracked(pod) and (get_controller_of(pod) or {}).get("uid") != job_uid]
