"""The Namespace in an application's files. Other applications may share it, and the user may be unable to write it."""

from windlass.apimachinery.types import Obj
from windlass.objects import annotations_of, labels_of
from windlass_api.manifests.applyset import RECORDS
from windlass_api.manifests.creation import applies_to, owns_label

ADDS_LABELS = "windlass.dev/adds-labels"
"""If this is a Namespace's only annotation, an apply keeps the labels that it set earlier.

The apply continues if the user may not write the Namespace. The value lists the labels that are then worth a warning.
"""


def is_optional(obj: Obj) -> bool:
    """Return whether a manifest requires no more than that a namespace exists."""
    metadata = obj["metadata"]
    if _adds_labels(obj):
        metadata = {key: value for key, value in metadata.items() if key not in ("labels", "annotations")}
    bare_namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": metadata["name"]}}
    return obj | {"metadata": metadata} == bare_namespace


def missing_label_warnings(obj: Obj, stored: Obj) -> list[str]:
    """Return what to tell a user who may not write a namespace that `is_optional`."""
    labels = labels_of(obj)
    reported = annotations_of(obj).get(ADDS_LABELS, "").split()
    missing = [
        f"{key}={labels[key]}" for key in reported if key in labels and labels[key] != labels_of(stored).get(key)
    ]
    command = f"windlass label namespace {obj['metadata']['name']} {' '.join(missing)}"
    return [f"you may not label the namespace; ask an administrator to run `{command}`"] if missing else []


def earlier_labels(obj: Obj, stored: Obj, field_manager: str) -> dict[str, str]:
    """Return the labels that a manifest with `ADDS_LABELS` keeps, although an apply without them would remove them."""
    if not _adds_labels(obj):
        return {}
    entries = [entry for entry in applies_to(stored) if entry["manager"] == field_manager]
    others = {key: value for key, value in labels_of(stored).items() if key not in (*RECORDS, *labels_of(obj))}
    return {key: value for key, value in others.items() if any(owns_label(entry, key) for entry in entries)}


def _adds_labels(obj: Obj) -> bool:
    """Return whether a Namespace has only that annotation. The manifest has not been validated yet."""
    annotations = obj["metadata"].get("annotations") or {}
    labels = obj["metadata"].get("labels") or {}
    is_valid = isinstance(annotations, dict) and isinstance(labels, dict)
    return (
        obj["kind"] == "Namespace"
        and is_valid
        and [*annotations] == [ADDS_LABELS]
        and isinstance(annotations[ADDS_LABELS], str)
    )
