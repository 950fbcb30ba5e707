"""The clients that a Service's load balancer allows. Pure."""

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import SOURCE_RANGES
from windlass.apimachinery.types import ObjView


def source_ranges(service: ObjView) -> tuple[str, ...]:
    """Return the ranges from the field, or else from the older annotation. Without any, all clients are allowed."""
    annotation = (annotations_of(service).get(SOURCE_RANGES) or "").strip()
    ranges = service["spec"].get("loadBalancerSourceRanges") or (annotation.split(",") if annotation else ())
    return tuple(text.strip() for text in ranges)
