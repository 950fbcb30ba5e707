"""Builds `/stats/summary` and the `metrics.k8s.io` metrics from two samples. Pure.

The shape is kubelet's `stats/v1alpha1` Summary: CPU in nanocores over the time between the samples and in cumulative
core nanoseconds, everything else in bytes. Only `node.cpu.windowSeconds`, which is that time, is not the kubelet's.
"""

from collections import defaultdict
from collections.abc import Container, Mapping, Sequence
from datetime import UTC, datetime

from windlass import Obj
from windlass.clock import rfc3339
from windlass.plugin.interfaces.runtime import ContainerStats
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.stats.sample import FilesystemSample, NodeSample


def stamp(seconds: float) -> str:
    """Format Unix seconds as an API timestamp."""
    return rfc3339(datetime.fromtimestamp(seconds, UTC))


def nano_cores(used: int, used_before: int, seconds: float) -> int:
    """Return the rate between two counter values; 0 if the counter was reset or no time has passed."""
    return int((used - used_before) / seconds) if seconds > 0 and used >= used_before else 0


def _filesystem(sample: FilesystemSample, when: float, used: int | None = None) -> Obj:
    return {
        "time": stamp(when),
        "availableBytes": sample.available,
        "capacityBytes": sample.capacity,
        "usedBytes": sample.used if used is None else used,
        "inodesFree": sample.inodes_free,
        "inodes": sample.inodes,
        "inodesUsed": max(0, sample.inodes - sample.inodes_free),
    }


def container_summary(now: ContainerStats, before: ContainerStats | None, node: NodeSample) -> Obj:
    """Summarise one container. Without an earlier sample, the CPU rate is omitted."""
    summary: Obj = {
        "name": now.name,
        "cpu": {"time": stamp(now.timestamp), "usageCoreNanoSeconds": now.cpu_usage_nanoseconds},
        "memory": {
            "time": stamp(now.timestamp),
            "usageBytes": now.memory_usage_bytes,
            "workingSetBytes": now.memory_working_set_bytes,
            "rssBytes": now.memory_rss_bytes,
        },
    }
    if before is not None:
        seconds = now.timestamp - before.timestamp
        summary["cpu"]["usageNanoCores"] = nano_cores(now.cpu_usage_nanoseconds, before.cpu_usage_nanoseconds, seconds)
    if now.rootfs_bytes >= 0:
        summary["rootfs"] = _filesystem(node.imagefs, now.timestamp, now.rootfs_bytes)
    if now.log_bytes >= 0:
        summary["logs"] = _filesystem(node.nodefs, now.timestamp, now.log_bytes)
    return summary


def _total(containers: Sequence[Obj], part: str, field: str) -> int:
    return sum(int(c.get(part, {}).get(field, 0)) for c in containers)


def pod_summary(
    reference: Obj,
    containers: Sequence[Obj],
    node: NodeSample,
    volumes: Sequence[Obj],
    started: str,
    external: Container[str] = (),
) -> Obj:
    """Add up a pod's containers. `volumes` are `{"name", "usedBytes"}` entries; those with a `pvcRef` outlive the pod.

    A claim's data does not count as the pod's ephemeral storage, so it causes no eviction. Neither does that of the
    `external` volumes.
    """
    when = stamp(node.time)
    used = _total(containers, "rootfs", "usedBytes") + _total(containers, "logs", "usedBytes")
    used += node.files.get(reference["uid"], 0)
    used += sum(max(0, int(v["usedBytes"])) for v in volumes if "pvcRef" not in v and v["name"] not in external)
    cpu: Obj = {"time": when, "usageCoreNanoSeconds": _total(containers, "cpu", "usageCoreNanoSeconds")}
    if all("usageNanoCores" in c["cpu"] for c in containers):
        cpu["usageNanoCores"] = _total(containers, "cpu", "usageNanoCores")
    return {
        "podRef": reference,
        "startTime": started,
        "containers": list(containers),
        "cpu": cpu,
        "memory": {
            "time": when,
            "usageBytes": _total(containers, "memory", "usageBytes"),
            "workingSetBytes": _total(containers, "memory", "workingSetBytes"),
            "rssBytes": _total(containers, "memory", "rssBytes"),
        },
        "volume": list(volumes),
        "ephemeral-storage": _filesystem(node.nodefs, node.time, used),
    }


def build_summary(
    node_name: str,
    now: NodeSample,
    before: NodeSample | None,
    pods: Mapping[str, Obj],
    volumes: Mapping[str, Sequence[Obj]],
    *,
    has_window: bool = False,
) -> Obj:
    """Build the Summary. `pods` are this node's by uid; containers of other uids are not shown.

    `has_window` adds the time between the samples, for a node that does not take them at the usual interval.
    """
    earlier = {c.container_id: c for c in before.containers} if before else {}
    by_pod: dict[str, list[Obj]] = defaultdict(list)
    for container in now.containers:
        uid = container.labels.get(LABEL_UID, "")
        if uid in pods:
            by_pod[uid].append(container_summary(container, earlier.get(container.container_id), now))
    node_cpu: Obj = {"time": stamp(now.time), "usageCoreNanoSeconds": now.cpu_nanoseconds}
    if before is not None:
        seconds = now.time - before.time
        node_cpu["usageNanoCores"] = nano_cores(now.cpu_nanoseconds, before.cpu_nanoseconds, seconds)
        if has_window:
            node_cpu["windowSeconds"] = max(1, round(seconds))
    return {
        "node": {
            "nodeName": node_name,
            "cpu": node_cpu,
            "memory": {
                "time": stamp(now.time),
                "availableBytes": now.memory.available,
                "usageBytes": now.memory.working_set,
                "workingSetBytes": now.memory.working_set,
            },
            "fs": _filesystem(now.nodefs, now.time),
            "runtime": {"imageFs": _filesystem(now.imagefs, now.time)},
            "rlimit": {"time": stamp(now.time), "maxpid": now.max_pids, "curproc": now.pids},
        },
        "pods": [
            pod_summary(
                pod_reference(pods[uid]), found, now, volumes.get(uid, ()), _started(pods[uid]), _inline_csi(pods[uid])
            )
            for uid, found in sorted(by_pod.items())
        ],
    }


def _inline_csi(pod: Obj) -> set[str]:
    return {volume["name"] for volume in (pod.get("spec") or {}).get("volumes") or () if volume.get("csi")}


def pod_reference(pod: Obj) -> Obj:
    """Return a pod's `podRef`."""
    meta = pod["metadata"]
    return {"name": meta["name"], "namespace": meta["namespace"], "uid": meta["uid"]}


def _started(pod: Obj) -> str:
    status = pod.get("status") or {}
    return str(status.get("startTime") or pod["metadata"].get("creationTimestamp") or stamp(0))
