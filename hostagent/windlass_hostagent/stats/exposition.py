"""The kubelet's and cAdvisor's Prometheus series, under their names and labels, so that existing dashboards work."""

import os
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from prometheus_client import Metric
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.registry import Collector

from windlass import Obj
from windlass.clock import parse_rfc3339
from windlass.plugin.interfaces.runtime import ContainerStats
from windlass_hostagent.pod_fields import declared_containers
from windlass_hostagent.pods.config.resources import container_resources
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.pods.plan import status_entries
from windlass_hostagent.pods.volumes.records import PodVolume
from windlass_hostagent.stats.counters import Counters, Disk, Interface
from windlass_hostagent.stats.sample import NodeSample

Family = CounterMetricFamily | GaugeMetricFamily
Counted = Sequence[tuple[dict[str, str], Counters]]
"""The labels and the counters of containers."""
NANOSECONDS = 1e9
CPU_PERIOD_MICROSECONDS = 100_000
STATES = {"running": "running", "terminated": "exited", "waiting": "created"}


class _Container(NamedTuple):
    stats: ContainerStats
    pod: Obj
    spec: Obj
    status: Obj

    @property
    def names(self) -> dict[str, str]:
        metadata = self.pod["metadata"]
        return {"container": self.stats.name, "namespace": metadata["namespace"], "pod": metadata["name"]}

    @property
    def started(self) -> float:
        running = self.status.get("state", {}).get("running")
        return parse_rfc3339(running["startedAt"]).timestamp() if running and running.get("startedAt") else -1


def _containers(sample: NodeSample, pods: Mapping[str, Obj]) -> list[_Container]:
    """Join the stats with their pods. A restarted container can be listed twice, but a series must be unique."""
    found = {}
    for stats in sample.containers:
        uid = stats.labels.get(LABEL_UID, "")
        if pod := pods.get(uid):
            specs = declared_containers(pod.get("spec", {}))
            spec, status = (
                next((c for c in its if c["name"] == stats.name), {}) for its in (specs, status_entries(pod))
            )
            container = _Container(stats, pod, spec, status)
            found[tuple(container.names.values())] = container
    return list(found.values())


def _filled(family: Family, samples: Iterable[tuple[Mapping[str, str], float, float | None]]) -> Family:
    """Add (labels, value, timestamp) samples. A negative value is unknown and is left out."""
    name = family.name + ("_total" if family.type == "counter" else "")
    for labels, value, timestamp in samples:
        if value >= 0:
            family.add_sample(name, dict(labels), value, timestamp)
    return family


def resource_metrics(sample: NodeSample, pods: Mapping[str, Obj]) -> Iterator[Metric]:
    """Yield the series of `/metrics/resource`. `pods` are the node's pods by uid."""
    containers = _containers(sample, pods)

    def each(value: Callable[[_Container], float]) -> Iterator[tuple[Mapping[str, str], float, float]]:
        return ((container.names, value(container), container.stats.timestamp) for container in containers)

    def per_pod(value: Callable[[_Container], float]) -> Iterator[tuple[Mapping[str, str], float, float]]:
        totals: dict[tuple[str, str], float] = {}
        for labels, amount, _ in each(value):
            key = labels["namespace"], labels["pod"]
            totals[key] = totals.get(key, 0) + max(amount, 0)
        return (
            ({"namespace": namespace, "pod": pod}, total, sample.time) for (namespace, pod), total in totals.items()
        )

    node_cpu = CounterMetricFamily("node_cpu_usage_seconds", "CPU time used by the node")
    yield _filled(node_cpu, [({}, sample.cpu_nanoseconds / NANOSECONDS, sample.time)])
    node_memory = GaugeMetricFamily("node_memory_working_set_bytes", "Working set of the node")
    yield _filled(node_memory, [({}, sample.memory.working_set, sample.time)])
    yield _filled(CounterMetricFamily("pod_cpu_usage_seconds", "CPU time used by a pod's containers"), per_pod(_cpu))
    yield _filled(GaugeMetricFamily("pod_memory_working_set_bytes", "Working set of a pod"), per_pod(_working_set))
    for family, value in _common_series():
        yield _filled(family, each(value))


