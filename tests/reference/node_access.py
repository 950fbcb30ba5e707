"""Requests of the node `n1`, each with the status code of a kube-apiserver that has NodeRestriction enabled.

`test_node_access.py` checks the codes against that server, and `tests/unit/plugins/apiserver/api/test_node_access.py` against Windlass.
Every write is a dry run, so the cases are independent.
"""

import json
from typing import Any, NamedTuple
from urllib.parse import parse_qsl

from tests.reference.session import MERGE
from windlass.client.messages import HttpRequest

NS = "/api/v1/namespaces/ns"
NODES, PODS, CLAIMS = "/api/v1/nodes", f"{NS}/pods", f"{NS}/persistentvolumeclaims"
VOLUMES, STORAGE = "/api/v1/persistentvolumes", "/apis/storage.k8s.io/v1"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
RBAC, REVIEWS = "/apis/rbac.authorization.k8s.io/v1", "/apis/authorization.k8s.io/v1"
DEVICES = "/apis/resource.k8s.io/v1"
SLICES, DEVICE_CLAIMS = f"{DEVICES}/resourceslices", f"{DEVICES}/namespaces/ns/resourceclaims"
MIRROR = {"kubernetes.io/config.mirror": "hash"}
OWNER = {"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": "$n1", "controller": True}
"""`$NAME` stands for the UID of the fixture with that name."""
TAINTS = [{"key": "dedicated", "effect": "NoSchedule"}]
DISK = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}

# The differences that Windlass keeps. docs/reference/limits.md gives the reason for each, under the same name.
PEERS, NO_ROLES, UNUSED = "Other Nodes", "Roles of nodes", "Unused permissions"
SHARED, DELETED, STRICTER = "Shared objects", "Deleted pods", "Stricter writes"
ORDER, AUDIENCES = "Order of checks", "Token audiences"


class Case(NamedTuple):
    method: str
    path: str
    body: Any
    code: int
    differs: tuple[int, str] | None = None
    """Windlass's code, and the name of the difference."""
    user: str = "system:node:n1"
    group: str = "system:nodes"

    @property
    def id(self):
        return f"{self.user} {self.method} {self.path} {json.dumps(self.body) if self.body else ''}"


def named(name, *, metadata=None, **content):
    return {"metadata": {"name": name, **(metadata or {})}, **content}


def pod(name, node, *, metadata=None, container=None, **spec):
    containers = [{"name": "main", "image": "app", **(container or {})}]
    return named(name, metadata=metadata, spec={"nodeName": node, "containers": containers, **spec})


def volume(**source):
    return {"volumes": [{"name": "v", **source}]}


def pod_with_references(name, node):
    """Return a pod that refers to the objects whose names start with its own."""
    variable = {"name": "A", "valueFrom": {"secretKeyRef": {"name": f"{name}-env", "key": "k"}}}
    return pod(
        name,
        node,
        metadata={"labels": {"app": name}},
        serviceAccountName=f"{name}-account",
        imagePullSecrets=[{"name": f"{name}-pull"}],
        container={"env": [variable], "envFrom": [{"configMapRef": {"name": f"{name}-env"}}]},
        volumes=[
            {"name": "a", "secret": {"secretName": f"{name}-volume"}},
            {"name": "b", "projected": {"sources": [{"configMap": {"name": f"{name}-volume"}}]}},
            {"name": "c", "persistentVolumeClaim": {"claimName": f"{name}-claim"}},
            {"name": "d", "projected": {"sources": [{"serviceAccountToken": {"path": "t", "audience": name}}]}},
            {"name": "e", "csi": {"driver": "csi.example.org"}},
        ],
        resourceClaims=[{"name": "gpu", "resourceClaimName": f"{name}-devices"}],
    )


def resource_slice(name, **nodes):
    return named(name, spec={"driver": "gpu.example.org", "pool": {"name": name, "resourceSliceCount": 1}, **nodes})


