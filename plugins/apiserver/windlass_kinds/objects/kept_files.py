"""The annotations through which nodes and a controller agree on the files that Compose's containers keep. Pure.

A node keeps a container's writable layer, and reports it in `KEPT_FILES`. It may not read workloads, so the controller
gives each pod its `FILES_ID`, and lists the layers that nothing needs any more under `DISCARDED_PREFIX`.
"""

import json
from collections.abc import Iterable
from typing import NamedTuple

from windlass.apimachinery import names
from windlass.apimachinery.meta import annotations_of, get_controller_of, labels_of
from windlass.apimachinery.types import ObjView

__all__ = [
    "DISCARDED_PREFIX",
    "FILES_ID",
    "KEPT_FILES",
    "KEPT_FILES_FEATURE",
    "ReportedLayer",
    "are_replicas",
    "discarded_on",
    "encode_layers",
    "files_id_of",
    "group_of",
    "layers_on",
]

FILES_ID = "windlass.dev/files-id"
"""On a Pod: it may take over a layer from an earlier pod of its group that had the same value."""
KEPT_FILES = "windlass.dev/kept-files"
"""On a Node: its layers, as a JSON list of `ReportedLayer`."""
DISCARDED_PREFIX = "discarded-files.windlass.dev/"
"""On a Node, followed by a namespace: the `key` of each layer to delete."""
KEPT_FILES_FEATURE = "KeptContainerFiles"
"""In `status.declaredFeatures` of a node that keeps layers."""
_REVISION = "compose.windlass.dev/revision"


class ReportedLayer(NamedTuple):
    """A layer, and the last pod that had it. `since` is that pod's creation. `files_id` is empty until it has one."""

    name: str
    group: str
    files_id: str
    pod_uid: str
    since: str

    @property
    def namespace(self) -> str:
        """The pod's namespace."""
        return self.group.partition("/")[0]

    @property
    def key(self) -> str:
        """An identifier that changes when another pod takes the layer, and so voids a decision to delete it."""
        return f"{self.name}@{self.pod_uid}"


def group_of(pod: ObjView) -> str:
    """Return `NAMESPACE/REVISION` for the pod of a Compose service, and '' for a pod that keeps no files."""
    if names.COMPOSE_PROJECT_LABEL not in labels_of(pod):
        return ""
    revision = annotations_of(pod).get(_REVISION)
    return f"{pod['metadata']['namespace']}/{revision}" if revision and get_controller_of(pod) else ""


def files_id_of(pod: ObjView) -> str:
    """Return a pod's `FILES_ID`, or ''."""
    return annotations_of(pod).get(FILES_ID, "")


def are_replicas(pod: ObjView, other: ObjView) -> bool:
    """Return whether two pods come from the same template of the same owner, so that neither replaces the other."""
    owners = [(get_controller_of(one) or {}).get("uid") for one in (pod, other)]
    hashes = [labels_of(one).get("controller-revision-hash") for one in (pod, other)]
    return owners[0] == owners[1] and hashes[0] == hashes[1]


def encode_layers(layers: Iterable[ReportedLayer]) -> str | None:
    """Return the value of `KEPT_FILES`, or None without layers."""
    entries = [layer._asdict() for layer in sorted(layers)]
    return json.dumps(entries, separators=(",", ":")) if entries else None


def layers_on(node: ObjView) -> list[ReportedLayer]:
    """Return the layers that a node reports. A damaged report has none, and the node replaces it."""
    text = annotations_of(node).get(KEPT_FILES)
    if not text:
        return []
    try:
        return [ReportedLayer(*(str(entry[field]) for field in ReportedLayer._fields)) for entry in json.loads(text)]
    except ValueError, TypeError, KeyError, RecursionError:
        return []


def discarded_on(node: ObjView, namespace: str) -> list[str]:
    """Return the keys of a namespace's layers that a node is to delete."""
    return annotations_of(node).get(DISCARDED_PREFIX + namespace, "").split()
