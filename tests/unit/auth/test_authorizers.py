"""Who may do what without any role (S46, S50)."""

from typing import ClassVar

import pytest

from tests.support.pods import build_pod
from windlass.auth.authz.authorizers import AdminAuthorizer, HealthAuthorizer
from windlass.auth.authz.node_authorizer import NodeAuthorizer
from windlass.plugin.interfaces.authn import ANONYMOUS, Attributes, UserInfo

NODE = UserInfo("system:node:n1", ("system:nodes", "system:authenticated"))
SELECTED, MADE_BY = "volume.kubernetes.io/selected-node", "volume.windlass.dev/node"
BOB = UserInfo("bob", ("system:authenticated",))


def pod(name, node, **spec):
    return build_pod(name, namespace="ns", nodeName=node, spec=spec)


class Reader:
    PODS = (
        pod(
            "mine",
            "n1",
            containers=[
                {
                    "env": [{"valueFrom": {"secretKeyRef": {"name": "s1"}}}],
                    "envFrom": [{"configMapRef": {"name": "c1"}}],
                }
            ],
            volumes=[
                {"secret": {"secretName": "s2"}},
                {"projected": {"sources": [{"configMap": {"name": "c2"}}]}},
                {"persistentVolumeClaim": {"claimName": "data"}},
                {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {}}},
            ],
            imagePullSecrets=[{"name": "s3"}],
        ),
        pod(
            "theirs",
            "n2",
            containers=[{"env": [{"valueFrom": {"secretKeyRef": {"name": "s9"}}}]}],
            volumes=[{"persistentVolumeClaim": {"claimName": "far"}}],
        ),
    )
    CLAIMS: ClassVar = {"data": "n2", "new": "n1"}
    VOLUMES: ClassVar = {
        "pv1": {"name": "data", "namespace": "ns"},
        "pv2": {"name": "far", "namespace": "ns"},
        "free": {},
    }

    def get(self, resource, namespace, name):
        if resource == "persistentvolumeclaims":
            return {"metadata": {"annotations": {SELECTED: self.CLAIMS[name]}}}
        if resource == "volumeattachments.storage.k8s.io":
            return {"spec": {"nodeName": name}}
        if name == "made":
            return {"metadata": {"annotations": {MADE_BY: "n1"}}, "spec": {}}
        if resource == "persistentvolumes":
            return {"metadata": {}, "spec": {"claimRef": self.VOLUMES[name]}} if name in self.VOLUMES else None
        return next((p for p in self.PODS if p["metadata"]["name"] == name), None)

    def list(self, resource, namespace="", field_selector=""):
        field, _, node = field_selector.partition("=")
        assert (resource, field) == ("pods", "spec.nodeName"), "a namespace may have thousands of pods, a node has few"
        return [pod for pod in self.PODS if pod["spec"].get("nodeName") == node]


def ask(authorizer, user, verb, **attributes):
    return authorizer.authorize(Attributes(user, verb, **attributes), Reader()).allowed


@pytest.mark.parametrize(
    ("verb", "attributes"),
    [
        ("create", {"resource": "nodes"}),
        ("get", {"resource": "nodes", "name": "n2"}),
        ("list", {"resource": "nodes"}),
        ("watch", {"resource": "nodes"}),
        ("patch", {"resource": "nodes", "name": "n1", "subresource": "status"}),
        (
            "update",
            {"group": "coordination.k8s.io", "resource": "leases", "namespace": "kube-node-lease", "name": "n1"},
        ),
        ("watch", {"resource": "pods", "field_selector": "spec.nodeName=n1"}),
        ("patch", {"resource": "pods", "subresource": "status", "namespace": "ns", "name": "mine"}),
        ("delete", {"resource": "pods", "namespace": "ns", "name": "mine"}),
        ("create", {"resource": "pods", "namespace": "ns"}),
        ("get", {"resource": "secrets", "namespace": "ns", "name": "s1"}),
        ("get", {"resource": "secrets", "namespace": "ns", "name": "s2"}),
        ("get", {"resource": "secrets", "namespace": "ns", "name": "s3"}),
        ("get", {"resource": "configmaps", "namespace": "ns", "name": "c1"}),
        ("get", {"resource": "configmaps", "namespace": "ns", "name": "c2"}),
        ("get", {"resource": "persistentvolumeclaims", "namespace": "ns", "name": "data"}),
        (
            "watch",
            {"resource": "persistentvolumeclaims", "namespace": "ns", "field_selector": "metadata.name=mine-scratch"},
        ),
        ("watch", {"resource": "persistentvolumeclaims", "field_selector": f"{SELECTED}=n1"}),
        ("patch", {"resource": "persistentvolumeclaims", "namespace": "ns", "name": "new"}),
        ("get", {"resource": "persistentvolumes", "name": "pv1"}),
        ("watch", {"resource": "persistentvolumes", "field_selector": f"{MADE_BY}=n1"}),
        ("create", {"resource": "persistentvolumes"}),
        ("update", {"resource": "persistentvolumes", "name": "made"}),
        ("delete", {"resource": "persistentvolumes", "name": "made"}),
        ("get", {"group": "storage.k8s.io", "resource": "storageclasses", "name": "standard"}),
        ("get", {"group": "storage.k8s.io", "resource": "csidrivers", "name": "standard"}),
        ("get", {"group": "storage.k8s.io", "resource": "volumeattachments", "name": "n1"}),
        ("create", {"group": "storage.k8s.io", "resource": "csinodes"}),
        ("update", {"group": "storage.k8s.io", "resource": "csinodes", "name": "n1"}),
        ("create", {"resource": "events", "namespace": "ns"}),
    ],
)
def test_a_node_may_do_what_its_agent_needs(verb, attributes):
    assert ask(NodeAuthorizer(), NODE, verb, **attributes) is True