def _objects_of(name, node):
    claim = {"namespace": "ns", "name": f"{name}-claim"}
    stored = {**DISK, "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"}, "claimRef": claim}
    attached = {"attacher": "csi.example.org", "nodeName": node, "source": {"persistentVolumeName": f"{name}-pv"}}
    yield f"{NS}/serviceaccounts", named(f"{name}-account")
    yield from ((f"{NS}/secrets", named(f"{name}-{use}")) for use in ("env", "volume", "pull"))
    yield from ((f"{NS}/configmaps", named(f"{name}-{use}")) for use in ("env", "volume"))
    yield (
        CLAIMS,
        named(claim["name"], spec={**DISK, "volumeName": f"{name}-pv", "resources": {"requests": {"storage": "1Gi"}}}),
    )
    yield VOLUMES, named(f"{name}-pv", spec=stored)
    yield f"{STORAGE}/volumeattachments", named(f"{name}-attachment", spec=attached)
    yield f"{STORAGE}/csinodes", named(f"{node}", spec={"drivers": []})
    yield LEASES, named(node)
    yield DEVICE_CLAIMS, named(f"{name}-devices", spec={})
    yield SLICES, resource_slice(f"{name}-slice", nodeName=node)
    yield PODS, pod_with_references(name, node)


def _grant(kind, name, resource, verbs):
    role = f"{resource}-for-tests"
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role}
    yield f"{RBAC}/clusterroles", named(role, rules=[{"apiGroups": [""], "resources": [resource], "verbs": verbs}])
    yield f"{RBAC}/clusterrolebindings", named(role, roleRef=reference, subjects=[{"kind": kind, "name": name}])


def _fixtures():
    yield "/api/v1/namespaces", named("ns")
    yield f"{NS}/serviceaccounts", named("default")
    yield from _grant("User", "system:node:granted", "secrets", ["list"])
    yield from _grant("User", "system:node:granted", "endpoints", ["list"])
    yield from _grant("User", "operator", "nodes", ["patch"])
    yield from _grant("User", "system:node:n1", "granted", ["request-serviceaccounts-token-audience"])
    yield f"{STORAGE}/csidrivers", named("csi.example.org", spec={"tokenRequests": [{"audience": "storage"}]})
    yield from _objects_of("mine", "n1")
    yield from _objects_of("theirs", "n2")
    labels = {"node-role.kubernetes.io/worker": "", "node-restriction.kubernetes.io/pool": "a", "disk": "ssd"}
    yield NODES, named("n1", metadata={"labels": labels}, spec={"taints": TAINTS})
    yield NODES, named("n2")
    yield NODES, named("owned", metadata={"ownerReferences": [{**OWNER, "name": "n2", "uid": "$n2"}]})
    yield PODS, pod("pending", "")
    yield PODS, pod("flex", "n1", serviceAccountName="mine-account", **volume(flexVolume={"driver": "example.org/a"}))


def get(path, code, differs=None, **who):
    return Case("GET", path, None, code, differs, **who)


def post(path, body, code, differs=None, **who):
    return Case("POST", path, body, code, differs, **who)


def patch(path, body, code, differs=None, **who):
    return Case("PATCH", path, body, code, differs, **who)


def delete(path, code, differs=None):
    return Case("DELETE", path, None, code, differs)


ALLOWED_LABELS = """
    disk example.org/rack notkubernetes.io/x kubernetes.io.example.org/x kubernetes.io hostpath.csi.k8s.io
    kubernetes.io/hostname kubernetes.io/os kubernetes.io/arch beta.kubernetes.io/os beta.kubernetes.io/arch
    beta.kubernetes.io/instance-type topology.kubernetes.io/zone topology.kubernetes.io/region
    failure-domain.beta.kubernetes.io/zone failure-domain.beta.kubernetes.io/region
    node.kubernetes.io/instance-type node.kubernetes.io/x a.node.kubernetes.io/x kubelet.kubernetes.io/x a.kubelet.kubernetes.io/x
"""
DENIED_LABELS = """
    node-role.kubernetes.io/control-plane node-role.kubernetes.io/master kubernetes.io/role kubernetes.io/x k8s.io/x a.k8s.io/x
    node-restriction.kubernetes.io/x a.node-restriction.kubernetes.io/x topology.kubernetes.io/rack xnode.kubernetes.io/x
    node.k8s.io/x
"""


def _labels():
    for keys, created, patched in ((ALLOWED_LABELS, 201, 200), (DENIED_LABELS, 403, 403)):
        for key in keys.split():
            metadata = {"labels": {key: "x"}}
            yield post(NODES, named("new", metadata=metadata), created, user="system:node:new")
            yield patch(f"{NODES}/n1", {"metadata": metadata}, patched)
            yield patch(f"{NODES}/n1/status", {"metadata": metadata}, patched)
    for key, code in (
        ("disk", 200),
        ("node-role.kubernetes.io/worker", 403),
        ("node-restriction.kubernetes.io/pool", 403),
    ):
        yield patch(f"{NODES}/n1", {"metadata": {"labels": {key: None}}}, code)
    yield patch(f"{NODES}/n1", {"metadata": {"labels": {"node-role.kubernetes.io/worker": ""}}}, 200)
    yield patch(f"{NODES}/n1", {"metadata": {"labels": {"node-role.kubernetes.io/worker": "x"}}}, 403)


