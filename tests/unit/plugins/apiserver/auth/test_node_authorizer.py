"""The node authorizer: for each target, exactly the verbs that the node `n1` may use."""

import pytest

from tests.support.pods import build_pod
from windlass.plugin.interfaces.authn import Attributes, UserInfo
from windlass.testing.reader import FakeReader
from windlass_auth.authorizers.node_authorizer import NodeAuthorizer

NODE = UserInfo("system:node:n1", ("system:nodes",))
SELECTED, MADE_BY = "volume.kubernetes.io/selected-node", "volume.windlass.dev/node"
VERBS = ("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection", "impersonate")
READ, WRITE = "get list watch", "create update patch"
CLAIMS, VOLUMES, LEASES = "persistentvolumeclaims", "persistentvolumes", "leases.coordination.k8s.io"
CONTENTS, ATTACHMENTS = "volumesnapshotcontents.snapshot.storage.k8s.io", "volumeattachments.storage.k8s.io"
CSI_SECRETS = {
    "nodeStage": READ,
    "nodePublish": READ,
    "nodeExpand": READ,
    "controllerPublish": "",
    "controllerExpand": "",
}


def pod(name, node):
    """Return a pod that refers to the objects whose names start with its own."""

    def container(use):
        variable = {"valueFrom": {"secretKeyRef": {"name": f"{name}-{use}"}}}
        return {"env": [variable], "envFrom": [{"configMapRef": {"name": f"{name}-{use}-map"}}]}

    spec = {
        "serviceAccountName": name,
        "initContainers": [container("init")],
        "ephemeralContainers": [container("debug")],
        "imagePullSecrets": [{"name": f"{name}-pull"}],
        "volumes": [
            {"secret": {"secretName": f"{name}-volume"}},
            {"projected": {"sources": [{"configMap": {"name": f"{name}-volume-map"}}]}},
            {"persistentVolumeClaim": {"claimName": name}},
            {"csi": {"nodePublishSecretRef": {"name": f"{name}-inline"}}},
            *({"persistentVolumeClaim": {"claimName": f"{name}-{use}"}} for use in ("provisioned", "unbound")),
            {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {}}},
        ],
    }
    return build_pod(name, namespace="ns", nodeName=node, containers=[container("main")], spec=spec)


def stored(name, namespace="", annotations=None, **spec):
    return {"metadata": {"name": name, "namespace": namespace, "annotations": annotations or {}}, "spec": spec}


class Reader(FakeReader):
    def list(self, resource, namespace="", field_selector=""):
        if not resource.startswith("storageclasses"):
            assert field_selector.startswith("spec.nodeName="), "a namespace may have thousands of pods, a node has few"
        return super().list(resource, namespace, field_selector)


@pytest.fixture(scope="module")
def reader():
    reader = Reader()
    for name, node in (("mine", "n1"), ("theirs", "n2")):
        reader.put("pods", pod(name, node))
        for claim, bound_to, marks in (
            (name, name, None),
            (f"{name}-provisioned", f"{name}-provisioned", {MADE_BY: node}),
            (f"{name}-unbound", "another", None),
        ):
            secrets = {f"{use}SecretRef": {"namespace": "storage", "name": f"{claim}-{use}"} for use in CSI_SECRETS}
            reader.put(CLAIMS, stored(claim, "ns", volumeName=claim))
            reader.put(VOLUMES, stored(claim, "", marks, claimRef={"namespace": "ns", "name": bound_to}, csi=secrets))
        reader.put(CLAIMS, stored(f"selected-{node}", "ns", {SELECTED: node}))
        reader.put(VOLUMES, stored(f"made-{node}", annotations={MADE_BY: node}))
        reader.put(CONTENTS, stored(f"made-{node}", annotations={MADE_BY: node}))
        reader.put(ATTACHMENTS, stored(name, nodeName=node))
    reader.put(CLAIMS, stored("on-n2", "ns", volumeName="on-n2"))
    reader.put(VOLUMES, stored("on-n2", "", {MADE_BY: "n2"}, local={"path": "/data"}))
    reported = {"conditions": [{"type": "unsent.windlass.dev/n1", "status": "True"}]}
    reader.put(CLAIMS, stored("reported", "ns") | {"status": reported})
    return reader


