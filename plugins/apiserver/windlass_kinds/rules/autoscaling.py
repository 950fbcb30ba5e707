"""What the API and the controller share about a HorizontalPodAutoscaler."""

from collections.abc import Mapping

from windlass.apimachinery.types import Obj

SOURCES = {
    "ContainerResource": "containerResource",
    "External": "external",
    "Object": "object",
    "Pods": "pods",
    "Resource": "resource",
}
"""The field that holds a metric's details, by metric type."""
FASTEST: Mapping[str, Obj] = {
    "scaleUp": {
        "stabilizationWindowSeconds": 0,
        "selectPolicy": "Max",
        "policies": [
            {"type": "Pods", "value": 4, "periodSeconds": 15},
            {"type": "Percent", "value": 100, "periodSeconds": 15},
        ],
    },
    "scaleDown": {"selectPolicy": "Max", "policies": [{"type": "Percent", "value": 100, "periodSeconds": 15}]},
}
"""The scaling rules of an autoscaler without `behavior`. The controller sets the scale-down stabilization window."""