def _nodes():
    status, source = {"status": {"capacity": {"cpu": "9"}}}, {"configMap": named("x")["metadata"]}
    source["configMap"] |= {"namespace": "ns", "kubeletConfigKey": "k"}
    yield get(f"{NODES}/n1", 200)
    yield get(f"{NODES}?fieldSelector=metadata.name=n1", 200)
    yield get(f"{NODES}/n2", 403, (200, PEERS))
    yield get(NODES, 403, (200, PEERS))
    yield get(f"{NODES}/n1/status", 403)
    yield get(f"{NODES}/n1/proxy/pods", 403)
    yield post(NODES, named("n1"), 409)
    yield post(NODES, named("n1", metadata={"labels": {"node-role.kubernetes.io/worker": ""}}), 403, (409, ORDER))
    yield post(NODES, named("other"), 403)
    yield post(NODES, {"metadata": {"generateName": "n"}}, 403)
    yield post(NODES, named("new", spec={"taints": TAINTS}), 201, user="system:node:new")
    yield post(NODES, named("new", spec={"configSource": source}), 403, (201, ORDER), user="system:node:new")
    yield patch(f"{NODES}/n1", {"spec": {"unschedulable": True}}, 200)
    yield patch(f"{NODES}/n1", {"metadata": {"annotations": {"a": "b"}}}, 200)
    yield patch(f"{NODES}/n1", {"spec": {"taints": None}}, 403)
    yield patch(f"{NODES}/n1", {"spec": {"taints": [{**TAINTS[0], "effect": "NoExecute"}]}}, 403)
    yield patch(f"{NODES}/n1", {"metadata": {"ownerReferences": [OWNER]}}, 403)
    yield patch(f"{NODES}/n1/status", {"metadata": {"ownerReferences": [OWNER]}}, 403)
    yield patch(f"{NODES}/n1/status", status, 200)
    yield patch(f"{NODES}/owned/status", status, 200, user="system:node:owned")
    yield patch(f"{NODES}/owned", {"metadata": {"ownerReferences": None}}, 403, user="system:node:owned")
    yield patch(f"{NODES}/n2/status", status, 403)
    yield patch(f"{NODES}/n2", {"spec": {"unschedulable": True}}, 403)
    yield from (delete(path, 403) for path in (f"{NODES}/n1", f"{NODES}/n2", NODES))


def _pods():
    running, eviction = {"status": {"phase": "Running"}}, {"apiVersion": "policy/v1", "kind": "Eviction"}
    for name, code, created in (("mine", 200, 201), ("theirs", 403, 403), ("pending", 403, 403)):
        yield get(f"{PODS}/{name}", code)
        yield delete(f"{PODS}/{name}", code)
        yield patch(f"{PODS}/{name}/status", running, code)
        yield patch(f"{PODS}/{name}", {"metadata": {"annotations": {"a": "b"}}}, 403)
        yield post(f"{PODS}/{name}/eviction", named(name, **eviction), created)
        yield post(f"{PODS}/{name}/binding", named(name, target={"name": "n1"}), 403)
    yield get(f"{PODS}/absent", 403, (404, DELETED))
    yield from (get(f"{PODS}/mine/{part}", 403) for part in ("status", "log", "exec", "attach", "portforward", "proxy"))
    yield patch(f"{PODS}/mine/resize", {"spec": {}}, 403)
    yield patch(f"{PODS}/mine/ephemeralcontainers", {"spec": {}}, 403)
    yield patch(f"{PODS}/mine/status", {"metadata": {"labels": {"app": "db"}}}, 403)
    yield patch(f"{PODS}/mine/status", {"metadata": {"labels": None}}, 403)
    yield patch(f"{PODS}/mine/status", {"metadata": {"annotations": {"a": "b"}}}, 200)
    yield patch(f"{PODS}/mine/status", {"metadata": {"annotations": MIRROR}}, 422)
    yield patch(f"{PODS}/mine/status", {"metadata": {"finalizers": ["example.org/x"]}}, 200, (403, STRICTER))
    yield patch(f"{PODS}/mine/status", {"status": {"resourceClaimStatuses": [{"name": "gpu"}]}}, 403)
    yield delete(f"{PODS}?fieldSelector=spec.nodeName=n1", 403)
    for selector in ("spec.nodeName=n1", "spec.nodeName==n1", "status.phase!=Failed,spec.nodeName=n1"):
        yield get(f"/api/v1/pods?fieldSelector={selector}", 200)
    for selector in (
        "",
        "spec.nodeName=n2",
        "spec.nodeName!=n1",
        "spec.nodeName=",
        r"metadata.name!=a\,spec.nodeName=n1",
    ):
        yield get(f"/api/v1/pods?fieldSelector={selector}", 403)
    yield get("/api/v1/pods?fieldSelector=&fieldSelector=spec.nodeName=n1", 403)
    yield get(f"{PODS}?fieldSelector=metadata.name=mine", 200)
    yield get(f"{PODS}?fieldSelector=metadata.name=theirs", 403)
    yield get(f"{PODS}?fieldSelector=metadata.name=absent", 403)


