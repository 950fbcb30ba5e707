"""A pod's shape: what it needs of a node, apart from its labels, owner and images.

Most workloads differ in their images and labels but come in few shapes. Results that depend only on the shape are
cached once for all of them, so a pod of a new class does not cost an evaluation of every node.
"""

from enum import Enum, auto

from windlass.plugin.interfaces.cluster_view import PodRequirements


class Sharing(Enum):
    """The `sharing` attribute of a built-in row-local plugin. If one lacks it, all results are cached per class.

    A plugin that has it reads nodes and columns, and never the placed pods or their tallies.
    """

    PER_SHAPE = auto()
    """The plugin reads only what `shape_of` does."""
    PER_POD = auto()
    """The plugin reads more, but is cheap enough to run for each pod of a small class."""


def shape_of(pod: PodRequirements) -> str:
    """Return a key that is equal for pods of one shape."""
    parts = pod.requests, pod.nonzero_requests, pod.node_selector, pod.node_affinity, pod.tolerations, pod.host_ports
    return repr((*parts, pod.device_share, pod.node_features))