def attributes(verb, resource, target, user=NODE):
    """`resource` is `PLURAL.GROUP/SUBRESOURCE`, and `target` is `NAMESPACE/NAME?SELECTOR`. Most parts are optional."""
    qualified, _, subresource = resource.partition("/")
    plural, _, group = qualified.partition(".")
    path, _, selector = target.partition("?")
    namespace, _, name = path.rpartition("/")
    if name and verb in ("list", "watch"):
        name, selector = "", f"metadata.name={name}"
    place = {"namespace": namespace, "name": name, "field_selector": selector}
    return Attributes(user, verb, group, "v1", plural, subresource=subresource, **place)


# Admission checks what a create contains, including its name. A pod, claim or volume that is missing gets 404.
LIMITED = [
    ("nodes", "n1", f"{READ} {WRITE}"),
    ("nodes", "n2", f"{READ} create"),
    ("nodes/status", "n1", "update patch"),
    ("nodes/status", "n2", ""),
    ("nodes/proxy", "n1", ""),
    (LEASES, "kube-node-lease/n1", f"get {WRITE} delete"),
    (LEASES, "kube-node-lease/n2", "create"),
    (LEASES, "kube-system/n1", ""),
    (LEASES, "kube-system/", ""),
    ("csinodes.storage.k8s.io", "n1", f"get {WRITE} delete"),
    ("csinodes.storage.k8s.io", "n2", "create"),
    ("pluginreports.windlass.dev", "n1", f"get {WRITE} delete"),
    ("pods", "", "create"),
    ("pods", "?spec.nodeName=n1", "list watch create"),
    ("pods", "?spec.nodeName=n2", "create"),
    ("pods", "?spec.nodeName!=n1", "create"),
    ("pods", "?metadata.namespace=n1", "create"),
    ("pods", "ns/mine", f"{READ} create delete"),
    ("pods", "ns/theirs", "create"),
    ("pods", "ns/absent", "get create delete"),
    ("pods/status", "ns/mine", "update patch"),
    ("pods/status", "ns/absent", "update patch"),
    ("pods/status", "ns/theirs", ""),
    ("pods/eviction", "ns/mine", "create"),
    ("pods/eviction", "ns/theirs", ""),
    ("pods/eviction", "ns/absent", ""),
    *((f"pods/{part}", f"ns/{name}", "") for part in ("binding", "log", "proxy") for name in ("mine", "absent")),
    *(("secrets", f"ns/mine-{use}", READ) for use in ("main", "init", "debug", "volume", "pull", "inline")),
    *(("secrets", f"storage/mine-{use}", verbs) for use, verbs in CSI_SECRETS.items()),
    *(("secrets", f"storage/{claim}-nodeStage", "") for claim in ("theirs", "mine-provisioned", "mine-unbound")),
    *(("secrets", target, "") for target in ("ns/mine-nodeStage", "ns/theirs-inline")),
    ("configmaps", "storage/mine-nodeStage", ""),
    *(("configmaps", f"ns/mine-{use}-map", READ) for use in ("main", "init", "debug", "volume")),
    *(("secrets", target, "") for target in ("ns/", "ns/theirs-main", "other/mine-main", "mine-main")),
    *(("configmaps", f"ns/mine-{use}", "") for use in ("main", "volume", "pull")),
    ("serviceaccounts", "ns/mine", "get"),
    ("serviceaccounts", "ns/theirs", ""),
    ("serviceaccounts/token", "ns/mine", "create"),
    ("serviceaccounts/token", "ns/theirs", ""),
    ("events", "ns/e", WRITE),
    ("events.events.k8s.io", "ns/e", WRITE),
    (CLAIMS, "ns/mine", READ),
    (CLAIMS, "ns/reported", "get"),
    (f"{CLAIMS}/status", "ns/reported", "patch"),
    (CLAIMS, "ns/theirs-provisioned", ""),
    (f"{CLAIMS}/status", "ns/theirs-provisioned", "patch"),  # NodeRestriction allows only the node's unsent writes
    (CLAIMS, "ns/mine-scratch", f"{READ} patch"),
    (CLAIMS, "ns/theirs", ""),
    (CLAIMS, "mine", "patch"),
    (CLAIMS, "ns/selected-n1", "patch"),
    (CLAIMS, "ns/selected-n2", ""),
    (CLAIMS, f"?{SELECTED}=n1", "list watch patch"),
    (CLAIMS, f"?{SELECTED}=n2", "patch"),
    (f"{CLAIMS}/status", "ns/selected-n1", "patch"),
    (f"{CLAIMS}/status", "ns/mine", "patch"),
    (f"{CLAIMS}/status", "ns/theirs", ""),
    (f"{CLAIMS}/status", "ns/on-n2", ""),
    (f"{CLAIMS}/status", "ns/selected-n2", ""),
    (VOLUMES, "mine", "get create patch"),
    (VOLUMES, "made-n1", "get create update patch delete"),
    *((VOLUMES, target, "create") for target in ("", "theirs", "made-n2", f"?{MADE_BY}=n2")),
    (VOLUMES, "absent", "create update delete"),
    (f"{VOLUMES}/status", "absent", ""),
    (VOLUMES, f"?{MADE_BY}=n1", "list watch create"),
    (CONTENTS, "made-n1", "get update patch"),
    (CONTENTS, "made-n2", ""),
    (CONTENTS, f"?{MADE_BY}=n1", "list watch"),
    (f"{CONTENTS}/status", "made-n1", "update patch"),
    (ATTACHMENTS, "mine", "get"),
    (ATTACHMENTS, "theirs", ""),
    (ATTACHMENTS, "absent", ""),
]
SHARED = [
    ("namespaces", "list watch"),
    ("services", READ),
    ("endpointslices.discovery.k8s.io", READ),
    ("networkpolicies.networking.k8s.io", READ),
    ("runtimeclasses.node.k8s.io", READ),
    ("csidrivers.storage.k8s.io", READ),
    ("storageclasses.storage.k8s.io", READ),
    ("certificaterenewals.windlass.dev", "create"),
    ("nodejoins.windlass.dev", "create"),
    ("tokenreviews.authentication.k8s.io", "create"),
    ("subjectaccessreviews.authorization.k8s.io", "create"),
    ("deployments.apps", ""),
    ("deployments.apps/scale", ""),
]


