"""Convert autoscalers between v1 and v2. Pure; `from_storage(to_storage(x))` loses nothing."""

from collections.abc import Mapping
from typing import Any

import orjson

from windlass.apimachinery.decoding.decode import TYPE_INVALID, decode_field
from windlass.apimachinery.decoding.normal import normalized
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import Obj
from windlass_kinds.autoscaling.annotations import flattened, nested, recased
from windlass_kinds.autoscaling.v2 import HorizontalPodAutoscalerSpec, HorizontalPodAutoscalerStatus

ANNOTATION = "autoscaling.alpha.kubernetes.io/"
"""The prefix of the annotations for fields that v1 lacks: `metrics`, `behavior`, `current-metrics` and `conditions`."""
FIELDS = {**HorizontalPodAutoscalerSpec.wire_fields(), **HorizontalPodAutoscalerStatus.wire_fields()}
SIDES = {"metrics": "target", "currentMetrics": "current"}
KEPT = {
    "spec": (("metrics", "metrics"), ("behavior", "behavior")),
    "status": (("current-metrics", "currentMetrics"), ("conditions", "conditions")),
}


def to_storage(older: Obj) -> Obj:
    """Convert a v1 autoscaler to v2."""
    annotations = dict(annotations_of(older))
    newer = {**older, "apiVersion": "autoscaling/v2"}
    for part, names in KEPT.items():
        if older.get(part) is None:
            continue
        newer[part] = dict(older[part])
        for annotation, field in names:
            kept = _parsed(field, annotations.pop(ANNOTATION + annotation, ""))
            if kept:
                newer[part][field] = kept
    _move_cpu(newer.get("spec"), "targetCPUUtilizationPercentage", "metrics", "target")
    _move_cpu(newer.get("status"), "currentCPUUtilizationPercentage", "currentMetrics", "current")
    return dict(normalized("autoscaling.v2.HorizontalPodAutoscaler", _with_annotations(newer, annotations)))


def from_storage(newer: Obj) -> Obj:
    """Convert a stored v2 autoscaler to v1."""
    annotations = dict(annotations_of(newer))
    older = {**newer, "apiVersion": "autoscaling/v1"}
    for part, names in KEPT.items():
        if newer.get(part) is None:
            continue
        older[part] = dict(newer[part])
        for annotation, field in names:
            found = older[part].pop(field, None)
            if where := SIDES.get(field):
                first = next((metric for metric in found or () if _cpu_of(metric, where) is not None), None)
                if first is not None:
                    older[part][f"{where}CPUUtilizationPercentage"] = _cpu_of(first, where)
                found = [flattened(metric, where) for metric in found or () if metric is not first or part == "status"]
            elif field == "behavior":
                found = recased(found, upper=True)
            if found:
                annotations[ANNOTATION + annotation] = orjson.dumps(found).decode()
    return dict(normalized("autoscaling.v1.HorizontalPodAutoscaler", _with_annotations(older, annotations)))


def _cpu_of(metric: Mapping[str, Any], where: str) -> int | None:
    """Return the CPU utilization of a metric, if v1 has a field for it."""
    resource = metric.get("resource") or {}
    found = resource.get(where) or {}
    plain = where == "current" or found.get("type") == "Utilization"
    return found.get("averageUtilization") if resource.get("name") == "cpu" and plain else None


def _move_cpu(part: Obj | None, field: str, metrics: str, where: str) -> None:
    """Convert the v1 CPU field into the last metric. The status annotation has all metrics, so it takes precedence."""
    percent = part.pop(field, None) if part is not None else None
    if part is None or percent is None or (where == "current" and part.get(metrics)):
        return
    value = (
        {"type": "Utilization", "averageUtilization": percent} if where == "target" else {"averageUtilization": percent}
    )
    part[metrics] = [*(part.get(metrics) or ()), {"type": "Resource", "resource": {"name": "cpu", where: value}}]


def _parsed(field: str, text: str) -> Any:
    """Return an annotation's parsed value. A malformed annotation counts as absent."""
    try:
        value = orjson.loads(text) if text else None
    except orjson.JSONDecodeError:
        return None
    if field == "behavior":
        value = recased(value, upper=False)
    elif field in SIDES and isinstance(value, list):
        value = [nested(metric, SIDES[field]) if isinstance(metric, dict) else metric for metric in value]
    value, errors = decode_field(FIELDS[field], value, field) if value else (None, ())
    return None if any(error.reason == TYPE_INVALID or "selector" not in error.field for error in errors) else value


def _with_annotations(obj: Obj, annotations: Mapping[str, str]) -> Obj:
    metadata = {key: value for key, value in obj["metadata"].items() if key != "annotations"}
    return {**obj, "metadata": {**metadata, "annotations": dict(annotations)} if annotations else metadata}
