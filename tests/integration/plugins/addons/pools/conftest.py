import pytest

from tests.support.machine_pools import Pooled, pool_manifest
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_pools import plugin


@pytest.fixture
def pooled(windlass_cluster_factory, monkeypatch):
    return Pooled(windlass_cluster_factory, monkeypatch)


@pytest.fixture(scope="module")
def idle_cluster(tmp_path_factory):
    """A cluster with one pool and without the pools' controller."""
    options = ClusterOptions(nodes=0, plugins=[plugin], controllers=[], scheduler=False)
    with InProcessCluster(tmp_path_factory.mktemp("cluster"), options) as cluster:
        cluster.apply(pool_manifest())
        yield cluster
