"""The pods that get Docker's defaults where a kubelet's differ. Pure.

They are recognized by a label that they have always had. A new annotation would change their templates, which would
replace every service and run every completed one again.
"""

from windlass import ObjView
from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.names import COMPOSE_PROJECT_LABEL


def has_docker_defaults(pod: ObjView) -> bool:
    """Return whether a pod runs a Compose service."""
    return COMPOSE_PROJECT_LABEL in labels_of(pod)