def decisions(reader, resource, target):
    return {verb: NodeAuthorizer().authorize(attributes(verb, resource, target), reader).allowed for verb in VERBS}


@pytest.mark.parametrize(("resource", "target", "allowed"), LIMITED)
def test_every_other_verb_is_denied(reader, resource, target, allowed):
    assert decisions(reader, resource, target) == {verb: verb in allowed.split() for verb in VERBS}


@pytest.mark.parametrize(("resource", "allowed"), SHARED)
def test_every_other_verb_is_left_to_roles(reader, resource, allowed):
    assert decisions(reader, resource, "") == {verb: verb in allowed.split() or None for verb in VERBS}


@pytest.mark.parametrize(
    "user", [UserInfo(NODE.name), UserInfo("n1", NODE.groups), UserInfo("system:node:", NODE.groups)]
)
def test_a_node_has_both_the_group_and_a_name(reader, user):
    assert NodeAuthorizer().authorize(attributes("list", "nodes", "", user), reader).allowed is None
    assert not NodeAuthorizer().rules(user, "", reader).incomplete
    assert NodeAuthorizer().rules(NODE, "", reader).incomplete


def test_a_name_that_reads_as_a_selector_gives_no_access_to_another_node(reader):
    user = UserInfo("system:node:n1,", NODE.groups)
    assert NodeAuthorizer().authorize(attributes("get", "secrets", "ns/mine-main", user), reader).allowed is False


@pytest.mark.parametrize(
    ("verb", "reason"), [("list", "fieldSelector"), ("watch", "fieldSelector"), ("get", "not bound")]
)
def test_a_denial_explains_what_a_node_may_read(reader, verb, reason):
    assert reason in NodeAuthorizer().authorize(attributes(verb, "pods", "ns/theirs"), reader).reason
