"""Chooses the kept layer for a container that is about to start. Pure."""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from windlass import Obj
from windlass.apimachinery.meta import is_being_deleted, is_terminal
from windlass.plugin.interfaces.runtime_features import KeptLayer
from windlass_kinds.objects.kept_files import ReportedLayer, are_replicas, files_id_of, group_of

CONTAINER = "container"


class Choice(NamedTuple):
    """The name of the layer, or else what the container waits for."""

    name: str = ""
    awaited: str = ""


def first_name(pod: Obj, container: str) -> str:
    """Return the name of a layer that begins with this container."""
    return f"{pod['metadata']['uid']}-{container}"


def first_pod_uid(layer: KeptLayer) -> str:
    """Return the pod with which a layer began."""
    return layer.name.removesuffix(f"-{layer.labels.get(CONTAINER)}")


def labels_for(pod: Obj, container: str) -> dict[str, str]:
    """Return the labels of the layer that a container has."""
    return {
        CONTAINER: container,
        "group": group_of(pod),
        "files_id": files_id_of(pod),
        "pod_uid": pod["metadata"]["uid"],
        "since": pod["metadata"].get("creationTimestamp", ""),
    }


def report_of(layer: KeptLayer) -> ReportedLayer:
    """Return what the Node shows of a layer."""
    return ReportedLayer(layer.name, *(layer.labels.get(field, "") for field in ReportedLayer._fields[1:]))


def own_layer(pod: Obj, container: str, layers: Sequence[KeptLayer]) -> KeptLayer | None:
    """Return the layer that an attempt of this container has."""
    own = (layer for layer in layers if report_of(layer).pod_uid == pod["metadata"]["uid"])
    return next((layer for layer in own if layer.labels.get(CONTAINER) == container), None)


def candidates_for(pod: Obj, container: str, layers: Sequence[KeptLayer]) -> list[KeptLayer]:
    """Return the layers of this container in pods of the same version, the most recent first."""
    alike = (layer for layer in layers if layer.labels.get(CONTAINER) == container)
    same_group = (layer for layer in alike if report_of(layer).group == group_of(pod))
    return sorted(same_group, key=lambda layer: report_of(layer).since, reverse=True)


def choose(
    pod: Obj, container: str, candidates: Sequence[KeptLayer], pods: Mapping[str, Obj], running: Collection[str]
) -> Choice:
    """Return the container's own layer, one that an earlier pod has left, or a new one.

    `pods` are those of the node by UID, and `running` has the IDs of the candidates' containers that may still run.
    """
    own = own_layer(pod, container, candidates)
    if own is not None:
        return Choice(own.name)
    awaited = ""
    for layer in candidates:
        reported = report_of(layer)
        holder = pods.get(reported.pod_uid)
        if holder is not None and _stays_beside(holder, pod):
            continue
        files_id = reported.files_id or (files_id_of(holder) if holder else "")
        if not files_id_of(pod) or (holder is not None and not files_id):
            awaited = "the controller windlass-compose-files to decide whether it gets the files of an earlier one"
        elif files_id != files_id_of(pod):
            continue
        elif layer.container_id in running:
            awaited = "the previous container to stop, whose files it gets"
        else:
            return Choice(layer.name)
    return Choice(awaited=awaited) if awaited else Choice(first_name(pod, container))


def _stays_beside(holder: Obj, pod: Obj) -> bool:
    """Return whether a layer belongs to another replica, which may be between two attempts, or have completed."""
    has_failed = is_terminal(holder) and holder["status"]["phase"] != "Succeeded"
    return are_replicas(holder, pod) and not (is_being_deleted(holder) or has_failed)
