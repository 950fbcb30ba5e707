"""Finds the work that waits for a node: unschedulable pods, and what waits in Queues for capacity.

A Job in a Queue has no pods before it may start, so a model stands for them.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from windlass import Obj, ObjView
from windlass.objects import annotations_of, get_controller_of, is_being_deleted, is_terminal, labels_of
from windlass_kinds.objects.pods import pod_requests, resource_amount
from windlass_kinds.objects.workloads import ADMITTED
from windlass_pools.caches import Caches, condition_of
from windlass_pools.holds import is_daemon
from windlass_pools.models import Models

QUEUE_LABEL = "windlass.dev/queue"
GANG = "windlass.dev/gang"
RESTART_GANG = "windlass.dev/restart-gang"
CAPACITY_REASONS = frozenset({"WaitingForCapacity", "WaitingForTurn", "Unschedulable"})
"""A Queue's reasons that a node may end. Work that waits for a limit or for its user gets no machine."""
QUEUED = re.compile(r"(?:further pods are )?queued \((\w+)\): ")
MAX_JOBS = 500
MAX_PODS_OF_JOB = 20_000
Key = tuple[str, str]
"""The UID of a Queue or a ResourceQuota, and one of its resources."""


@dataclass(frozen=True, slots=True)
class Work:
    """Pods that need nodes together. `repeats` is the number of such gangs, which only a sweep has several of.

    `owners` get the condition that reports the wait. `charges` is what one gang takes of its Queue's limit and of its
    namespace's quotas.
    """

    owners: Sequence[Obj]
    pods: Sequence[Obj]
    is_model: bool = False
    repeats: int = 1
    charges: Mapping[Key, int] = field(default_factory=dict)

    @property
    def uid(self) -> str:
        """The UID of the Job, or of the first pod."""
        return str(self.owners[0]["metadata"]["uid"])


