"""Follows a run's Job and pods across lost connections, and reports what happens to them."""

import asyncio
import re
from collections.abc import Callable
from contextlib import aclosing, suppress

from windlass import ApiError, Obj, Resource, WindlassError
from windlass.aio import first
from windlass.apis.resources import EVENTS, JOBS, PODS
from windlass.client import Client
from windlass.objects import is_being_deleted, is_terminal
from windlass_kinds.objects.volumes import awaited_uploads
from windlass_run import names, placement, results, states
from windlass_run.arrays import trial_number
from windlass_run.programs import Report

RETRY_SECONDS = 0.5
WAIT_SECONDS = 0.8
"""How often the reason for waiting is looked up. It is reported when it is found twice, since most pass at once."""
DENIED = (401, 403)
PROGRESS_REPORTS = 40


class Watcher:
    """`job` and `pods` are the latest known states. Deleted pods stay, and a pod moves to the end when it ends.

    `on_pod` gets every state of a pod, and `is_deleted`. Without `may_have_run`, no program has started while it
    watched.
    """

    def __init__(self, client: Client, job: Obj, report: Report) -> None:
        self.job = job
        self.pods: dict[str, Obj] = {}
        self.on_pod: Callable[..., None] | None = None
        self.may_have_run = False
        self._client = client
        self._report = report
        self._name = job["metadata"]["name"]
        self._namespace = job["metadata"]["namespace"]
        self._changed = asyncio.Event()
        self._is_deleted = False
        self._started: set[str] = set()
        self._stopped: set[str] = set()
        self._finished_trials = results.progress_of(job)[0]

    async def until(self, is_reached: Callable[[], bool] = bool) -> None:
        """Return when the run has finished, or a condition holds. Raises WindlassError if its Job is deleted."""

        async def reached() -> None:
            while not (self._is_deleted or states.is_finished(self.job) or is_reached()):
                await self._changed.wait()
                self._changed.clear()

        await first(reached(), self._follow(JOBS), self._follow(PODS), self._report_waiting())
        if states.is_finished(self.job):
            with suppress(ApiError):  # the Job's last event may have come before that of a pod
                await self._list(PODS)
        elif self._is_deleted:
            raise WindlassError(f"the Job of {self._name} was deleted")

    async def _list(self, resource: Resource) -> str:
        listed = await self._client.list(resource, self._namespace, label_selector=f"{names.LABEL}={self._name}")
        items = {item["metadata"]["uid"]: item for item in listed["items"]}
        known = self.pods if resource is PODS else {self.job["metadata"]["uid"]: self.job}
        for uid in known.keys() - items.keys():
            self._observe(resource, known[uid], is_deleted=True)
        for item in items.values():
            self._observe(resource, item, is_deleted=False)
        return str(listed["metadata"]["resourceVersion"])

    async def _follow(self, resource: Resource) -> None:
        while True:
            try:
                options: Obj = {"label_selector": f"{names.LABEL}={self._name}", "allow_bookmarks": False}
                version = await self._list(resource)
                async with aclosing(
                    self._client.watch(resource, self._namespace, resource_version=version, **options)
                ) as events:
                    async for event in events:
                        self._observe(resource, event.object, is_deleted=event.type == "DELETED")
            except ApiError as error:  # the reader of the logs warns of an outage
                if error.code in DENIED:
                    raise
            self.may_have_run = True  # a pod may come and go unseen
            await asyncio.sleep(RETRY_SECONDS)

    def _observe(self, resource: Resource, obj: Obj, *, is_deleted: bool) -> None:
        if resource is PODS:
            marks = {"deletionTimestamp": "unknown"} if is_deleted and not is_terminal(obj) else {}
            self._observe_pod(obj | {"metadata": marks | obj["metadata"]})
            if self.on_pod:
                self.on_pod(obj, is_deleted=is_deleted)
        elif obj["metadata"]["uid"] == self.job["metadata"]["uid"]:
            self.job = obj
            self._is_deleted = is_deleted
            self._report_progress()
        self._changed.set()

    def _observe_pod(self, pod: Obj) -> None:
        uid = pod["metadata"]["uid"]
        is_array = states.is_array(self.job)
        subject = self._name
        if is_array or states.size_of(self.job) > 1:
            subject += f": {'trial' if is_array else 'rank'} {trial_number(self.job, states.index_of(pod))}"
        has_stopped = is_terminal(pod) or is_being_deleted(pod)
        if states.is_running(pod) and not (uid in self._started or has_stopped):
            self._started.add(uid)
            if not is_array:
                self._report(f"{subject} runs on {pod['spec']['nodeName']}")
            node = placement.abandoned_node(pod)
            if node:
                self._report(f"warning: {subject} starts afresh; its earlier files stay on {node}, which takes no pods")
        if has_stopped and uid not in self._stopped:
            self._stopped.add(uid)
            self.pods.pop(uid, None)
            outcome = states.outcome(pod)
            if outcome.is_disruption and not states.is_finished(self.job):
                self._report(f"{subject} {outcome}")
        self.may_have_run |= states.has_run(pod)  # the last state of a lost container does not show it
        self.pods[uid] = pod

    def _report_progress(self) -> None:
        if not states.is_array(self.job) or states.is_finished(self.job):
            return
        finished, text = results.progress_of(self.job)
        size = states.size_of(self.job)
        if max(size // PROGRESS_REPORTS, 1) + self._finished_trials <= finished < size:
            self._finished_trials = finished
            self._report(f"{self._name}: {text}")

    async def _report_waiting(self) -> None:
        reason = reported = ""
        while True:
            await asyncio.sleep(WAIT_SECONDS)
            previous = reason
            reason = await self._waiting_reason()
            if reason == previous and reason != reported:
                reported = reason
                if reason:
                    self._report(f"{self._name} is waiting: {reason}")

    async def _waiting_reason(self) -> str:
        active = [pod for uid, pod in self.pods.items() if uid not in self._stopped]
        uploads = next(filter(None, map(awaited_uploads, active)), "")
        if uploads:
            return uploads
        waiting = [pod for pod in active if not states.has_started(pod)]
        is_busy = len(waiting) < len(active) and (states.is_array(self.job) or not waiting)
        if is_busy or states.is_cancelled(self.job) or states.failure_of(self.job):
            return ""
        reason = states.waiting_reason(self.job, waiting) or await self._event(waiting)
        if waiting and all(states.has_started(self.pods[pod["metadata"]["uid"]]) for pod in waiting):  # meanwhile
            return ""
        if "waiting for ephemeral volume controller" in reason:  # usually just for a moment
            return await self._event(waiting, "FailedBinding")
        nodes = {states.claim_of(pod): pod["spec"]["nodeName"] for pod in self.pods.values() if states.has_run(pod)}
        node = next(filter(None, (nodes.get(states.claim_of(pod)) for pod in waiting)), "")
        if node and re.search("volume.* node affinity", reason, re.IGNORECASE):
            return f"its directory is on {node}. To continue elsewhere, cancel the run and repeat the command"
        node = next((placement.abandoned_node(pod) for pod in waiting if not pod["spec"].get("nodeName")), "")
        if node and reason:
            return f"its directory is on {node}, which takes no pods, and it cannot start elsewhere: {reason}"
        return reason

    async def _event(self, waiting: list[Obj], reason: str = "") -> str:
        """Return what only an Event shows: a pull, a volume that cannot be mounted, or a quota that is used up."""
        if not waiting and self.pods and not states.is_array(self.job):
            return ""
        selector = f"involvedObject.uid={(waiting[0] if waiting else self.job)['metadata']['uid']}"
        if reason:
            selector += f",reason={reason}"
        with suppress(ApiError):
            events = (await self._client.list(EVENTS, self._namespace, field_selector=selector))["items"]
            notable = [event for event in events if event.get("type") == "Warning" or event.get("reason") == "Pulling"]
            notable.sort(key=lambda event: event.get("lastTimestamp") or "")
            if notable:
                return re.sub(r'^Error creating: pods "\S+" is forbidden: ', "", notable[-1].get("message", ""))
        return ""