def mirror(code, differs=None, *, node="n1", metadata=None, **spec):
    metadata = {"annotations": MIRROR, "ownerReferences": [OWNER], **(metadata or {})}
    return post(PODS, pod("static", node, metadata=metadata, **spec), code, differs)


def _mirrors():
    reference = {"name": "theirs-env"}
    yield mirror(201)
    yield mirror(201, metadata={"labels": {"app": "db"}}, hostNetwork=True, **volume(hostPath={"path": "/"}))
    yield mirror(403, metadata={"annotations": {}})
    yield mirror(403, node="n2")
    yield mirror(403, (422, ORDER), node="")
    yield mirror(403, metadata={"ownerReferences": []})
    yield mirror(403, metadata={"ownerReferences": [OWNER, {**OWNER, "uid": "other", "controller": False}]})
    for change in ("name", "n2"), ("uid", "$n2"), ("kind", "Pod"), ("apiVersion", "apps/v1"), ("controller", False):
        yield mirror(403, metadata={"ownerReferences": [OWNER | dict([change])]})
    yield mirror(403, metadata={"ownerReferences": [{**OWNER, "blockOwnerDeletion": True}]})
    yield mirror(403, serviceAccountName="theirs-account")
    yield mirror(403, serviceAccount="theirs-account")
    yield mirror(403, imagePullSecrets=[reference])
    yield mirror(403, (422, ORDER), resourceClaims=[{"name": "gpu", "resourceClaimName": "theirs-devices"}])
    yield mirror(403, **volume(secret={"secretName": "theirs-env"}))
    yield mirror(403, **volume(configMap=reference))
    yield mirror(403, **volume(persistentVolumeClaim={"claimName": "theirs-claim"}))
    yield mirror(403, **volume(csi={"driver": "csi.example.org", "nodePublishSecretRef": reference}))
    for source in ({"secret": reference}, {"configMap": reference}, {"serviceAccountToken": {"path": "t"}}):
        yield mirror(403, **volume(projected={"sources": [source]}))
    yield mirror(201, (403, STRICTER), **volume(nfs={"server": "nfs.example.org", "path": "/"}))
    for kind in ("secret", "configMap"):
        yield mirror(403, container={"envFrom": [{f"{kind}Ref": reference}]})
        variable = {"name": "A", "valueFrom": {f"{kind}KeyRef": {**reference, "key": "k"}}}
        yield mirror(403, initContainers=[{"name": "first", "image": "app", "env": [variable]}])


