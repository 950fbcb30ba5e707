"""Plans one step for the kept layers of a namespace. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from windlass import Obj
from windlass.objects import annotations_of, get_controller_of, is_being_deleted, is_terminal
from windlass_compose.kept_files.identity import files_id
from windlass_compose.rollouts.pods import is_current, is_live
from windlass_compose.switches import RESTARTED_AT
from windlass_kinds.objects.kept_files import ReportedLayer, files_id_of, group_of

WORKLOAD_KINDS = ("Deployment", "DaemonSet", "Job")


@dataclass(frozen=True)
class FilesPlan:
    """`owners` are the workloads and ReplicaSets by UID, and `layers` the reports by node."""

    owners: Mapping[str, Obj]
    pods: Sequence[Obj]
    layers: Mapping[str, Sequence[ReportedLayer]]

    def _workload_of(self, obj: Obj) -> Obj | None:
        owner = self.owners.get((get_controller_of(obj) or {}).get("uid", ""))
        if owner is not None and owner["kind"] == "ReplicaSet" and get_controller_of(owner):
            return self._workload_of(owner)
        return owner

    @cached_property
    def _all_layers(self) -> list[ReportedLayer]:
        return [layer for reported in self.layers.values() for layer in reported]

    @cached_property
    def _holders(self) -> list[Obj]:
        """The live pods that have a layer."""
        uids = {layer.pod_uid for layer in self._all_layers}
        return [pod for pod in self.pods if pod["metadata"]["uid"] in uids and is_live(pod)]

    @cached_property
    def _wanted(self) -> dict[str, Obj]:
        """The workloads by the FILES_ID of their next pod."""
        workloads = (owner for owner in self.owners.values() if owner["kind"] in WORKLOAD_KINDS)
        kept = (workload for workload in workloads if not is_being_deleted(workload))
        return {files_id(workload, workload["spec"]["template"]): workload for workload in kept}

    def new_ids(self) -> Iterator[tuple[Obj, str]]:
        """Yield the pods that lack a FILES_ID and have or could get a layer, each with its value."""
        groups = {layer.group for layer in self._all_layers}
        for pod in self.pods:
            if files_id_of(pod) or group_of(pod) not in groups:
                continue
            workload = self._workload_of(pod)
            if workload is not None:
                yield pod, files_id(workload, pod)

    def predecessors(self) -> list[Obj]:
        """Return the pods whose layers a rolling update's new pods wait for. It would stop them only afterwards."""
        awaited = {files_id_of(pod) for pod in self.pods if is_live(pod) and self._is_latest(pod)} - {""}
        return [pod for pod in self._holders if files_id_of(pod) in awaited and self._is_outdated(pod)]

    def _is_latest(self, pod: Obj) -> bool:
        workload = self._workload_of(pod)
        if workload is None:
            return False
        restarted_at = annotations_of(workload["spec"]["template"]).get(RESTARTED_AT)
        return is_current(pod, workload) and annotations_of(pod).get(RESTARTED_AT) == restarted_at

    def _is_outdated(self, pod: Obj) -> bool:
        return self._workload_of(pod) is not None and not self._is_latest(pod)

    def unwanted(self, node: str) -> list[ReportedLayer]:
        """Return a node's layers whose service was removed, changed, recreated or scaled down."""
        unfinished = [pod for pod in self.pods if not is_terminal(pod)]
        in_use = {pod["metadata"]["uid"] for pod in unfinished}
        needed = {*self._wanted, *map(files_id_of, unfinished)}
        idle = (layer for layer in self.layers[node] if layer.files_id and layer.pod_uid not in in_use)
        return [layer for layer in idle if layer.files_id not in needed or self._is_surplus(layer, node)]

    def _is_surplus(self, layer: ReportedLayer, node: str) -> bool:
        """Return whether all replicas have other layers. On a node that a service has left, this may be its data."""
        workload = self._wanted.get(layer.files_id)
        if workload is None or workload["kind"] != "Deployment":
            return False
        holders = [pod for pod in self._holders if files_id_of(pod) == layer.files_id]
        runs_here = any(pod["spec"].get("nodeName") == node for pod in holders)
        return runs_here and len(holders) >= workload["spec"].get("replicas", 1) > 0

    def left_behind(self) -> Iterator[tuple[Obj, str]]:
        """Yield the pods that have begun without their files, each with the other node that has them."""
        live = {pod["metadata"]["uid"] for pod in self.pods if is_live(pod)}
        idle = {
            layer.files_id: node
            for node, reported in self.layers.items()
            for layer in reported
            if layer.files_id and layer.pod_uid not in live
        }
        for pod in self._holders:
            node = idle.get(files_id_of(pod))
            is_first = any(layer.name.startswith(pod["metadata"]["uid"]) for layer in self._all_layers)
            if is_first and node not in (None, pod["spec"].get("nodeName")):
                yield pod, str(node)
