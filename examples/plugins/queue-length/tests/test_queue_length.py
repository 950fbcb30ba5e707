"""Tests the metrics source alone, and with the autoscaler of a cluster."""

import sqlite3
from contextlib import closing

import pytest
from windlass_queue_length import plugin

from windlass import MetricQuery, MetricsContext

QUERY = "SELECT count(*) FROM jobs"
WORKER = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec: {containers: [{name: main, image: "worker:1"}]}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: worker}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: worker}
  maxReplicas: 20
  metrics:
    - type: External
      external: {metric: {name: jobs-waiting}, target: {type: AverageValue, averageValue: "30"}}
"""


@pytest.fixture
def jobs(tmp_path):
    """Create a database with a hundred jobs."""
    path = tmp_path / "jobs.sqlite"
    with closing(sqlite3.connect(path)) as database, database:
        database.execute("CREATE TABLE jobs (id INTEGER)")
        database.executemany("INSERT INTO jobs VALUES (?)", [(number,) for number in range(100)])
    return str(path)


async def test_only_metrics_with_a_query_have_a_value(jobs):
    source = plugin.QueueLength(MetricsContext.of({"database": jobs, "queries": {"jobs-waiting": QUERY}}))
    assert await source.external_metric(MetricQuery("default", "jobs-waiting")) == 100
    assert await source.external_metric(MetricQuery("default", "other")) is None


def test_workers_scale_with_the_queue_length(windlass_cluster_factory, jobs):
    config = {"queue-length": {"database": jobs, "queries": {"jobs-waiting": QUERY}}}
    cluster = windlass_cluster_factory(plugins=[plugin], config=config, virtual_clock=True)
    cluster.apply(WORKER)
    cluster.wait_for("deployments", "worker", lambda it: it["status"].get("readyReplicas") == 4, seconds=120)
