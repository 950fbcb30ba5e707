"""The gate that holds back the pods of a Deployment or Job until another controller opens it.

It consists of annotations, so a manifest with a gate also runs on Kubernetes, which does not wait.
"""

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import ObjView

GATE = "windlass.dev/gate"
OPENED = "windlass.dev/gate-opened"
WAITING, FAILED = "windlass.dev/gate-waiting", "windlass.dev/gate-failed"
"""Why the gate is closed, for users."""


def is_gated(workload: ObjView) -> bool:
    """Return whether a Deployment or Job has a gate that was not opened for its present value."""
    annotations = annotations_of(workload)
    return GATE in annotations and annotations[GATE] != annotations.get(OPENED)
