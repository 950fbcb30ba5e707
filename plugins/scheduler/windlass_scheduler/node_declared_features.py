"""Keeps pods off nodes whose agent would ignore a field that they use."""

from collections.abc import Sequence

import numpy as np

from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import Rejection
from windlass_kinds.objects.pods import missing_on
from windlass_scheduler.shapes import Sharing


class NodeDeclaredFeatures:
    """Filter: the node's `status.declaredFeatures` must have what the pod needs."""

    sharing = Sharing.PER_SHAPE

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        rejections = []
        for feature in pod.requirements.node_features:
            lacking = np.array([bool(missing_on(node.obj, [feature])) for node in nodes.node_infos()], dtype=np.bool_)
            rejections.append(Rejection(f"node(s) didn't declare the feature {feature}", lacking, unresolvable=True))
        return rejections