def _references():
    for name, code in (("mine", 200), ("theirs", 403)):
        for path in (
            "secrets/%s-env",
            "secrets/%s-volume",
            "secrets/%s-pull",
            "configmaps/%s-env",
            "configmaps/%s-volume",
        ):
            yield get(f"{NS}/{path % name}", code)
        yield get(f"{NS}/secrets?fieldSelector=metadata.name={name}-env", code)
        yield get(f"{NS}/secrets?fieldSelector=type=Opaque,metadata.name=={name}-env", code)
        yield get(f"{CLAIMS}/{name}-claim", code)
        yield get(f"{VOLUMES}/{name}-pv", code)
        yield get(f"{STORAGE}/volumeattachments/{name}-attachment", code)
        yield patch(f"{NS}/secrets/{name}-env", {"data": {}}, 403)
        yield delete(f"{NS}/configmaps/{name}-env", 403)
        yield patch(f"{CLAIMS}/{name}-claim", {"metadata": {"labels": {"a": "b"}}}, 403)
        yield patch(f"{CLAIMS}/{name}-claim/status", {"status": {"phase": "Lost"}}, 403)
        yield patch(f"{VOLUMES}/{name}-pv", {"metadata": {"labels": {"a": "b"}}}, 403)
        yield delete(f"{STORAGE}/volumeattachments/{name}-attachment", 403)
    yield from (get(path, 403) for path in (f"{NS}/secrets", f"{NS}/configmaps", CLAIMS, VOLUMES))
    yield get("/api/v1/secrets?fieldSelector=metadata.name=mine-env", 403)
    yield get("/api/v1/namespaces/default/secrets/mine-env", 403)
    yield get(f"{NS}/secrets?fieldSelector=metadata.name!=mine-env", 403)
    yield get(f"{NS}/configmaps/mine-pull", 403)
    yield get(f"{NS}/secrets/mine-env/status", 403)
    yield get(f"{CLAIMS}/mine-claim/status", 403)
    yield get(f"{VOLUMES}/mine-pv/status", 403)
    yield get(f"{STORAGE}/volumeattachments/mine-attachment/status", 403)
    yield patch(f"{CLAIMS}/mine-claim/status", {"status": {"capacity": {"storage": "2Gi"}}}, 200)
    yield post(VOLUMES, named("new", spec={**DISK, "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/"}}), 403)


def _devices():
    for name, node, code, created in (("mine", "n1", 200, 201), ("theirs", "n2", 403, 403)):
        yield get(f"{DEVICE_CLAIMS}/{name}-devices", code)
        yield patch(f"{DEVICE_CLAIMS}/{name}-devices/status", {"status": {}}, 403)
        yield get(f"{SLICES}/{name}-slice", code)
        yield patch(f"{SLICES}/{name}-slice", {"metadata": {"labels": {"a": "b"}}}, code)
        yield delete(f"{SLICES}/{name}-slice", code)
        yield get(f"{SLICES}?fieldSelector=spec.nodeName={node}", code)
        yield delete(f"{SLICES}?fieldSelector=spec.nodeName={node}", code)
        yield post(SLICES, resource_slice("new", nodeName=node), created)
    yield post(SLICES, resource_slice("new", allNodes=True), 403)
    yield from (get(path, 403) for path in (SLICES, DEVICE_CLAIMS, f"{DEVICES}/deviceclasses"))
    yield delete(SLICES, 403)


