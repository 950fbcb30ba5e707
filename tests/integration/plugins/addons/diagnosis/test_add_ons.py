"""`why` names an add-on that is broken or half removed, and one that has taken over a Service or an Ingress."""

import pytest

from tests.integration.plugins.addons.diagnosis.conftest import Case
from windlass.apis.resources import EVENTS

pytestmark = pytest.mark.windlass(virtual_clock=True)
HELM = {"meta.helm.sh/release-name": "guard"}
SERVICE = {"name": "hooks", "namespace": "guard-system"}
SCHEMA = {"openAPIV3Schema": {"type": "object"}}


@pytest.fixture
def case(windlass_cluster):
    """A cluster of its own, because these objects affect every namespace."""
    return Case(windlass_cluster)


def problems(case, **params):
    return {problem["reason"]: problem for problem in case.diagnose(**params)["problems"]}


def webhooks(kind, name, **more):
    webhook = {
        "name": "check.example.org",
        "clientConfig": {"service": SERVICE},
        "rules": [{"apiGroups": ["apps"], "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["daemonsets"]}],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        **more,
    }
    metadata = {"name": name, "annotations": HELM}
    return {"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": metadata, "webhooks": [webhook]}


def definition(*versions, **more):
    spec = {
        "group": "example.org",
        "scope": "Namespaced",
        "names": {"plural": "guards", "kind": "Guard"},
        "versions": [{"name": name, "served": True, "storage": name == "v1", "schema": SCHEMA} for name in versions],
        **more,
    }
    metadata = {"name": "guards.example.org", "labels": {"app.kubernetes.io/name": "guard"}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": metadata,
        "spec": spec,
    }


def test_admission_webhooks_without_a_server(case):
    case.apply(
        webhooks("ValidatingWebhookConfiguration", "validating"),
        webhooks("MutatingWebhookConfiguration", "mutating"),
        webhooks("MutatingWebhookConfiguration", "optional", failurePolicy="Ignore"),
    )
    assert not problems(case, namespace=""), "its pods may still be starting"
    case.cluster.advance(61)
    found = case.diagnose(namespace="")["problems"]
    assert [(problem["object"]["name"], problem["severity"]) for problem in found] == [
        ("mutating", "error"),
        ("validating", "error"),
    ]
    assert "the Helm release guard" in found[1]["cause"]
    assert "Service guard-system/hooks does not exist" in found[1]["evidence"][0]
    assert "`windlass delete validatingwebhookconfiguration/validating`" in found[1]["fix"]
    assert problems(case)["WebhookDown"]["severity"] == "warning"
    assert not {"validatingwebhookconfigurations"} & {one["resource"] for one in case.diagnose("tenant")["skipped"]}

    service = {"apiVersion": "v1", "kind": "Service", "metadata": SERVICE, "spec": {"ports": [{"port": 443}]}}
    case.cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "guard-system"}})
    case.cluster.apply(service)
    assert "has no ready pod" in problems(case)["WebhookDown"]["evidence"][0]
    metadata = {**SERVICE, "labels": {"kubernetes.io/service-name": "hooks"}}
    endpoints = {"addressType": "IPv4", "endpoints": [{"addresses": ["192.0.2.1"]}]}
    case.cluster.apply(
        {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata, **endpoints}
    )
    assert not problems(case)


def test_a_dead_aggregated_api_and_the_namespace_that_waits_for_it(case):
    spec = {
        "group": "example.org",
        "version": "v1",
        "groupPriorityMinimum": 1,
        "versionPriority": 1,
        "service": SERVICE,
    }
    name = "v1.example.org"
    case.apply(
        {"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": name}, "spec": spec}
    )
    case.cluster.advance(61)
    case.cluster.delete("namespaces", case.namespace)
    case.cluster.advance(20)
    found = problems(case)
    assert found["AggregatedApiDown"]["object"]["name"] == name
    assert "the add-on in namespace guard-system" in found["AggregatedApiDown"]["cause"]
    assert "example.org/v1" in found["StuckNamespace"]["evidence"][1]
    case.cluster.delete("apiservices", name)
    case.cluster.advance(60)
    assert not problems(case, namespace="")


def test_a_conversion_webhook_without_a_server(case):
    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": {"service": SERVICE}}
    case.apply(definition("v1", "v2", conversion={"strategy": "Webhook", "webhook": webhook}))
    case.cluster.advance(61)
    problem = problems(case, namespace="")["ConversionWebhookDown"]
    assert problem["object"]["kind"] == "CustomResourceDefinition"
    assert "the add-on guard" in problem["cause"]


def test_a_deleted_definition_whose_finalizers_have_no_controller(case):
    case.apply(definition("v1"))
    metadata = {"name": "one", "finalizers": ["example.org/cleanup"]}
    case.apply({"apiVersion": "example.org/v1", "kind": "Guard", "metadata": metadata})
    case.cluster.advance(61)
    assert not problems(case, namespace="")
    case.cluster.delete("customresourcedefinitions", "guards.example.org")
    case.cluster.advance(61)
    problem = problems(case, namespace="")["StuckDefinition"]
    assert problem["cause"] == "The removal of the add-on guard waits for the finalizer example.org/cleanup."
    assert problem["evidence"] == [f"remaining guards: {case.namespace}/one"]


def test_objects_that_were_left_to_another_controller(case):
    spec = {"type": "LoadBalancer", "loadBalancerClass": "example.org/other", "ports": [{"port": 80}]}
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    case.apply(
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec},
        {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "Ingress",
            "metadata": {"name": "web"},
            "spec": {"defaultBackend": backend},
        },
    )
    case.cluster.advance(10)
    for plural in ("services", "ingresses"):
        obj = case.cluster.get(plural, "web", case.namespace)
        event = {
            "metadata": {"name": plural},
            "involvedObject": {"kind": obj["kind"], "namespace": case.namespace, "uid": obj["metadata"]["uid"]},
            "type": "Warning",
            "reason": "LeftToOtherController",
            "message": "set node_addresses = false",
        }
        case.cluster.run(lambda client, event=event: client.create(EVENTS, event, case.namespace))
    found = problems(case)
    assert "another load balancer controller" in found["NoExternalAddress"]["cause"]
    assert "node_addresses" in found["NoExternalAddress"]["evidence"][0]
    assert found["TwoIngressControllers"]["severity"] == "warning"