def _cpu(container: _Container) -> float:
    return container.stats.cpu_usage_nanoseconds / NANOSECONDS


def _working_set(container: _Container) -> float:
    return container.stats.memory_working_set_bytes


def _common_series() -> list[tuple[Family, Callable[[_Container], float]]]:
    return [
        (CounterMetricFamily("container_cpu_usage_seconds", "CPU time used by a container"), _cpu),
        (GaugeMetricFamily("container_memory_working_set_bytes", "Working set of a container"), _working_set),
        (GaugeMetricFamily("container_start_time_seconds", "Start of a container, in Unix time"), lambda c: c.started),
    ]


def cadvisor_metrics(sample: NodeSample, pods: Mapping[str, Obj], counters: Mapping[str, Counters]) -> Iterator[Metric]:
    """Yield the series of `/metrics/cadvisor`. Queries filter on `image` and `name`, so both are set.

    `counters` are by container ID. They are current, so their series have no timestamp.
    """
    containers = _containers(sample, pods)
    limits = {
        container.stats.container_id: container_resources(container.pod, container.spec, sample.memory.total)
        for container in containers
    }

    def cpu_quota(container: _Container) -> float:
        return limits[container.stats.container_id].cpu_limit_millis * CPU_PERIOD_MICROSECONDS / 1000 or -1

    series: list[tuple[Family, Callable[[_Container], float]]] = [
        *_common_series(),
        (
            GaugeMetricFamily("container_memory_usage_bytes", "Memory used by a container, including the page cache"),
            lambda c: c.stats.memory_usage_bytes,
        ),
        (
            GaugeMetricFamily("container_memory_rss", "Anonymous memory of a container"),
            lambda c: c.stats.memory_rss_bytes,
        ),
        (
            GaugeMetricFamily("container_fs_usage_bytes", "Bytes that a container has written outside its volumes"),
            lambda c: c.stats.rootfs_bytes,
        ),
        (GaugeMetricFamily("container_threads", "Threads in a container"), lambda c: c.stats.pids),
        (GaugeMetricFamily("container_last_seen", "Time of a container's last sample"), lambda c: c.stats.timestamp),
        (
            GaugeMetricFamily("container_spec_memory_limit_bytes", "Memory limit of a container; 0 if it has none"),
            lambda c: limits[c.stats.container_id].memory_limit_bytes,
        ),
        (
            GaugeMetricFamily("container_spec_cpu_quota", "CPU limit of a container, in microseconds per period"),
            cpu_quota,
        ),
        (
            GaugeMetricFamily("container_spec_cpu_period", "CPU period, in microseconds"),
            lambda _: CPU_PERIOD_MICROSECONDS,
        ),
    ]
    labeled = [(container, _cadvisor_labels(container)) for container in containers]
    for family, value in series:
        extra = {"cpu": "total"} if value is _cpu else {}
        yield _filled(
            family, ((labels | extra, value(container), container.stats.timestamp) for container, labels in labeled)
        )
    counted = [(labels, counters[labels["name"]]) for _, labels in labeled if labels["name"] in counters]
    yield from _cgroup_metrics(counted)
    yield from _disk_metrics(counted)
    yield from _network_metrics(counted)
    yield GaugeMetricFamily("machine_cpu_cores", "Logical CPUs of the machine", value=os.cpu_count() or 1)
    yield GaugeMetricFamily("machine_memory_bytes", "Memory of the machine", value=sample.memory.total)


def _cadvisor_labels(container: _Container) -> dict[str, str]:
    name = container.stats.container_id
    image = container.status.get("image") or container.spec.get("image", "")
    return {
        **container.names,
        "id": f"/kubepods/pod{container.pod['metadata']['uid']}/{name}",
        "image": image,
        "name": name,
    }