class Demand:
    """One reading of the caches. `allowances` has what is left of the limits in the work's `charges`."""

    def __init__(self, caches: Caches) -> None:
        self._caches = caches
        self.allowances: dict[Key, int] = {}
        self.pods = [pod for pod in caches.pods_on("") if _lacks_node(pod)]
        self.jobs = sorted(filter(lacks_capacity, caches.jobs.list()), key=_creation)[:MAX_JOBS]

    def work(self, models: Models) -> list[Work]:
        """Return the work by priority and then by age."""
        found = [*self._of_pods(), *self._of_jobs(models)]
        return sorted(found, key=lambda work: (-work.pods[0]["spec"].get("priority", 0), _creation(work.owners[0])))

    def _of_pods(self) -> Iterator[Work]:
        gangs: dict[str, list[Obj]] = defaultdict(list)
        for pod in self.pods:
            owner = get_controller_of(pod) or {}
            job = self._caches.jobs.get(pod["metadata"]["namespace"], owner["name"]) if _is_job(owner) else None
            if job and annotations_of(job).get(GANG) == "true":
                gangs[owner["uid"]].append(pod)
            elif _queue_reason(condition_of(pod, "PodScheduled")):
                yield Work([pod], [pod], charges=self._charges(pod, pod, 1, is_counted=True))
            else:
                yield Work([pod], [pod])
        for pods in gangs.values():
            yield Work(pods, pods)

    def _of_jobs(self, models: Models) -> Iterator[Work]:
        for job in self.jobs:
            model = models.of(job)
            placed = [pod for pod in self._caches.pods_of(job) if pod["spec"].get("nodeName") and not is_terminal(pod)]
            missing = _size_of(job) - len(placed)
            if model is None or missing <= 0:
                continue
            size = missing if _is_gang(job) else 1
            charges = self._charges(job, model, size, is_counted=False)
            yield Work([job], [model] * size, is_model=True, repeats=missing // size, charges=charges)

    def _charges(self, owner: ObjView, pod: ObjView, count: int, *, is_counted: bool) -> dict[Key, int]:
        """Return the charges of so many pods. A pod that exists `is_counted` in its namespace's quotas already."""
        requests = Counter({**pod_requests(pod["spec"]), "pods": 1})
        namespace = owner["metadata"]["namespace"]
        queue = self._queue_of(owner)
        limited = [queue] if queue else []
        if not is_counted:
            limited += filter(_has_no_scope, self._caches.quotas.list(namespace))
        charges = {}
        for obj in limited:
            name = obj["metadata"]["uid"]
            limit = obj["spec"].get("limit") or obj["spec"].get("hard")
            used = (obj.get("status") or {}).get("used") or {}
            for key, most in (limit or {}).items():
                resource = key.removeprefix("requests.").removeprefix("count/")
                if requests[resource]:
                    charges[name, key] = count * requests[resource]
                    taken = resource_amount(resource, used.get(key, "0"))
                    self.allowances[name, key] = resource_amount(resource, most) - taken
        return charges

    def _queue_of(self, obj: ObjView) -> Obj | None:
        name = labels_of(obj).get(QUEUE_LABEL)
        if name is not None:
            return self._caches.queues.get("", name)
        defaults = [queue for queue in self._caches.queues.list() if queue["spec"].get("namespaceDefault")]
        for entry in (obj["metadata"]["namespace"], "*"):
            granted = [queue for queue in defaults if entry in queue["spec"]["namespaces"]]
            if granted:
                return min(granted, key=lambda queue: str(queue["metadata"]["name"]))
        return None


def _creation(obj: ObjView) -> tuple[str, str]:
    return obj["metadata"]["creationTimestamp"], obj["metadata"]["name"]


def _has_no_scope(quota: ObjView) -> bool:
    return not (quota["spec"].get("scopes") or quota["spec"].get("scopeSelector"))


def _is_job(reference: ObjView) -> bool:
    return reference.get("kind") == "Job"


def _queue_reason(condition: ObjView) -> str:
    found = QUEUED.match(condition.get("message", ""))
    return found[1] if found else ""


def _lacks_node(pod: ObjView) -> bool:
    if is_being_deleted(pod) or is_terminal(pod) or is_daemon(pod):
        return False
    condition = condition_of(pod, "PodScheduled")
    return condition.get("reason") == "Unschedulable" or _queue_reason(condition) in CAPACITY_REASONS


def lacks_capacity(job: ObjView) -> bool:
    """Return whether a Job waits in a Queue for something that a node could give it."""
    condition = condition_of(job, ADMITTED)
    reason = condition.get("reason") if condition.get("status") == "False" else _queue_reason(condition)
    if reason not in CAPACITY_REASONS or is_being_deleted(job) or job["spec"].get("suspend"):
        return False
    outcomes = ("Complete", "Failed", "SuccessCriteriaMet", "FailureTarget")
    if any(condition_of(job, outcome).get("status") == "True" for outcome in outcomes):
        return False
    spec = job["spec"]["template"]["spec"]
    return not (spec.get("resourceClaims") or spec.get("schedulingGates"))


def _is_gang(job: ObjView) -> bool:
    """Return whether a Queue starts all of a Job's pods at once."""
    annotations = annotations_of(job)
    if GANG in annotations or annotations.get(RESTART_GANG) == "true":
        return annotations.get(GANG) != "false"
    spec = job["spec"]
    return spec.get("backoffLimitPerIndex") is None and (spec.get("completions") or 0) <= spec.get("parallelism", 1)


def _size_of(job: ObjView) -> int:
    """Return how many pods a Job wants now. `parallelism` may be 2**31 - 1."""
    spec = job["spec"]
    status = job.get("status") or {}
    parallelism: int = min(spec.get("parallelism", 1), MAX_PODS_OF_JOB)
    if spec.get("completions") is None:
        return 0 if status.get("succeeded") else parallelism
    ranges = [part.split("-") for part in (status.get("failedIndexes") or "").split(",") if part]
    failed = sum(int(ends[-1]) - int(ends[0]) + 1 for ends in ranges)
    return min(parallelism, int(spec["completions"] - status.get("succeeded", 0) - failed))
