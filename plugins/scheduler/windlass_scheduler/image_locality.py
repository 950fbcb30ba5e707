"""Prefers nodes that have the pod's images already."""

import numpy as np

from windlass.plugin.interfaces.arrays import Scores
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import MAX_SCORE
from windlass_scheduler.shapes import Sharing

MEBIBYTE = 1 << 20
LEAST_BYTES = 23 * MEBIBYTE
MOST_BYTES_EACH = 1000 * MEBIBYTE


class ImageLocality:
    """Score: the bytes that need not be pulled, from 23 MiB to 1000 MiB per container, as in kube-scheduler.

    An image is weighted by the share of nodes that have it, so that pods do not all go to the first node that pulled
    it.
    """

    sharing = Sharing.PER_POD

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores | None:
        """See `ScorePlugin`."""
        shares = [(image, share) for image in pod.requirements.images if (share := nodes.image_share(image))]
        if not shares:
            return None
        there = np.zeros(nodes.size, dtype=np.float64)
        for image, share in shares:
            there += nodes.image_sizes(image) * share
        if not there.any():
            return None
        most = MOST_BYTES_EACH * len(pod.requirements.images)
        scores: Scores = (np.clip(there, LEAST_BYTES, most) - LEAST_BYTES) * (MAX_SCORE / (most - LEAST_BYTES))
        return scores
