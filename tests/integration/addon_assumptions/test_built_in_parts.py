"""Add-ons that do the job of a built-in part, and the settings that docs/manifests/addons.md gives for them."""

import pytest

from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until
from windlass.apimachinery.meta import get_condition

METRICS = """
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.metrics.k8s.io}
spec:
  group: metrics.k8s.io
  version: v1beta1
  groupPriorityMinimum: 100
  versionPriority: 100
  insecureSkipTLSVerify: true
  service: {name: metrics, namespace: default}
"""
CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
IS_DEFAULT = "storageclass.kubernetes.io/is-default-class"


def claim(name, **spec):
    spec |= {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return {"metadata": {"name": name}, "spec": spec}


def storage_class(name, annotations=None):
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": name, "annotations": annotations or {}},
        "provisioner": "example.com/disks",
        "volumeBindingMode": "WaitForFirstConsumer",
    }


def availability(cluster):
    service = cluster.wait_for("apiservices", "v1beta1.metrics.k8s.io", lambda it: it["status"]["conditions"])
    return get_condition(service, "Available")


@pytest.mark.parametrize(
    ("path", "name"),
    [
        pytest.param("apiregistration.k8s.io/v1/apiservices", "v1beta1.metrics.k8s.io", id="metrics-server"),
        pytest.param("apiregistration.k8s.io/v1/apiservices", "v1beta1.external.metrics.k8s.io", id="keda"),
        pytest.param("networking.k8s.io/v1/ingressclasses", "nginx", id="ingress-nginx"),
        pytest.param("storage.k8s.io/v1/storageclasses", "local-path", id="local-path-provisioner"),
    ],
)
def test_a_chart_s_names_are_free(api, path, name):
    """Helm installs no chart that has an object which exists already."""
    assert name not in api.names(f"/apis/{path}")


def test_metrics_stay_available_beside_metrics_server(cluster, api):
    """Its chart may come as a dependency of another. A dead APIService would block the deletion of namespaces."""
    cluster.apply(METRICS)
    try:
        assert availability(cluster)["status"] == "True"
        assert api.get("/apis/metrics.k8s.io/v1beta1/nodes")["kind"] == "NodeMetricsList"
    finally:
        cluster.delete("apiservices", "v1beta1.metrics.k8s.io")


def test_a_third_party_provisioner_s_claim_is_bound_to_its_volume(cluster, api):
    """local-path-provisioner and Longhorn wait for two annotations of a claim, and then create its volume."""
    cluster.apply(storage_class("disks"))
    api.post(CLAIMS, claim("data", storageClassName="disks"))
    cluster.apply(pod_manifest("user", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]))

    def is_handed_over(it):
        annotations = it["metadata"]["annotations"]
        keys = ("volume.kubernetes.io/selected-node", "volume.kubernetes.io/storage-provisioner")
        return [annotations.get(key) for key in keys] == ["node1", "example.com/disks"]

    uid = cluster.wait_for("persistentvolumeclaims", "data", is_handed_over)["metadata"]["uid"]
    spec = {
        "storageClassName": "disks",
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "hostPath": {"path": "/"},
        "claimRef": {"namespace": "default", "name": "data", "uid": uid},
    }
    api.post("/api/v1/persistentvolumes", {"metadata": {"name": "theirs"}, "spec": spec})
    bound = cluster.wait_for("persistentvolumeclaims", "data", lambda it: it["status"]["phase"] == "Bound")
    assert bound["spec"]["volumeName"] == "theirs"


def test_another_class_replaces_the_default(cluster, api):
    """Longhorn marks its class as the default."""
    cluster.apply(storage_class("third-party", {IS_DEFAULT: "true"}))
    cluster.patch("storageclasses", "standard", {"metadata": {"annotations": {IS_DEFAULT: "false"}}})
    wait_until(lambda: api.post(CLAIMS, claim("any"), dryRun="All")["spec"]["storageClassName"] == "third-party")


@pytest.mark.windlass(nodes=0, blocked=["windlass-api-resource-metrics"])
def test_metrics_server_gets_the_group_when_the_built_in_plugin_is_blocked(windlass_cluster):
    windlass_cluster.apply(METRICS)
    assert availability(windlass_cluster)["reason"] == "ServiceNotFound"
