"""Prefers nodes that have the pod's images already."""

import numpy as np

from windlass.plugin.interfaces.arrays import Scores
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import MAX_SCORE
from windlass_scheduler.shapes import Sharing

MEBIBYTE = 1 << 20
MIN_BYTES = 23 * MEBIBYTE
MAX_BYTES_PER_CONTAINER = 1000 * MEBIBYTE


class ImageLocality:
    """Score: the bytes that need not be pulled, from 23 MiB to 1000 MiB per container, as in kube-scheduler.

    An image is weighted by the share of nodes that have it, so that pods do not all go to the first node that pulled
    it.
    """

    sharing = Sharing.PER_POD
    has_default_score = True

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores | None:
        """See `ScorePlugin`."""
        shares = []
        for image in pod.requirements.images:
            share = nodes.image_share(image)
            if share:
                shares.append((image, share))
        if not shares:
            return None
        present_bytes = np.zeros(nodes.size, dtype=np.float64)
        for image, share in shares:
            present_bytes += nodes.image_sizes(image) * share
        if not present_bytes.any():
            return None
        max_bytes = MAX_BYTES_PER_CONTAINER * len(pod.requirements.images)
        scores: Scores = (np.clip(present_bytes, MIN_BYTES, max_bytes) - MIN_BYTES) * (
            MAX_SCORE / (max_bytes - MIN_BYTES)
        )
        return scores