def _cgroup_metrics(containers: Counted) -> Iterator[Metric]:
    series: list[tuple[Family, Callable[[Counters], float]]] = [
        (
            CounterMetricFamily("container_cpu_user_seconds", "CPU time in user mode"),
            lambda c: c.cpu.user / NANOSECONDS,
        ),
        (
            CounterMetricFamily("container_cpu_system_seconds", "CPU time in the kernel"),
            lambda c: c.cpu.system / NANOSECONDS,
        ),
        (CounterMetricFamily("container_cpu_cfs_periods", "Active periods of a CPU limit"), lambda c: c.cpu.periods),
        (
            CounterMetricFamily("container_cpu_cfs_throttled_periods", "Periods with throttling"),
            lambda c: c.cpu.throttled_periods,
        ),
        (
            CounterMetricFamily("container_cpu_cfs_throttled_seconds", "Time spent throttled"),
            lambda c: c.cpu.throttled / NANOSECONDS,
        ),
        (GaugeMetricFamily("container_memory_cache", "Bytes of page cache"), lambda c: c.memory.cache),
        (GaugeMetricFamily("container_memory_mapped_file", "Bytes of mapped files"), lambda c: c.memory.mapped_file),
        (GaugeMetricFamily("container_memory_swap", "Bytes in swap"), lambda c: c.memory.swap),
        (GaugeMetricFamily("container_memory_max_usage_bytes", "Peak memory usage"), lambda c: c.memory.peak),
        (CounterMetricFamily("container_oom_events", "OOM kills in a running container"), lambda c: c.memory.oom_kills),
    ]
    for family, value in series:
        yield _filled(family, ((labels, value(counters), None) for labels, counters in containers))


def _disk_metrics(containers: Counted) -> Iterator[Metric]:
    series: list[tuple[Family, Callable[[Disk], float]]] = [
        (CounterMetricFamily("container_fs_reads", "Reads from a `device`"), lambda d: d.reads),
        (CounterMetricFamily("container_fs_writes", "Writes to a `device`"), lambda d: d.writes),
        (CounterMetricFamily("container_fs_reads_bytes", "Bytes read"), lambda d: d.read_bytes),
        (CounterMetricFamily("container_fs_writes_bytes", "Bytes written"), lambda d: d.written_bytes),
    ]
    disks = [
        (labels | {"device": device}, disk)
        for labels, counters in containers
        for device, disk in counters.disks.items()
    ]
    for family, value in series:
        yield _filled(family, ((labels, value(disk), None) for labels, disk in disks))


def _network_metrics(containers: Counted) -> Iterator[Metric]:
    """Yield each pod's traffic once. As in cAdvisor, it belongs to the sandbox, whose `container` is empty."""
    series: list[tuple[Family, Callable[[Interface], float]]] = [
        (
            CounterMetricFamily("container_network_receive_bytes", "Bytes received on a pod's `interface`"),
            lambda i: i.received.bytes,
        ),
        (CounterMetricFamily("container_network_receive_packets", "Packets received"), lambda i: i.received.packets),
        (CounterMetricFamily("container_network_receive_errors", "Receive errors"), lambda i: i.received.errors),
        (
            CounterMetricFamily("container_network_receive_packets_dropped", "Incoming packets dropped"),
            lambda i: i.received.dropped,
        ),
        (CounterMetricFamily("container_network_transmit_bytes", "Bytes sent"), lambda i: i.transmitted.bytes),
        (CounterMetricFamily("container_network_transmit_packets", "Packets sent"), lambda i: i.transmitted.packets),
        (CounterMetricFamily("container_network_transmit_errors", "Send errors"), lambda i: i.transmitted.errors),
        (
            CounterMetricFamily("container_network_transmit_packets_dropped", "Outgoing packets dropped"),
            lambda i: i.transmitted.dropped,
        ),
    ]
    interfaces = {
        (counters.sandbox_id, name): (_sandbox_labels(labels, counters.sandbox_id) | {"interface": name}, interface)
        for labels, counters in containers
        for name, interface in counters.interfaces.items()
    }
    for family, value in series:
        yield _filled(family, ((labels, value(interface), None) for labels, interface in interfaces.values()))


