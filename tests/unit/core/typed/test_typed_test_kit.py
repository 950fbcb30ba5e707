"""The test cluster takes a `Resource` wherever it takes a resource's name."""

import pytest

from windlass import NotFoundError, Resource
from windlass.typed import CONFIGMAPS, HORIZONTALPODAUTOSCALERS_V1, ConfigMap

pytestmark = [pytest.mark.long, pytest.mark.windlass(nodes=0)]


def test_each_method_takes_a_resource(windlass_cluster):
    windlass_cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "labels": {"k": "v"}}})
    windlass_cluster.patch(CONFIGMAPS, "a", {"data": {"text": "new"}})
    assert windlass_cluster.get(CONFIGMAPS, "a")["data"] == {"text": "new"}
    assert len(windlass_cluster.list(CONFIGMAPS, label_selector="k=v")) == 1
    with pytest.raises(TimeoutError, match="configmaps default/b did not meet the condition"):
        windlass_cluster.wait_for(CONFIGMAPS, "b", seconds=0.01)
    windlass_cluster.delete(CONFIGMAPS, "a")
    windlass_cluster.wait_for(CONFIGMAPS, "a", lambda it: not it)


def test_a_resource_selects_its_version(windlass_cluster):
    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}, "maxReplicas": 1}
    manifest = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "a"}}
    windlass_cluster.apply({**manifest, "spec": spec})
    assert windlass_cluster.get(HORIZONTALPODAUTOSCALERS_V1, "a")["apiVersion"] == "autoscaling/v1"


def test_a_resource_that_is_not_served_is_named(windlass_cluster):
    with pytest.raises(NotFoundError, match=r"the cluster does not serve notes\.example\.org"):
        windlass_cluster.wait_for(Resource[ConfigMap]("example.org", "v1", "notes"), "a", lambda it: not it)
