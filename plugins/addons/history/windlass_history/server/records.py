"""Describes a pod as a record. Times are in Unix seconds until a record is sent to a client."""

from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

import orjson

from windlass import Obj, ObjectReader, ObjView
from windlass.apis.resources import JOBS, NAMESPACES, REPLICASETS, RESOURCECLAIMS
from windlass.clock import parse_rfc3339, rfc3339_micro
from windlass.objects import annotations_of, find_condition, is_being_deleted, is_extended, is_terminal, labels_of
from windlass_history.server.origins import owner_of
from windlass_kinds.objects.devices import WHOLE_DEVICE, device_share
from windlass_kinds.objects.pods import pod_requests

PARSE_COST = 30
"""The microseconds that it takes to parse a cached pod."""
QUEUES = "queues.scheduling.windlass.dev"
QUEUE_LABEL = "windlass.dev/queue"
DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
MAX_ANNOTATION_BYTES = 1024
MAX_POD_BYTES = 64 * 1024
OWNED = {"ReplicaSet": REPLICASETS, "Job": JOBS}
"""The owners of pods that usually have an owner themselves."""
DISRUPTIONS = {
    "PreemptionByScheduler": "Preempted",
    "EvictionByEvictionAPI": "Evicted",
    "DeletionByTaintManager": "Evicted",
    "TerminationByKubelet": "Evicted",
    "DeletionByPodGC": "NodeLost",
}


def with_last_states(pod: ObjView, old: ObjView) -> Obj:
    """Return a finished pod with each container's earlier exit from its `old` version. A final status omits them."""
    earlier = {}
    status = dict(pod["status"])
    for entry in _statuses(old):
        has_failed = entry.get("state", {}).get("terminated", {}).get("exitCode")  # before the others were stopped
        earlier[entry["name"]] = entry["state"] if has_failed else entry.get("lastState", {})
    for key in status.keys() & {"containerStatuses", "initContainerStatuses"}:
        status[key] = [
            {**entry, "lastState": entry.get("lastState") or earlier.get(entry["name"], {})} for entry in status[key]
        ]
    return {**pod, "status": status}


def namespace_uid(reader: ObjectReader, name: str) -> str:
    """Return the uid of the namespace that has a name now, or ''."""
    namespace = reader.get(NAMESPACES.qualified, "", name)
    return str(namespace["metadata"]["uid"]) if namespace else ""


def describe(pod: ObjView, reader: ObjectReader, *, ended: float | None) -> Obj:
    """Return a pod's record, without its user. `ended` is when it has finished or is removed, or None."""
    meta = pod["metadata"]
    spec = pod["spec"]
    record = {
        "namespace": meta["namespace"],
        "namespaceUid": namespace_uid(reader, meta["namespace"]),
        "name": meta["name"],
        "uid": meta["uid"],
        "labels": dict(labels_of(pod)),
        "annotations": _annotations(pod),
        "containers": [container["name"] for container in spec["containers"]],
        "initContainers": [container["name"] for container in spec.get("initContainers") or ()],
        "owners": list(_owners(pod, reader)),
        "queue": labels_of(pod).get(QUEUE_LABEL) or _default_queue(reader, meta["namespace"]),
        "node": spec.get("nodeName", ""),
        "devices": _devices(pod, reader),
        **_times(pod, ended),
        **_outcome(pod, has_ended=ended is not None),
    }
    reason = _reason_of_job(record, reader) if record["reason"] == "Deleted" else ""
    if reason:
        record |= {"reason": reason, "state": "Failed" if reason == "DeadlineExceeded" else "Stopped"}
    if record["crashed"]:
        kept = {"apiVersion": "v1", "kind": "Pod", **pod, "metadata": {**meta, "managedFields": []}}
        if len(orjson.dumps(kept)) <= MAX_POD_BYTES:
            record["pod"] = kept
    return record


def _annotations(pod: ObjView) -> dict[str, str]:
    """Return the annotations that commands need to choose a container. A failed init container is the default."""
    status = pod.get("status") or {}
    inits = status.get("initContainerStatuses") or ()
    failed = [entry["name"] for entry in inits if entry.get("state", {}).get("terminated", {}).get("exitCode")]
    has_run = any(entry.get("containerID") for entry in status.get("containerStatuses") or ())
    kept = {
        key: value
        for key, value in annotations_of(pod).items()
        if (key == DEFAULT_CONTAINER or key.partition("/")[0].endswith("windlass.dev"))
        and len(value) <= MAX_ANNOTATION_BYTES
    }
    return kept | {DEFAULT_CONTAINER: failed[-1]} if failed and not has_run else kept


def _reason_of_job(record: Obj, reader: ObjectReader) -> str:
    """Return why a pod's Job has stopped its pods, or ''. The pod itself only shows a deletion."""
    if not record["owners"]:
        return ""
    owner = record["owners"][0]
    job = reader.get(JOBS.qualified, record["namespace"], owner["name"])
    if not job or job["metadata"]["uid"] != owner["uid"]:
        return ""
    for condition in job.get("status", {}).get("conditions") or ():
        if condition["type"] in ("FailureTarget", "Failed", "Suspended") and condition["status"] == "True":
            return str(condition.get("reason", ""))
    return ""


def _owners(pod: ObjView, reader: ObjectReader) -> Iterator[Obj]:
    owner = owner_of(pod)
    if owner is None:
        return
    yield owner
    resource = OWNED.get(owner["kind"])
    found = resource and reader.get(resource.qualified, pod["metadata"]["namespace"], owner["name"])
    if found and found["metadata"]["uid"] == owner["uid"]:
        top = owner_of(found)
        if top:
            yield top