def _sandbox_labels(container_labels: dict[str, str], sandbox_id: str) -> dict[str, str]:
    pod_group = container_labels["id"].rpartition("/")[0]
    return container_labels | {"container": "", "id": f"{pod_group}/{sandbox_id}", "image": "pause", "name": sandbox_id}


def _available_inodes(volume: Obj) -> float:
    unused = volume["inodes"] - volume["inodesUsed"] if {"inodes", "inodesUsed"} <= volume.keys() else -1
    return float(volume.get("inodesFree", unused))


def _available_bytes(volume: Obj) -> float:
    unused = max(0, volume["capacityBytes"] - volume["usedBytes"]) if "capacityBytes" in volume else -1
    return float(volume.get("availableBytes", unused))


class KubeletMetrics(Collector):
    """The `kubelet_*` series of `/metrics`. `volumes` returns the usage of the pods' volumes by pod uid."""

    def __init__(
        self, node_name: str, pods: Callable[[], Sequence[Obj]], volumes: Callable[[], Mapping[str, Sequence[Obj]]]
    ) -> None:
        self._node_name = node_name
        self._pods = pods
        self._volumes = volumes

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics for the registry."""
        node = GaugeMetricFamily("kubelet_node_name", "Always 1; the label is the node's name", labels=["node"])
        yield _filled(node, [({"node": self._node_name}, 1, None)])
        states = [
            [STATES.get(state, "unknown") for entry in status_entries(pod) for state in entry.get("state", {})]
            for pod in self._pods()
        ]
        running = sum("running" in pod_states for pod_states in states)
        yield GaugeMetricFamily("kubelet_running_pods", "Pods with a running container", value=running)
        counts = Counter(state for pod_states in states for state in pod_states)
        containers = GaugeMetricFamily("kubelet_running_containers", "Containers by state", labels=["container_state"])
        yield _filled(containers, (({"container_state": state}, counts[state], None) for state in STATES.values()))
        yield from self._volume_stats()

    def _volume_stats(self) -> Iterator[Metric]:
        used = (volume for volumes in self._volumes().values() for volume in volumes if "pvcRef" in volume)
        claims = {(volume["pvcRef"]["namespace"], volume["pvcRef"]["name"]): volume for volume in used}
        series: list[tuple[Family, Callable[[Obj], float]]] = [
            (GaugeMetricFamily("kubelet_volume_stats_used_bytes", "Bytes used in a claim"), lambda v: v["usedBytes"]),
            (
                GaugeMetricFamily("kubelet_volume_stats_capacity_bytes", "Size of a claim's file system"),
                lambda v: v.get("capacityBytes", -1),
            ),
            (
                GaugeMetricFamily("kubelet_volume_stats_available_bytes", "Bytes available in a claim"),
                _available_bytes,
            ),
            (GaugeMetricFamily("kubelet_volume_stats_inodes", "Inodes of a claim"), lambda v: v.get("inodes", -1)),
            (
                GaugeMetricFamily("kubelet_volume_stats_inodes_used", "Inodes used in a claim"),
                lambda v: v.get("inodesUsed", -1),
            ),
            (GaugeMetricFamily("kubelet_volume_stats_inodes_free", "Inodes available in a claim"), _available_inodes),
        ]
        for family, value in series:
            labeled = (
                ({"namespace": key[0], "persistentvolumeclaim": key[1]}, value(volume), None)
                for key, volume in claims.items()
            )
            yield _filled(family, labeled)


class VolumeCounts(Collector):
    """How many volumes the node's pods want, and how many are mounted."""

    def __init__(self, volumes: Callable[[], Sequence[PodVolume]]) -> None:
        self._volumes = volumes

    def collect(self) -> Iterator[Metric]:
        """Yield the metric for the registry."""
        family = GaugeMetricFamily(
            "volume_manager_total_volumes", "Volumes that are wanted, and mounted", labels=["plugin_name", "state"]
        )
        volumes = self._volumes()
        mounted = Counter(volume.source for volume in volumes if volume.published is not None)
        for source, count in Counter(volume.source for volume in volumes).items():
            family.add_metric([source, "desired_state_of_world"], count)
            family.add_metric([source, "actual_state_of_world"], mounted[source])
        yield family
