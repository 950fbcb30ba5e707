"""A test serves the webhooks of unchanged configurations."""

import pytest

from windlass import ApiError
from windlass.apimachinery.resource import Resource

SERVICE = {"name": "hooks", "namespace": "tools"}
MARKED = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "marked", "labels": {"hook": "yes"}}}


def configuration(client_config, resource="configmaps"):
    webhook = {
        "name": "hook.example.com",
        "clientConfig": client_config,
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]}],
        "objectSelector": {"matchLabels": {"hook": "yes"}},
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
    }
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration"}
    return {**kind, "metadata": {"name": "hook"}, "webhooks": [webhook]}


def labelling(value):
    return lambda _request: {"patch": [{"op": "add", "path": "/metadata/labels/by", "value": value}]}


@pytest.mark.parametrize("out_of_process", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_service_is_redirected_by_path_and_the_configuration_is_kept(windlass_cluster_factory, out_of_process):
    cluster = windlass_cluster_factory(out_of_process=out_of_process)
    (stored,) = cluster.apply(configuration({"service": {**SERVICE, "path": "/label"}}))
    cluster.serve_webhook(labelling("another namespace"), service="hooks")
    with pytest.raises(ApiError, match='service "hooks" not found'):
        cluster.apply(MARKED)
    cluster.serve_webhook(labelling("path"), service="hooks", namespace="tools", path="/label")
    cluster.serve_webhook(labelling("service"), service="hooks", namespace="tools")
    assert cluster.apply(MARKED)[0]["metadata"]["labels"]["by"] == "path"
    assert cluster.get("mutatingwebhookconfigurations", "hook") == stored


def test_errors_name_their_cause(windlass_cluster, caplog):
    endpoint = windlass_cluster.serve_webhook(lambda _request: False)
    windlass_cluster.apply(configuration(endpoint.client_config()))
    with pytest.raises(ApiError, match="status 500"):
        windlass_cluster.apply(MARKED)
    assert "as a dict, or None, not False" in caplog.text
    with pytest.raises(ValueError, match="pass its namespace as namespace="):
        windlass_cluster.webhook_endpoint(service="hooks.tools.svc")


@pytest.mark.windlass(virtual_clock=True)
def test_virtual_time_waits_for_a_function_that_uses_the_cluster(windlass_cluster):
    cluster = windlass_cluster

    def label_with_node(request):
        return labelling(cluster.list("nodes")[0]["metadata"]["name"])(request)

    cluster.serve_webhook(label_with_node, service="hooks", namespace="tools")
    cluster.apply(
        configuration({"service": SERVICE}, "pods"),
        """{apiVersion: batch/v1, kind: CronJob, metadata: {name: job}, spec: {schedule: "1 * * * *", jobTemplate: {spec: {
            template: {metadata: {labels: {hook: "yes"}},
                       spec: {restartPolicy: Never, containers: [{name: main, image: "job:1"}]}}}}}}""",
    )
    cluster.advance(65)
    (pod,) = cluster.list("pods")
    assert pod["metadata"]["labels"]["by"] == "node1"
    assert pod["status"]["startTime"] == "2026-01-01T00:01:00Z"


def test_a_custom_resource_is_converted(windlass_cluster):
    async def convert(request):
        version = request["desiredAPIVersion"]
        return {"convertedObjects": [{**obj, "apiVersion": version, "seen": version} for obj in request["objects"]]}

    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    webhook = {"clientConfig": {"service": {**SERVICE, "path": "/convert"}}, "conversionReviewVersions": ["v1"]}
    spec = {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "sites", "kind": "Site"},
        "versions": [
            {"name": name, "served": True, "storage": name == "v1", "schema": schema} for name in ("v1", "v2")
        ],
        "conversion": {"strategy": "Webhook", "webhook": webhook},
    }
    kind = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    windlass_cluster.serve_webhook(convert, service="hooks", namespace="tools")
    windlass_cluster.apply(
        {**kind, "metadata": {"name": "sites.example.com"}, "spec": spec},
        "{apiVersion: example.com/v1, kind: Site, metadata: {name: blog}}",
    )
    site = windlass_cluster.run(lambda client: client.get(Resource("example.com", "v2", "sites"), "blog", "default"))
    assert site["seen"] == "example.com/v2"
