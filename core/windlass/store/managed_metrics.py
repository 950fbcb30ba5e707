"""Metrics of an ensemble that Windlass runs.

They come from the file that the local member's keeper rewrites every few seconds.
"""

import json
import time
from collections.abc import Iterator
from pathlib import Path

from prometheus_client import REGISTRY, Metric
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

STALE_SECONDS = 120.0


class EnsembleMetrics(Collector):
    """Exports nothing without a recent file, so that an alert on absent series notices a keeper that is down."""

    def __init__(self) -> None:
        self.path: Path | None = None

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics for the registry."""
        try:
            if self.path is None or time.time() - self.path.stat().st_mtime > STALE_SECONDS:
                return
            health = json.loads(self.path.read_bytes())
        except OSError, ValueError:
            return
        serving = GaugeMetricFamily(
            "windlass_zookeeper_member_serving",
            "1 if a member of the built-in ensemble is reachable and in contact with a quorum.",
            labels=["member", "role"],
        )
        leader = GaugeMetricFamily(
            "windlass_zookeeper_member_leader", "1 for the leader of the built-in ensemble.", labels=["member"]
        )
        for member in health["members"]:
            serving.add_metric([member["name"], member["role"]], member["serving"])
            leader.add_metric([member["name"]], member["name"] == health["leader"])
        yield from (serving, leader)
        yield GaugeMetricFamily(
            "windlass_zookeeper_tolerated_failures",
            "How many more voters of the built-in ensemble may fail; -1 without a quorum.",
            value=health["toleratedFailures"],
        )


ENSEMBLE_METRICS = EnsembleMetrics()
REGISTRY.register(ENSEMBLE_METRICS)
