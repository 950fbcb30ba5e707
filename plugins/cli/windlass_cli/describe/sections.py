"""Arranges an object for reading: what identifies it, its state, then the details. Pure."""

from collections.abc import Mapping
from typing import Any

from windlass import Obj
from windlass.apimachinery.meta import annotations_of, get_controller_of, labels_of
from windlass.cli.toolkit.documents import LAST_APPLIED
from windlass_cli.describe.outline import Verbatim
from windlass_cli.describe.pods import pod_sections, pod_template

MAX_ANNOTATION_CHARACTERS = 120


def sections(obj: Obj, summary: Mapping[str, Any]) -> Obj:
    """Return the fields to show. `summary` has the cells that `windlass get -o wide` shows."""
    body = {key: value for key, value in obj.items() if key not in ("apiVersion", "kind", "metadata")}
    kind = (obj["apiVersion"], obj["kind"])
    if kind == ("v1", "Pod"):
        body = pod_sections(obj)
    elif kind == ("v1", "Secret"):
        body = {"type": body.get("type"), "immutable": body.get("immutable"), "data": _sizes(body.get("data"))}
    elif kind == ("v1", "ConfigMap"):
        binary = _sizes(body["binaryData"]) if body.get("binaryData") else None
        body = {**body, "data": Verbatim(body.get("data") or {}), "binaryData": binary}
    elif obj["apiVersion"] in ("v1", "apps/v1", "batch/v1"):
        body = _with_templates(body)
    return {**_identity(obj), "summary": Verbatim(summary) if summary else None, **body}


def _identity(obj: Obj) -> Obj:
    metadata = obj["metadata"]
    owner = get_controller_of(obj)
    annotations = {
        key: value if len(value) <= MAX_ANNOTATION_CHARACTERS else f"{value[:MAX_ANNOTATION_CHARACTERS]}..."
        for key, value in annotations_of(obj).items()
        if key != LAST_APPLIED
    }
    return {
        "name": metadata["name"],
        "namespace": metadata.get("namespace"),
        "kind": obj["kind"],
        "created": metadata.get("creationTimestamp"),
        "deletionTime": metadata.get("deletionTimestamp"),
        "finalizers": metadata.get("finalizers"),
        "controlledBy": f"{owner['kind']}/{owner['name']}" if owner else None,
        "labels": labels_of(obj),
        "annotations": annotations,
    }


def _sizes(data: Mapping[str, str] | None) -> Verbatim:
    """Replace base64 values with their sizes."""
    return Verbatim({key: f"{len(value.rstrip('=')) * 3 // 4} bytes" for key, value in (data or {}).items()})


def _with_templates(fields: Obj) -> Obj:
    """Shorten the pod templates in a workload."""
    nested = {key: value for key, value in fields.items() if key in ("spec", "jobTemplate") and value}
    template = {"template": pod_template(fields["template"])} if fields.get("template") else {}
    return {**fields, **{key: _with_templates(value) for key, value in nested.items()}, **template}
