"""Chooses the node that provisions a volume when no pod does: for Immediate binding or a data source. Pure."""

import zlib
from collections.abc import Iterable, Mapping, Sequence

from windlass import ObjView
from windlass.apimachinery.meta import is_being_deleted, is_ready
from windlass.objects import labels_of

SNAPSHOT = "VolumeSnapshot"


def source_of_content(claim: ObjView) -> tuple[str, str]:
    """Return the kind and `namespace/name` of a claim's data source. Both are empty if it has none."""
    spec = claim["spec"]
    source = spec.get("dataSourceRef") or spec.get("dataSource")
    return (source["kind"], f"{claim['metadata']['namespace']}/{source['name']}") if source else ("", "")


def awaited_sources(kind: str, claim: ObjView) -> list[str]:
    """Index the claims that still wait for their volume by their data source, if that is of a kind."""
    source_kind, key = source_of_content(claim)
    is_waiting = not claim["spec"].get("volumeName") and not is_being_deleted(claim)
    return [key] if is_waiting and source_kind == kind else []


def choose_node(claim: ObjView, storage_class: ObjView, nodes: Iterable[ObjView]) -> str:
    """Return one of the nodes that provision volumes of a class, or '' if there is none.

    Ready nodes are preferred. A hash of the claim's UID breaks ties, which spreads claims and keeps each choice stable.
    """
    terms = storage_class.get("allowedTopologies") or ()
    candidates = [node for node in nodes if _is_allowed(labels_of(node), terms)]
    uid = claim["metadata"]["uid"]
    chosen = min(
        candidates, key=lambda node: (not _is_schedulable(node), _place(uid, node["metadata"]["name"])), default=None
    )
    return "" if chosen is None else str(chosen["metadata"]["name"])


def _place(uid: str, name: str) -> int:
    return zlib.crc32(f"{uid}/{name}".encode())


def _is_schedulable(node: ObjView) -> bool:
    return is_ready(node) and not (node.get("spec") or {}).get("unschedulable")


def _is_allowed(labels: Mapping[str, str], terms: Sequence[ObjView]) -> bool:
    return not terms or any(
        all(
            labels.get(requirement["key"]) in requirement["values"]
            for requirement in term.get("matchLabelExpressions") or ()
        )
        for term in terms
    )


def snapshot_key(content: ObjView) -> str:
    """Return the key of the VolumeSnapshot that a content refers to."""
    reference = content["spec"]["volumeSnapshotRef"]
    return f"{reference['namespace']}/{reference['name']}"
