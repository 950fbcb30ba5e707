"""Creates Jobs on the schedules of CronJobs."""

import asyncio
from collections.abc import Sequence

from windlass import AlreadyExistsError, ApiError, Obj
from windlass.aio import clock_jump
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import CRONJOBS, JOBS
from windlass.client import own_key, split_key
from windlass.clock import gaps_of
from windlass.controllers.keyed import KeyedController, delete_existing
from windlass.objects import get_controller_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.cronjob.plan import CronPlan, plan_cron, reference
from windlass_controllers.expectations import Expectations
from windlass_controllers.job.notifications import NotificationDelays
from windlass_controllers.ownership import CONTROLLER_INDEX, controller_index, keys_of_owner
from windlass_kinds.objects.workloads import ScheduleError

SETTLE_SECONDS = 300.0
"""How long after a jump of the clock the timers follow it. A briefer error does not start a nightly Job."""


class CronJobController(KeyedController):
    """A key is a CronJob, requeued for its next scheduled time. Missed runs start one Job in total."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("cronjob", context)
        self._cron_jobs = context.informers.informer(CRONJOBS)
        self._jobs = context.informers.informer(JOBS)
        self._jobs.add_index(CONTROLLER_INDEX, controller_index)
        self._expected = Expectations(self._jobs, context.clock)
        self._written = Expectations(self._cron_jobs, context.clock)
        self._delays = NotificationDelays(context.clock)
        self.loop.feed(self._cron_jobs, own_key)
        self.loop.feed(self._jobs, keys_of_owner("CronJob", lambda _job: ()))

    async def run(self) -> None:
        """Reconcile until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._follow_clock())
            await super().run()

    async def _follow_clock(self) -> None:
        """Replace the timers that were computed from a wrong time."""
        while True:
            await clock_jump(self._clock)
            for cron_job in self._cron_jobs.list():
                self.loop.queue.add_after(key_of(cron_job), SETTLE_SECONDS)

    async def reconcile(self, key: str) -> float | None:
        """Create the Job that is due, delete old Jobs, and update the status."""
        if not (self._expected.are_met(key) and self._written.are_met(key)):
            return 1.0
        namespace, name = split_key(key)
        cron_job = self._cron_jobs.get(namespace, name)
        if cron_job is None:
            self._expected.forget(key)
            self._written.forget(key)
            self._delays.update(key, ())
            return None
        owned = self._jobs.by_index(CONTROLLER_INDEX, cron_job["metadata"]["uid"])
        try:
            plan = plan_cron(cron_job, owned, self._clock.now(), gaps_of(self._clock))
        except ScheduleError as error:
            self._recorder.event(cron_job, "Warning", "UnparseableSchedule", f"unparseable schedule: {error}")
            return None  # only an update can fix the schedule, and that enqueues the key
        for kind, reason, message in plan.events:
            self._recorder.event(cron_job, kind, reason, message)
        delays = self._delays.update(key, owned)
        await self._delete(key, cron_job, [job for job in plan.delete if job["metadata"]["uid"] not in delays])
        await self._create(key, cron_job, plan)
        await self._report(key, cron_job, plan)
        waits = plan.wake_seconds, *delays.values()
        return min((seconds for seconds in waits if seconds is not None), default=None)

    async def _create(self, key: str, cron_job: Obj, plan: CronPlan) -> None:
        if plan.create is None:
            return
        namespace = plan.create["metadata"]["namespace"]
        name = plan.create["metadata"]["name"]
        try:
            created = await self._client.create(JOBS, plan.create, namespace)
        except AlreadyExistsError:
            created = await self._client.get(JOBS, name, namespace)
            if (get_controller_of(created) or {}).get("uid") != cron_job["metadata"]["uid"]:
                self._recorder.event(
                    cron_job,
                    "Warning",
                    "FailedCreate",
                    f"Error creating job: {name} already exists and is not owned by this CronJob",
                )
                return
        except ApiError as error:
            if not error.namespace_is_going:
                self._recorder.event(cron_job, "Warning", "FailedCreate", f"Error creating job: {error}")
            raise
        self._expected.wrote(key, created)
        self._recorder.event(cron_job, "Normal", "SuccessfulCreate", f"Created job {name}")
        plan.status["active"] = [*(a for a in plan.status["active"] if a["name"] != name), reference(created)]

    async def _delete(self, key: str, cron_job: Obj, jobs: Sequence[Obj]) -> None:
        for job in jobs:
            if await delete_existing(self._client, JOBS, job, propagation_policy="Background"):
                self._expected.deleted(key, job)
                self._recorder.event(cron_job, "Normal", "SuccessfulDelete", f"Deleted job {job['metadata']['name']}")

    async def _report(self, key: str, cron_job: Obj, plan: CronPlan) -> None:
        deleted = {job["metadata"]["uid"] for job in plan.delete}
        plan.status["active"] = [a for a in plan.status["active"] if a["uid"] not in deleted]
        if _without_versions(plan.status) != _without_versions(cron_job.get("status") or {}):
            self._written.wrote(key, await self._update_status(CRONJOBS, cron_job, plan.status))


def _without_versions(status: Obj) -> Obj:
    """Return a status without its Jobs' resource versions, which change constantly."""
    active = [{k: v for k, v in a.items() if k != "resourceVersion"} for a in status.get("active") or ()]
    return {**{k: v for k, v in status.items() if v}, "active": active}