def token(account, code, *audiences, **bound):
    spec = {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", **bound}} if bound else {}
    spec |= {"audiences": audiences} if audiences else {}
    return post(f"{NS}/serviceaccounts/{account}/token", {"spec": spec}, code)


def _tokens():
    yield token("mine-account", 201, name="mine", uid="$mine")
    yield token("mine-account", 403)
    yield token("mine-account", 403, name="mine")
    yield token("mine-account", 403, name="mine", uid="$theirs")
    yield token("mine-account", 403, name="theirs", uid="$theirs")
    yield token("mine-account", 404, name="absent", uid="$mine")
    yield token("mine-account", 403, kind="Node", name="n1", uid="$n1")
    yield token("mine-account", 403, kind="Secret", name="theirs-pull", uid="$theirs-pull")
    yield token("theirs-account", 403, name="theirs", uid="$theirs")
    yield token("default", 403, name="mine", uid="$mine")
    for audience, code in (("mine", 201), ("storage", 201), ("granted", 201), ("theirs", 403)):
        yield token("mine-account", code, audience, name="mine", uid="$mine")
    yield token("mine-account", 403, "any", name="flex", uid="$flex")._replace(differs=(201, AUDIENCES))
    yield token("mine-account", 403, "mine", "storage", name="mine", uid="$mine")
    yield get(f"{NS}/serviceaccounts/mine-account", 200)
    yield get(f"{NS}/serviceaccounts/theirs-account", 403)
    yield get(f"{NS}/serviceaccounts?fieldSelector=metadata.name=mine-account", 403)


def _records():
    for collection, content in ((LEASES, {}), (f"{STORAGE}/csinodes", {"spec": {"drivers": []}})):
        for name, code in (("n1", 200), ("n2", 403)):
            yield get(f"{collection}/{name}", code)
            yield patch(f"{collection}/{name}", {"metadata": {"labels": {"a": "b"}}}, code)
            yield delete(f"{collection}/{name}", code)
        yield get(collection, 403)
        yield delete(collection, 403)
        yield post(collection, named("new", **content), 403)
        yield post(collection, named("new", **content), 201, user="system:node:new")
    yield post(LEASES.replace("kube-node-lease", "kube-system"), named("n1"), 403)


def _others():
    review, events = {"spec": {"user": "ann", "resourceAttributes": {"namespace": "ns", "verb": "get"}}}, f"{NS}/events"
    yield post(events, named("e", involvedObject={"kind": "Pod", "namespace": "ns", "name": "mine"}), 201)
    yield from (get(events, 403), delete(events, 403))
    yield post(f"{REVIEWS}/subjectaccessreviews", review, 201)
    yield post(f"{REVIEWS}/namespaces/ns/localsubjectaccessreviews", review, 201, (403, UNUSED))
    yield post("/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": "x"}}, 201)
    for path in ("/api/v1/services", f"{STORAGE}/csidrivers", "/apis/node.k8s.io/v1/runtimeclasses", "/apis"):
        yield get(path, 200)
    for path in ("/apis/discovery.k8s.io/v1/endpointslices", "/apis/networking.k8s.io/v1/networkpolicies"):
        yield get(path, 403, (200, SHARED))
    for path in ("/apis/networking.k8s.io/v1/servicecidrs", f"{STORAGE}/volumeattributesclasses"):
        yield get(path, 403)
    yield get("/api/v1/namespaces", 403, (200, SHARED))
    yield get(f"{STORAGE}/storageclasses", 403, (200, SHARED))
    yield get(f"{NS}/endpoints/absent", 404, (403, UNUSED))
    yield get("/apis/certificates.k8s.io/v1/certificatesigningrequests", 200, (403, UNUSED))
    yield from (get(f"{NS}/services/absent/{part}", 403) for part in ("proxy", "status"))
    for path in (f"{NS}/endpoints", "/apis/apps/v1/deployments", f"{RBAC}/roles", "/metrics"):
        yield get(path, 403)
    yield from (post(f"{NS}/{plural}", named("new"), 403) for plural in ("services", "endpoints", "secrets"))


def _identities():
    yield get(f"{NODES}/n1", 403, group="other")
    yield get("/api/v1/services", 403, user="n1")
    yield get("/api/v1/services", 403, user="system:node:")
    yield get(f"{PODS}/pending", 403, user="system:node:")
    yield get("/api/v1/pods?fieldSelector=spec.nodeName=", 403, user="system:node:")
    yield patch(f"{NODES}/n1", {"spec": {"taints": None}}, 200, user="operator")
    yield get(f"{NS}/endpoints", 200, user="system:node:granted")
    yield get(f"{NS}/secrets", 200, (403, NO_ROLES), user="system:node:granted")


CASES = [
    *_labels(),
    *_nodes(),
    *_pods(),
    *_mirrors(),
    *_references(),
    *_devices(),
    *_tokens(),
    *_records(),
    *_others(),
    *_identities(),
]


class Requests:
    """Sends the cases through an administrator's transport."""

    def __init__(self, transport):
        self._transport, self._uids = transport, {}

    async def _call(self, method, target, body, headers):
        path, _, query = target.partition("?")
        parameters = parse_qsl(query, keep_blank_values=True)
        response = await self._transport.request(HttpRequest(method, path, parameters, headers, body))
        return response.status, response.body

    def _encoded(self, body):
        text = json.dumps(body)
        for name, uid in self._uids.items():
            text = text.replace(f'"${name}"', f'"{uid}"')
        return None if body is None else text.encode()

    async def prepare(self):
        for collection, obj in _fixtures():
            code, body = await self._call("POST", collection, self._encoded(obj), {"Content-Type": "application/json"})
            assert code == 201, body
            self._uids[obj["metadata"]["name"]] = json.loads(body)["metadata"]["uid"]

    async def wrong(self, expected):
        """Return a line for each case whose code is not `expected(case)`."""
        found = []
        for case in CASES:
            headers = {
                "Content-Type": MERGE if case.method == "PATCH" else "application/json",
                "Impersonate-User": case.user,
                "Impersonate-Group": case.group,
            }
            target = case.path if case.method == "GET" else f"{case.path}{'&' if '?' in case.path else '?'}dryRun=All"
            code, body = await self._call(case.method, target, self._encoded(case.body), headers)
            if code != expected(case):
                found.append(f"{case.id}: {code}, not {expected(case)}: {body[:300]}")
        return found
