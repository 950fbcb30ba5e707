"""The route behind `windlass queues`. It shows members what they cannot list, without the names of others' work."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from windlass import Obj, ObjView
from windlass.aio import each, slices, yield_to_loop
from windlass.apis.resources import JOBS, NAMESPACES, NODES, PODS
from windlass.objects import get_condition, is_extended, is_ready, is_terminal, key_of, labels_of
from windlass.plugin.apiserver import ServerContext
from windlass.plugin.interfaces.authn import Attributes
from windlass_kinds.objects.devices import WHOLE_DEVICE, device_number, device_share
from windlass_kinds.objects.pods import pod_requests, reserved_spec
from windlass_queues.amounts import Amounts, format_amounts, parse_amounts, thousandths
from windlass_queues.jobs import admission_of, is_finishing
from windlass_queues.members import IMPLICIT_QUEUE, granted_priorities
from windlass_queues.names import QUEUES, default_queue, is_granted, queue_name
from windlass_queues.status import waiting_jobs
from windlass_queues.wait_records import recorded_wait

MODEL_LABEL = "nvidia.com/gpu.product"
READY = "Ready"
OBJECT_COST = 50
"""The microseconds that it takes to parse a pod or a Job."""


async def overview(server: ServerContext, req: Any) -> Obj:
    """Return the overview for a namespace, or for all. With `only=queues`, it has only that part. Raises ApiError."""
    namespace = req.get_param("namespace") or ""
    server.authorize(Attributes(req.context.user, "list", JOBS.group, JOBS.version, JOBS.plural, namespace=namespace))
    # Not from the cache: `windlass run` rejects a Queue that is missing here.
    queues = (await server.client.list(QUEUES))["items"]
    default = default_queue(queues, namespace)
    found: Obj = {"queues": [_queue_entry(queue, namespace, default) for queue in queues]}
    if req.get_param("only") == "queues":
        return found
    stored = server.reader.get(NAMESPACES.qualified, "", namespace)
    found["priorities"] = granted_priorities(stored) if stored else []
    found["waiting"] = await _waiting(server, queues, namespace)
    found["nodes"] = []
    for node in server.reader.list(NODES.qualified):
        pods = server.reader.list(PODS.qualified, "", f"spec.nodeName={node['metadata']['name']}")
        found["nodes"].append(await _node_entry(node, pods))
        await yield_to_loop()
    return found


def _queue_entry(queue: ObjView, namespace: str, default: str | None) -> Obj:
    status = queue.get("status") or {}
    return {
        "name": queue["metadata"]["name"],
        "granted": not namespace or is_granted(queue, namespace),
        "default": queue["metadata"]["name"] == default,
        "guaranteed": queue["spec"].get("guaranteed") or {},
        "limit": queue["spec"].get("limit") or {},
        "used": status.get("used") or {},
        "running": status.get("running", 0),
        "waiting": status.get("waiting", 0),
    }


async def _waiting(server: ServerContext, queues: Sequence[ObjView], namespace: str) -> list[Obj]:
    """Return the work that the Queues list, and then what is too far back for that, or has no Queue that exists."""
    listed = [
        {"queue": queue["metadata"]["name"], **entry}
        for queue in queues
        for entry in waiting_jobs(queue)
        if namespace in ("", entry["job"].partition("/")[0])
    ]
    known = {(entry.get("kind"), entry["job"]) for entry in listed}
    others: list[Obj] = []
    async for jobs in slices(server.reader.list(JOBS.qualified, namespace), OBJECT_COST):
        others += _waiting_jobs(jobs)
    async for pods in slices(server.reader.list(PODS.qualified, namespace, "status.phase=Pending"), OBJECT_COST):
        others += _waiting_pods(pods, queues)
    return listed + [entry for entry in others if (entry.get("kind"), entry["job"]) not in known]


def _waiting_jobs(jobs: Iterable[ObjView]) -> Iterator[Obj]:
    for job in jobs:
        condition = admission_of(job)
        if condition.get("status") == "False" and not (is_finishing(job) or job["spec"].get("suspend")):
            wait = {key: condition.get(key, "") for key in ("reason", "message")}
            yield {"queue": queue_name(job) or IMPLICIT_QUEUE, "job": key_of(job), **wait}


def _waiting_pods(pods: Iterable[ObjView], queues: Sequence[ObjView]) -> Iterator[Obj]:
    for pod in pods:
        condition = get_condition(pod, "PodScheduled") or {}
        if condition.get("status") != "False":
            continue
        queue = queue_name(pod) or default_queue(queues, pod["metadata"]["namespace"])
        entry = {"queue": queue or IMPLICIT_QUEUE, "job": key_of(pod), "kind": "Pod"}
        queued = recorded_wait(condition)
        if queued:
            yield entry | queued._asdict()
        elif queue is None:  # otherwise its Job has the entry
            yield entry | {key: condition.get(key, "") for key in ("reason", "message")}


async def _node_entry(node: ObjView, pods: Sequence[ObjView]) -> Obj:
    offered = parse_amounts((node.get("status") or {}).get("allocatable"))
    allocatable = {name: amount for name, amount in offered.items() if name in ("cpu", "memory") or is_extended(name)}
    used = await _occupied_by(pods)
    state = _state_of(node)
    free = {name: max(0, amount - used[name]) if state == READY else 0 for name, amount in allocatable.items()}
    return {
        "name": node["metadata"]["name"],
        "state": state,
        "model": labels_of(node).get(MODEL_LABEL, ""),
        "allocatable": format_amounts(allocatable),
        "free": format_amounts(free),
    }


def _state_of(node: ObjView) -> str:
    if not is_ready(node):
        return "NotReady"
    return "Cordoned" if (node.get("spec") or {}).get("unschedulable") else READY


async def _occupied_by(pods: Sequence[ObjView]) -> Amounts:
    """Return what a node's pods occupy. A shared device is not free, and counts once."""
    used = Amounts()
    shared: set[tuple[str, int]] = set()
    async for pod in each(pods, OBJECT_COST):
        if is_terminal(pod):
            continue
        used.update({name: thousandths(name, amount) for name, amount in pod_requests(reserved_spec(pod)).items()})
        share = device_share(pod)
        number = device_number(pod)
        if share is not None and number is not None:
            if (share.resource, number) in shared:
                used[share.resource] -= WHOLE_DEVICE
            shared.add((share.resource, number))
    return used