@pytest.mark.parametrize(
    ("verb", "attributes"),
    [
        ("patch", {"resource": "nodes", "name": "n2", "subresource": "status"}),
        ("delete", {"resource": "nodes", "name": "n1"}),
        ("update", {"resource": "nodes", "name": "n2"}),
        ("get", {"resource": "nodes", "subresource": "proxy", "name": "n2"}),
        ("get", {"resource": "pods", "subresource": "proxy", "namespace": "ns", "name": "theirs:8080"}),
        ("get", {"resource": "pods", "subresource": "log", "namespace": "ns", "name": "not-cached-yet"}),
        (
            "update",
            {
                "group": "coordination.k8s.io",
                "resource": "leases",
                "namespace": "kube-system",
                "name": "windlass-manager",
            },
        ),
        ("list", {"resource": "pods"}),
        ("watch", {"resource": "pods", "field_selector": "spec.nodeName=n2"}),
        ("patch", {"resource": "pods", "subresource": "status", "namespace": "ns", "name": "theirs"}),
        ("create", {"resource": "pods", "subresource": "eviction", "namespace": "ns", "name": "theirs"}),
        ("create", {"resource": "pods", "subresource": "binding", "namespace": "ns", "name": "mine"}),
        ("get", {"resource": "secrets", "namespace": "ns", "name": "s9"}),
        ("list", {"resource": "secrets", "namespace": "ns"}),
        ("get", {"resource": "configmaps", "namespace": "ns", "name": "other"}),
        ("get", {"resource": "persistentvolumeclaims", "namespace": "ns", "name": "far"}),
        ("list", {"resource": "persistentvolumeclaims", "namespace": "ns"}),
        ("update", {"resource": "persistentvolumeclaims", "namespace": "ns", "name": "data"}),
        ("get", {"resource": "persistentvolumes", "name": "pv2"}),
        ("get", {"group": "storage.k8s.io", "resource": "volumeattachments", "name": "n2"}),
        ("delete", {"group": "storage.k8s.io", "resource": "volumeattachments", "name": "n1"}),
        ("update", {"group": "storage.k8s.io", "resource": "csinodes", "name": "n2"}),
        ("get", {"resource": "persistentvolumes", "name": "free"}),
        ("get", {"resource": "persistentvolumes", "name": "none"}),
        ("list", {"resource": "persistentvolumes"}),
        ("delete", {"resource": "persistentvolumes", "name": "pv1"}),
        ("watch", {"resource": "persistentvolumes", "field_selector": f"{MADE_BY}=n2"}),
        ("watch", {"resource": "persistentvolumeclaims", "field_selector": f"{SELECTED}=n2"}),
        ("patch", {"resource": "persistentvolumeclaims", "namespace": "ns", "name": "data"}),
        ("delete", {"resource": "events", "namespace": "ns"}),
    ],
)
def test_a_node_may_do_nothing_else(verb, attributes):
    """S50."""
    assert ask(NodeAuthorizer(), NODE, verb, **attributes) is False


def test_only_administrators_have_it_all():
    assert ask(AdminAuthorizer(), UserInfo("a", ("system:masters",)), "delete", resource="secrets") is True
    assert ask(AdminAuthorizer(), BOB, "get", resource="pods") is None
    assert ask(NodeAuthorizer(), BOB, "get", resource="pods") is None


def test_anonymous_gets_health_and_nothing_more():
    """S46."""
    health = HealthAuthorizer()
    for user in (ANONYMOUS, BOB):
        assert ask(health, user, "get", path="/readyz") is True
        assert ask(health, user, "get", path="/livez/store") is True
        assert ask(health, user, "post", path="/readyz") is None
        for path in ("/api", "/apis", "/version", "/openapi/v3", "/metrics", "/livezz"):
            assert ask(health, user, "get", path=path) is None
        assert ask(health, user, "get", resource="pods", path="/readyz") is None
        card = {"resource": "configmaps", "namespace": "kube-public", "name": "cluster-info"}
        assert [ask(health, user, verb, **card) for verb in ("get", "update")] == [True, None]
