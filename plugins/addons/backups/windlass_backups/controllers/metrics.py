"""The metrics of backups. They are computed from the caches at each scrape."""

from collections.abc import Iterator
from contextlib import contextmanager

from prometheus_client import REGISTRY, Metric
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from windlass import Obj
from windlass.client import own_key
from windlass.clock import parse_rfc3339
from windlass_backups.controllers.cluster import BY_CLAIM, Cluster, status_of
from windlass_backups.ordering import time_of
from windlass_backups.state import claim_state, is_scheduled


class BackupMetrics(Collector):
    """Has a series for each claim that has a backup or should have one."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    def describe(self) -> Iterator[Metric]:
        """Reserve no names, because a process may have several test clusters."""
        return iter(())

    def collect(self) -> Iterator[Metric]:
        """Return the metrics."""
        yield from self._of_claims()
        yield from self._of_repositories()

    def _of_claims(self) -> Iterator[Metric]:
        success = GaugeMetricFamily(
            "windlass_volume_backup_last_success_timestamp_seconds",
            "Point in time of a claim's last good backup, or 0",
            labels=("namespace", "persistentvolumeclaim"),
        )
        failure = GaugeMetricFamily(
            "windlass_volume_backup_last_failure_timestamp_seconds",
            "When a backup of a claim last failed, or 0",
            labels=("namespace", "persistentvolumeclaim"),
        )
        for claim in self._cluster.claims.list():
            backups = self._cluster.backups.by_index(BY_CLAIM, *own_key(claim))
            if backups or self._is_scheduled(claim):
                state = claim_state(claim, backups, self._cluster.clock.now())
                labels = (claim["metadata"]["namespace"], claim["metadata"]["name"])
                success.add_metric(labels, state.taken.timestamp() if state.taken else 0)
                failure.add_metric(labels, time_of(state.last_failure).timestamp() if state.last_failure else 0)
        yield from (success, failure)

    def _is_scheduled(self, claim: Obj) -> bool:
        namespace = self._cluster.namespaces.get("", claim["metadata"]["namespace"])
        repositories = self._cluster.repositories.list()
        return namespace is not None and any(is_scheduled(claim, namespace, found) for found in repositories)

    def _of_repositories(self) -> Iterator[Metric]:
        checked = GaugeMetricFamily(
            "windlass_backup_repository_last_check_timestamp_seconds",
            "When a repository's last check finished, or 0",
            labels=("repository",),
        )
        conditions = GaugeMetricFamily(
            "windlass_backup_repository_condition",
            "Whether a condition of a repository is true",
            labels=("repository", "condition"),
        )
        for repository in self._cluster.repositories.list():
            name = repository["metadata"]["name"]
            status = status_of(repository)
            last_check = status.get("lastCheckTime")
            checked.add_metric((name,), parse_rfc3339(last_check).timestamp() if last_check else 0)
            for condition in status.get("conditions") or ():
                conditions.add_metric((name, condition["type"]), int(condition["status"] == "True"))
        yield from (checked, conditions)


@contextmanager
def exporting(cluster: Cluster) -> Iterator[None]:
    """Export the metrics for the duration of the context, so that only the leading manager does."""
    collector = BackupMetrics(cluster)
    REGISTRY.register(collector)
    try:
        yield
    finally:
        REGISTRY.unregister(collector)
