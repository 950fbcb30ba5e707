"""Follows Jobs, pods, nodes and Queues, and notes which workloads must be read again."""

import asyncio
from collections.abc import Callable, Iterable
from itertools import count

from windlass import ObjView
from windlass.apis.resources import JOBS, NODES, PERSISTENTVOLUMECLAIMS, PODS
from windlass.objects import annotations_of, get_controller_of, is_being_deleted, is_terminal, key_of, labels_of
from windlass.plugin.interfaces.scheduler import SchedulerHandle
from windlass_kinds.objects.volumes import SELECTED_NODE
from windlass_queues.jobs import admission_of, is_finishing, job_reference, unready_since
from windlass_queues.members import is_member
from windlass_queues.names import QUEUES, Reason, queue_name
from windlass_queues.rules import Rules
from windlass_queues.status import waiting_jobs
from windlass_queues.workloads import Workload

JOB_INDEX = "queues/job"
SUCCEEDED_INDEX = "queues/succeeded"


class Tracker:
    """`changed` is set when `dirty` has gained a workload, or when one of the two flags was raised."""

    def __init__(self, handle: SchedulerHandle) -> None:
        self._handle = handle
        informers = handle.informers
        self.jobs = informers.informer(JOBS)
        self.pods = informers.informer(PODS)
        self.rules = Rules(informers)
        self.workloads: dict[str, Workload] = {}
        self.dirty: dict[str, Workload] = {}
        self.unwritten: dict[str, Workload] = {}
        """The workloads whose last write has not succeeded. Any newer version may end a conflict."""
        self.changed = asyncio.Event()
        self.needs_plan = True
        self.has_new_capacity = False
        """Whether the nodes, or the pods outside all Queues, have changed."""
        self.pods.add_index(JOB_INDEX, lambda pod: [] if is_terminal(pod) else _job_uid(pod))
        self.pods.add_index(SUCCEEDED_INDEX, lambda pod: _job_uid(pod) if _has_succeeded(pod) else [])
        self.rules.queues = {queue["metadata"]["name"]: queue for queue in informers.informer(QUEUES).list()}
        # Timestamps have whole seconds. The listed order keeps the order of arrival for the next leader.
        listed = [entry for queue in self.rules.queues.values() for entry in waiting_jobs(queue)]
        self._listed = {(entry.get("kind"), entry["job"]): index for index, entry in enumerate(listed)}
        self._sequences = count(len(listed))
        self._stops: list[Callable[[], None]] = [
            informers.informer(QUEUES).on_event(self._on_queue),
            informers.informer(NODES).on_event(self._on_node),
            informers.informer(PERSISTENTVOLUMECLAIMS).on_event(self._on_volume_claim),
            self.jobs.on_event(self._on_job, replay=True),
            self.pods.on_event(self._on_pod, replay=True),
            self.rules.namespaces.on_event(self._on_namespace),
            self.rules.quotas.on_event(self._on_quota),
            self.rules.claims.on_event(self._on_claim),
            self.rules.templates.on_event(self._on_claim),
            self.rules.classes.on_event(self._on_class),
        ]

    def stop(self) -> None:
        """Stop following."""
        for stop in self._stops:
            stop()

    def mark(self, workload: Workload) -> None:
        """Have a workload read again."""
        self.dirty[workload.uid] = workload
        self.changed.set()

    def workload_of(self, pod: ObjView) -> Workload | None:
        """Return the queued Job that owns a pod, or the pod's own workload."""
        owner = job_reference(pod)
        job = self.workloads.get(owner["uid"]) if owner else None
        if job is not None and job.is_job and job.obj["metadata"]["namespace"] == pod["metadata"]["namespace"]:
            return job
        return self.workloads.get(pod["metadata"]["uid"])

    def is_job_unknown(self, pod: ObjView) -> bool:
        """Return whether a pod's Job is not in the informer yet, or is a queued one that has finished."""
        owner = job_reference(pod)
        if owner is None:
            return False
        job = self.jobs.get(pod["metadata"]["namespace"], owner["name"])
        return job is None or job["metadata"]["uid"] != owner["uid"] or queue_name(job) is not None

    def _get_or_create(self, obj: ObjView, *, is_job: bool) -> Workload:
        """Return an object's workload. A new one keeps the place that a former leader listed for it."""
        uid = obj["metadata"]["uid"]
        if uid not in self.workloads:
            sequence = self._listed.pop((None if is_job else "Pod", key_of(obj)), None)
            self.workloads[uid] = Workload(obj, is_job, next(self._sequences) if sequence is None else sequence)
        return self.workloads[uid]

    def _on_job_deleted(self, job: ObjView) -> None:
        """Keep a deleted Job as one that is being deleted, because its pods still count."""
        workload = self.workloads.get(job["metadata"]["uid"])
        if workload is not None:
            deleted = {**job["metadata"], "deletionTimestamp": job["metadata"]["creationTimestamp"]}
            workload.obj = {**job, "metadata": deleted}
            self.mark(workload)

    def _on_job(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        if new is None:
            if old is not None:
                self._on_job_deleted(old)
            return
        is_known = new["metadata"]["uid"] in self.workloads
        is_over = is_finishing(new) and not (new.get("status") or {}).get("active")
        if queue_name(new) is not None and (is_known or not is_over):
            workload = self._get_or_create(new, is_job=True)
            if is_newer(new, workload.obj):
                before = workload.obj
                workload.obj = new
                if before["spec"]["template"] != new["spec"]["template"]:
                    workload.model = None
                is_known = _job_facts(before) == _job_facts(new) and workload.uid not in self.unwritten
            if not is_known:
                self.mark(workload)
        if old is None:  # pods that were seen before their Job have been held back
            for pod in self.pods.by_index(JOB_INDEX, new["metadata"]["uid"]):
                self.assign(pod)
                self._handle.activate([pod["metadata"]["uid"]])

    def _on_pod(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        if _pod_facts(old) == _pod_facts(new):
            return
        before = self.workload_of(old) if old else None
        if before and old and new and _is_own_binding(before, old, new):
            return
        if before:
            self.mark(before)
        after = self.assign(new) if new else None
        if _use(None if before else old) != _use(None if after else new):
            self._replan(has_new_capacity=True)
        elif not (after and after.is_job) and self.rules.quotas.list((new or old or {})["metadata"]["namespace"]):
            self._replan(has_new_capacity=False)

    def assign(self, pod: ObjView) -> Workload | None:
        """Give a pod to its workload. One that no queued Job owns is its own, if it has a Queue."""
        workload = self.workload_of(pod)
        is_queued = workload is None and not is_terminal(pod) and self.rules.queue_of(pod) is not None
        if is_queued and (pod["spec"].get("nodeName") or not self.is_job_unknown(pod)):
            workload = self._get_or_create(pod, is_job=False)
        own = self.workloads.get(pod["metadata"]["uid"])
        if own:
            own.obj = pod
            self.mark(own)
        if workload is not None:
            self.mark(workload)
        return workload

    def _replan(self, *, has_new_capacity: bool) -> None:
        self.has_new_capacity |= has_new_capacity
        if self.workloads:
            self.needs_plan = True
            self.changed.set()

    def _on_node(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        if old is None or new is None or _node_facts(old) != _node_facts(new):
            self._replan(has_new_capacity=True)
        if old is not None and (new is None or old.get("spec") != new.get("spec")):
            self._forget_models_on(old["metadata"]["name"])

    def _forget_models_on(self, node: str) -> None:
        """Drop the models with a claim on a node. Once that takes no pods, admission may give them another claim."""
        claims = self._handle.informers.informer(PERSISTENTVOLUMECLAIMS)
        for workload in self.workloads.values():
            model = workload.model
            found = [claims.get(model.namespace, name) for name in model.requirements.claims] if model else []
            if any(claim and annotations_of(claim).get(SELECTED_NODE) == node for claim in found):
                workload.model = None
                self.mark(workload)

    def _on_volume_claim(self, _event: str, old: ObjView | None, _new: ObjView | None) -> None:
        if old is None:  # it often comes just after the Job or the pod that needs it
            self._replan(has_new_capacity=False)

    def _on_queue(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        name = (new or old or {})["metadata"]["name"]
        queues = self.rules.queues
        if new is None:
            queues.pop(name, None)
        elif old is None or is_newer(new, queues[name]):
            queues[name] = new
        if old is None or new is None or old["spec"] != new["spec"]:
            specs = [queue["spec"] for queue in (old, new) if queue]
            if any(spec.get("namespaceDefault") or spec.get("guaranteed") for spec in specs):
                self._reassign(self.pods.list())
            self._mark_all(lambda _: True)
            self.has_new_capacity = True
            self.changed.set()

    def _on_namespace(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        if new is not None and is_member(old) != is_member(new):
            name = new["metadata"]["name"]
            self._reassign(self.pods.list(name))
            self._mark_all(lambda workload: workload.obj["metadata"]["namespace"] == name)
            self.has_new_capacity = True

    def _reassign(self, pods: Iterable[ObjView]) -> None:
        """Give pods to the Queues that now apply. A pending one must pass the gate again to be held back."""
        for pod in pods:
            was_queued = self.workload_of(pod) is not None
            if self.assign(pod) is not None and not (was_queued or pod["spec"].get("nodeName")):
                self._handle.activate([pod["metadata"]["uid"]])

    def _on_quota(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        if old is None or new is None or old.get("spec") != new.get("spec"):
            namespace = (new or old or {})["metadata"]["namespace"]
            self._mark_all(lambda workload: workload.obj["metadata"]["namespace"] == namespace)

    def _on_class(self, _event: str, _old: ObjView | None, _new: ObjView | None) -> None:
        self.rules.read_classes()
        self.has_new_capacity = True
        self._mark_all(lambda _: True)

    def _on_claim(self, _event: str, _old: ObjView | None, _new: ObjView | None) -> None:
        def has_claims(workload: Workload) -> bool:
            if workload.reading.waiting and workload.reading.waiting.is_supplied:
                return True
            spec = workload.obj["spec"]
            return bool((spec["template"]["spec"] if workload.is_job else spec).get("resourceClaims"))

        self._mark_all(has_claims)

    def _mark_all(self, is_concerned: Callable[[Workload], bool]) -> None:
        self.needs_plan = True
        for workload in filter(is_concerned, self.workloads.values()):
            if workload.backoff and workload.backoff.reason is not Reason.BACKOFF:
                workload.retry_at = 0.0  # the change may have removed the cause
            self.mark(workload)


def is_newer(obj: ObjView, known: ObjView) -> bool:
    """Return whether an object is newer.

    The dispatcher keeps the results of its own writes, which informers get later.
    """
    return int(obj["metadata"]["resourceVersion"]) > int(known["metadata"]["resourceVersion"])


def _is_own_binding(workload: Workload, old: ObjView, new: ObjView) -> bool:
    """Return whether an event only confirms the binding of a Job's pod, which its reading already has."""
    if not workload.is_job or old["spec"].get("nodeName") or is_being_deleted(new) or is_terminal(new):
        return False
    is_bound = bool(new["spec"].get("nodeName")) and not workload.reading.pending
    return is_bound and get_controller_of(old) == get_controller_of(new)


def _job_uid(pod: ObjView) -> list[str]:
    owner = job_reference(pod)
    return [owner["uid"]] if owner else []


def _has_succeeded(pod: ObjView) -> bool:
    return (pod.get("status") or {}).get("phase") == "Succeeded" and not is_being_deleted(pod)


def _job_facts(job: ObjView) -> tuple[object, ...]:
    """Return the fields whose change makes it necessary to read a Job again."""
    status = job.get("status") or {}
    progress = status.get("succeeded"), status.get("failedIndexes"), status.get("startTime"), is_finishing(job)
    return job["spec"], annotations_of(job), admission_of(job), progress


def _use(pod: ObjView | None) -> tuple[object, ...]:
    """Return what other pods notice of a pod on a node."""
    return (pod["spec"], labels_of(pod)) if pod and pod["spec"].get("nodeName") and not is_terminal(pod) else ()


def _pod_facts(pod: ObjView | None) -> tuple[object, ...]:
    """Return the fields whose change can affect a plan."""
    if pod is None:
        return ()
    status = pod.get("status") or {}
    deleted_at = pod["metadata"].get("deletionTimestamp")  # it changes when the grace period is shortened
    state = deleted_at, is_terminal(pod), unready_since(pod), status.get("resourceClaimStatuses")
    return pod["spec"], labels_of(pod), get_controller_of(pod), state


def _node_facts(node: ObjView) -> tuple[object, ...]:
    return node.get("spec"), labels_of(node), (node.get("status") or {}).get("allocatable")
