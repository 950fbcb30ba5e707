"""The PriorityClasses that every cluster has."""

from windlass.apimachinery.types import Obj

SYSTEM_CLASSES = {"system-node-critical": 2_000_001_000, "system-cluster-critical": 2_000_000_000}
DEFAULT_PREEMPTION_POLICY = "PreemptLowerPriority"
DESCRIPTIONS = {
    "system-node-critical": "Used for system critical pods that must not be moved from their current node.",
    "system-cluster-critical": (
        "Used for system critical pods that must run in the cluster, but can be moved to another node."
    ),
}


def system_classes() -> dict[str, Obj]:
    """Return the objects by store key."""
    return {
        f"scheduling.k8s.io/priorityclasses/_/{name}": {
            "apiVersion": "scheduling.k8s.io/v1",
            "kind": "PriorityClass",
            "metadata": {"name": name, "generation": 1},
            "value": value,
            "globalDefault": False,
            "preemptionPolicy": DEFAULT_PREEMPTION_POLICY,
            "description": DESCRIPTIONS[name],
        }
        for name, value in SYSTEM_CLASSES.items()
    }
