"""Enforces each node's volume limit per CSI driver, as reported in its CSINode."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from windlass.apis.resources import (
    CSINODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    STORAGECLASSES,
    VOLUMEATTACHMENTS,
)
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import SKIP, SUCCESS, ClusterEvent, PluginStatus, Rejection, SchedulerHandle
from windlass_kinds.objects.volumes import claim_ref, storage_class_of

TOO_MANY = "node(s) exceed max volume count"


class NodeVolumeLimits:
    """Filter: nodes that would exceed their volume limit for a CSI driver.

    Each claim counts as one volume, for the driver that it had when its pod was placed. A volume also counts while
    it has a VolumeAttachment, which outlives the pod until the volume is detached.
    """

    row_local = False
    stable_skip = True

    def __init__(self) -> None:
        self._drivers: dict[tuple[str, str, str], str] = {}
        self._users: Counter[tuple[str, str, str]] = Counter()
        self._volumes: Counter[tuple[str, str]] = Counter()
        self._attached: dict[str, tuple[str, str, str]] = {}
        """The use that each VolumeAttachment counts as."""
        self._limits: dict[str, dict[str, int]] = {}
        self._nodes_by_capacity: dict[str, dict[int, set[str]]] = {}
        """Each driver's nodes by their number of free attachments. Most pods only need the few nodes that have none."""

    async def start(self, handle: SchedulerHandle) -> None:
        """See `StartPlugin`."""
        informer = handle.informers.informer
        self._claims = informer(PERSISTENTVOLUMECLAIMS)
        self._persistent = informer(PERSISTENTVOLUMES)
        self._classes = informer(STORAGECLASSES)
        nodes = informer(CSINODES)
        attachments = informer(VOLUMEATTACHMENTS)
        for followed in (self._claims, self._persistent, self._classes, nodes, attachments):
            await followed.wait_settled()
        self._stops = (
            nodes.on_event(self._on_csi_node, replay=True),
            attachments.on_event(self._on_attachment, replay=True),
        )

    def stop(self) -> None:
        """See `StopPlugin`."""
        for stop in self._stops:
            stop()

    def events_to_register(self) -> Sequence[ClusterEvent]:
        """See `EventsPlugin`."""
        return (
            ClusterEvent(CSINODES, lambda pod, _old, _new: bool(pod.requirements.claims)),
            ClusterEvent(VOLUMEATTACHMENTS, lambda pod, _old, new: new is None and bool(pod.requirements.claims)),
        )

    def _on_attachment(self, _event_type: str, old: Mapping[str, Any] | None, new: Mapping[str, Any] | None) -> None:
        name = (new or old or {})["metadata"]["name"]
        if new is None and name in self._attached:
            self._remove_use(self._attached.pop(name))
        elif new is not None and name not in self._attached:
            spec = new["spec"]
            volume = self._persistent.get("", spec["source"].get("persistentVolumeName") or "")
            if claim := claim_ref(volume) if volume else None:
                self._attached[name] = (spec["nodeName"], claim.get("namespace", ""), claim.get("name", ""))
                self._add_use(self._attached[name], spec["attacher"])

    def _on_csi_node(self, _event_type: str, old: Mapping[str, Any] | None, new: Mapping[str, Any] | None) -> None:
        node_name = (new or old or {})["metadata"]["name"]
        for name in [name for name, limits in self._limits.items() if node_name in limits]:
            self._set_limit(name, node_name, None)
        for driver in ((new or {}).get("spec") or {}).get("drivers") or ():
            count = (driver.get("allocatable") or {}).get("count")
            if count is not None:
                self._set_limit(driver["name"], node_name, int(count))

    def _set_limit(self, driver: str, node_name: str, limit: int | None) -> None:
        """Record a node's volume limit for a driver. None means unlimited."""
        limits = self._limits.setdefault(driver, {})
        nodes = self._nodes_by_capacity.setdefault(driver, {})
        volumes = self._volumes[driver, node_name]
        if node_name in limits:
            nodes[limits.pop(node_name) - volumes].discard(node_name)
        if limit is not None:
            limits[node_name] = limit
            nodes.setdefault(limit - volumes, set()).add(node_name)

    def _count(self, driver: str, node_name: str, change: int) -> None:
        """Adjust a node's volume count for a driver."""
        limit = self._limits.get(driver, {}).get(node_name)
        volumes = self._volumes[driver, node_name]
        self._volumes[driver, node_name] = volumes + change
        if limit is not None:
            nodes = self._nodes_by_capacity[driver]
            nodes[limit - volumes].discard(node_name)
            nodes.setdefault(limit - volumes - change, set()).add(node_name)

    def _driver_of(self, namespace: str, name: str) -> str:
        """Return the CSI driver behind a claim, '' when there is none or it is not known."""
        claim = self._claims.get(namespace, name)
        if claim is None:
            return ""
        volume = self._persistent.get("", claim["spec"].get("volumeName") or "")
        if volume is not None:
            return str((volume["spec"].get("csi") or {}).get("driver") or "")
        return str((self._classes.get("", storage_class_of(claim)) or {}).get("provisioner") or "")

    # -- counting

    def add_pod(self, pod: PodInfo, node_name: str) -> None:
        """See `PodTrackingPlugin`."""
        for name in pod.requirements.claims:
            self._add_use((node_name, pod.namespace, name))

    def remove_pod(self, pod: PodInfo, node_name: str) -> None:
        """See `PodTrackingPlugin`."""
        for name in pod.requirements.claims:
            self._remove_use((node_name, pod.namespace, name))

    def _add_use(self, use: tuple[str, str, str], driver: str = "") -> None:
        """Count one more user of a claim, given as its node, namespace and name."""
        self._users[use] += 1
        if self._users[use] == 1:
            self._drivers[use] = driver or self._driver_of(*use[1:])
            self._count(self._drivers[use], use[0], 1)

    def _remove_use(self, use: tuple[str, str, str]) -> None:
        self._users[use] -= 1
        if not self._users[use]:
            del self._users[use]
            self._count(self._drivers.pop(use), use[0], -1)

    # -- filtering

    def pre_filter(self, pod: PodInfo, _nodes: NodeColumns) -> PluginStatus:
        """See `PreFilterPlugin`."""
        return SUCCESS if any(True for _ in self._limited(pod)) else SKIP

    def _limited(self, pod: PodInfo) -> Iterator[tuple[str, str]]:
        """Yield (driver, claim) for the pod's volumes whose driver has a limit on some node."""
        for name in pod.requirements.claims:
            driver = self._driver_of(pod.namespace, name)
            if self._limits.get(driver):
                yield driver, name

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        full = set()
        wanted: dict[str, list[str]] = {}  # by driver
        for driver, name in self._limited(pod):
            wanted.setdefault(driver, []).append(name)
        for driver, names in wanted.items():
            for free_slots, node_names in self._nodes_by_capacity[driver].items():
                for node_name in node_names if free_slots < len(names) else ():
                    new = sum((node_name, pod.namespace, name) not in self._users for name in names)
                    if new > max(free_slots, 0):
                        full.add(node_name)
        return [Rejection(TOO_MANY, nodes.name_in(full))] if full else ()