def _default_queue(reader: ObjectReader, namespace: str) -> str:
    queues = reader.list(QUEUES)
    if not queues:
        return ""
    from windlass_queues.names import default_queue  # noqa: PLC0415 - an optional add-on, which has stored these

    return default_queue(queues, namespace) or ""


def _devices(pod: ObjView, reader: ObjectReader) -> dict[str, float]:
    """Return the devices by resource, and those of ResourceClaims by driver. A shared one is split among its pods."""
    devices: dict[str, float] = {name: count for name, count in pod_requests(pod["spec"]).items() if is_extended(name)}
    share = device_share(pod)
    if share:
        devices[share.resource] = share.thousandths / WHOLE_DEVICE
    entries = *(pod["spec"].get("resourceClaims") or ()), *(pod.get("status", {}).get("resourceClaimStatuses") or ())
    for name in {entry.get("resourceClaimName", "") for entry in entries} - {""}:
        status = (reader.get(RESOURCECLAIMS.qualified, pod["metadata"]["namespace"], name) or {}).get("status") or {}
        results = status.get("allocation", {}).get("devices", {}).get("results") or ()
        for driver, count in Counter(result["driver"] for result in results).items():
            devices[driver] = devices.get(driver, 0) + count / (len(status.get("reservedFor") or ()) or 1)
    return {name: float(count) for name, count in devices.items() if count}


def _statuses(pod: ObjView) -> list[Obj]:
    status = pod.get("status") or {}
    return [*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ())]


def _seconds(times: Sequence[str | None]) -> list[float]:
    """Parse the times that are set. A container that never started has the epoch."""
    parsed = [parse_rfc3339(time).timestamp() for time in times if time]
    return [seconds for seconds in parsed if seconds > 0]


def _times(pod: ObjView, ended: float | None) -> Obj:
    """Return the times as the API knows them. The node's measurement is more exact."""
    statuses = _statuses(pod)
    states = [state for status in statuses for key in ("state", "lastState") for state in status.get(key, {}).values()]
    starts = _seconds([state.get("startedAt") for state in states])
    if any(status.get("restartCount", 0) > 1 for status in statuses):  # the status has only two runs
        starts += _seconds([pod["status"].get("startTime")])
    exits = _seconds([state.get("finishedAt") for state in states])
    is_running = any("running" in status.get("state", {}) for status in statuses)
    if ended is not None and exits and is_terminal(pod) and not (is_running or is_being_deleted(pod)):
        ended = max(exits)
    created = parse_rfc3339(pod["metadata"]["creationTimestamp"]).timestamp()
    return {"created": created, "started": min(starts, default=None), "finished": ended}


def _outcome(pod: ObjView, *, has_ended: bool) -> Obj:
    status = pod.get("status") or {}
    statuses = _statuses(pod)
    exits = [entry["state"]["terminated"] for entry in statuses if "terminated" in entry.get("state", {})]
    earlier = [entry["lastState"]["terminated"] for entry in statuses if "terminated" in entry.get("lastState", {})]
    disruption = find_condition(status.get("conditions"), "DisruptionTarget") or {}
    disturbed_by = disruption.get("reason", "") if disruption.get("status") == "True" else ""
    state = status.get("phase", "Pending")
    if has_ended and (is_being_deleted(pod) or not is_terminal(pod) or (disturbed_by and state == "Succeeded")):
        state = "Stopped"
    elif state == "Succeeded":
        exits = [run for run in exits if not run.get("exitCode")]  # sidecars are killed
    last: Obj = next((run for run in exits if run.get("exitCode")), exits[0] if exits else {})
    cause = status.get("reason") or DISRUPTIONS.get(disturbed_by, disturbed_by)
    own_reason = "Deleted" if state == "Stopped" else last.get("reason", "")
    has_failed = state == "Failed" and not cause and bool(last.get("exitCode"))
    return {
        "state": state,
        "reason": (cause or own_reason) if has_ended else "",
        "exitCode": last.get("exitCode") if has_ended and last.get("reason") != "ContainerStatusUnknown" else None,
        "restarts": sum(entry.get("restartCount", 0) for entry in statuses),
        "crashed": has_failed or (state != "Succeeded" and any(run.get("exitCode") for run in earlier)),
    }


def measured(record: Obj, measurement: Obj) -> Obj:
    """Return a record with what its node has measured. Pure."""
    finished = record["finished"]
    return record | {
        "started": measurement.get("started") or record["started"],
        "finished": None if finished is None else measurement.get("finished") or finished,
        "cpuSeconds": measurement.get("cpuSeconds"),
        "peakMemoryBytes": measurement.get("peakMemoryBytes"),
    }


def overlap_seconds(record: Obj, since: float, until: float) -> float:
    """Return for how long a pod ran within a period. Pure."""
    if record["started"] is None:
        return 0.0
    return float(max(min(record["finished"] or until, until) - max(record["started"], since), 0))


def format_time(seconds: float | None) -> str | None:
    """Return a time in RFC 3339."""
    return None if seconds is None else rfc3339_micro(datetime.fromtimestamp(seconds, UTC))


def for_clients(record: Obj, now: float) -> Obj:
    """Return a record as the routes send it, without its `pod`. Pure."""
    seconds = overlap_seconds(record, 0, record["finished"] or now)
    return {
        **{key: value for key, value in record.items() if key not in ("pod", "namespaceUid", "time")},
        **{key: format_time(record[key]) for key in ("created", "started", "finished")},
        "seconds": round(seconds, 3),
        "deviceSeconds": {name: round(count * seconds, 3) for name, count in record["devices"].items()},
    }
