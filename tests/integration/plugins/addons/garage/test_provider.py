"""`windlass storage add NAME cluster://`, up to the bucket that it gives to the remote driver."""

import asyncio

import pytest

from windlass import WindlassError
from windlass.plugin.interfaces.storage_provider import StorageRequest
from windlass_garage import buckets, plugin, provider, stores


def provide(cluster, **options):
    request = StorageRequest("uploads", options, 60, lambda _line: None)
    return cluster.run(lambda client: provider.ClusterStorage(client).provide(request))


@pytest.fixture
def quick_operators(monkeypatch):
    """The provider polls on the system's clock."""
    monkeypatch.setattr(buckets, "RETRY_SECONDS", 0.1)
    monkeypatch.setattr(stores.operator._handlers, "timers", [(0.1, stores.supervise)])


@pytest.mark.usefixtures("quick_operators")
def test_the_image_is_built_once_and_the_class_keeps_its_key(windlass_cluster_factory, garage, monkeypatch):
    built = []

    async def push_dockerfile(_client, namespace, name, directory):
        built.append(await asyncio.to_thread((directory / "Dockerfile").is_file))
        return f"{namespace}/{name}"

    monkeypatch.setattr(provider, "push_dockerfile", push_dockerfile)
    cluster = windlass_cluster_factory(nodes=3, plugins=[plugin])
    with pytest.raises(WindlassError, match="three copies need 3 nodes, and the cluster has 0 for them"):
        provide(cluster, nodes="disk=large")
    with pytest.raises(WindlassError, match="expected labels"):
        provide(cluster, nodes="large")
    with pytest.raises(WindlassError, match="-n kube-system"):
        provide(cluster, image="windlass.internal/default/garage:2")
    assert cluster.list("filestores") == []

    bucket = provide(cluster, directory="/files")
    assert cluster.get("filestores", "cluster")["spec"] == {"image": "kube-system/garage", "directory": "/files"}
    assert bucket.options == {"region": "us-east-1", "timeout": "5s"}
    assert list(garage.keys[bucket.access_key_id]["grants"]) == [bucket.name]
    again = provide(cluster, timeout="30s")
    assert (again.access_key_id, again.options["timeout"], built) == (bucket.access_key_id, "30s", [True])

    cluster.run(lambda client: provider.ClusterStorage(client).release("uploads"))
    cluster.wait_for("buckets", "storage-uploads", lambda found: not found, namespace="kube-system")
    assert garage.keys == {}


def test_a_cluster_without_the_extension_is_named(windlass_cluster_factory):
    with pytest.raises(WindlassError, match="the cluster lacks windlass-garage"):
        provide(windlass_cluster_factory(nodes=0, controllers=[], scheduler=False))
