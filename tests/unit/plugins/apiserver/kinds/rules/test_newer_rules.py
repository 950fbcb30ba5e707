"""What Kubernetes 1.36 rejects, and earlier releases of Windlass stored or dropped with a warning."""

import orjson

from tests.reference import servers
from tests.reference.seeds import NAMESPACE, edited, kinds, split
from tests.reference.session import Session
from windlass.client.messages import HttpRequest
from windlass_kinds.structural.number_ranges import range_errors

PODS = f"/api/v1/namespaces/{NAMESPACE}/pods"
COLLECTIONS = {
    "Pod": PODS,
    "Service": f"/api/v1/namespaces/{NAMESPACE}/services",
    "Endpoints": f"/api/v1/namespaces/{NAMESPACE}/endpoints",
    "Node": "/api/v1/nodes",
    "Job": f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs",
    "HorizontalPodAutoscaler": f"/apis/autoscaling/v2/namespaces/{NAMESPACE}/horizontalpodautoscalers",
    "Ingress": f"/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/ingresses",
    "NetworkPolicy": f"/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/networkpolicies",
    "CSIDriver": "/apis/storage.k8s.io/v1/csidrivers",
}
MAPPED = "::ffff:10.0.0.1"
RULES = [{"action": "Restart", "exitCodes": {"operator": "In", "values": [2]}}]
RESTARTED = {"name": "a", "image": "a", "resizePolicy": [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]}
CREATED = (
    ("Pod", "spec.containers.0.restartPolicy", "unless-stopped", "restartPolicy: Unsupported value"),
    ("Pod", "spec.containers.0.restartPolicyRules", RULES, "must specify restartPolicy"),
    ("Pod", "spec.volumes", [{"name": "a", "image": {}}], "image.reference: Required"),
    ("Pod", "spec.volumes", [{"name": "a", "image": {"reference": "a", "pullPolicy": "x"}}], "pullPolicy: Unsupported"),
    ("Pod", "spec.initContainers", [RESTARTED], "only a sidecar"),
    ("Pod", "spec.hostAliases", [{"ip": MAPPED}], 'use "10.0.0.1"'),
    ("Pod", "spec.dnsConfig", {"nameservers": [MAPPED]}, 'use "10.0.0.1"'),
    ("Job", "spec.template.spec.hostnameOverride", "Not valid", "hostnameOverride: Invalid value"),
    ("CSIDriver", "spec.nodeAllocatableUpdatePeriodSeconds", 1, "at least 10 seconds"),
    ("CSIDriver", "spec", {"serviceAccountTokenInSecrets": True}, "requires `tokenRequests`"),
    ("HorizontalPodAutoscaler", "spec.behavior", {"scaleUp": {"tolerance": "-1"}}, "tolerance: Invalid value"),
    ("Service", "spec.externalIPs", [MAPPED], 'use "10.0.0.1"'),
    ("Service", "spec.loadBalancerSourceRanges", [" 10.0.0.1/8"], "is ambiguous"),
    ("Endpoints", "subsets", [{"addresses": [{"ip": MAPPED}]}], 'use "10.0.0.1"'),
    ("Node", "spec", {"podCIDRs": ["10.0.0.1/24"]}, "is ambiguous"),
    ("NetworkPolicy", "spec.egress", [{"to": [{"ipBlock": {"cidr": "10.0.0.1/8"}}]}], "is ambiguous"),
    ("NetworkPolicy", "spec.egress", [{"to": [{"ipBlock": {"cidr": "::/0", "except": ["fd::1/64"]}}]}], "is ambiguous"),
)
PATCHED = (
    ("Pod", "spec.hostnameOverride", "a", "spec: Forbidden"),
    ("Job", "spec.template.spec.volumes", [{"name": "a", "image": {"reference": "a"}}], "immutable"),
    ("Pod", "status.podIPs", [{"ip": MAPPED}], 'use "10.0.0.1"'),
    ("Service", "status.loadBalancer.ingress", [{"ip": MAPPED}], 'use "10.0.0.1"'),
    ("Ingress", "status.loadBalancer.ingress", [{"ip": MAPPED}], 'use "10.0.0.1"'),
)


async def send(transport, method, path, body):
    media = "application/merge-patch+json" if method == "PATCH" else "application/json"
    return await transport.request(HttpRequest(method, path, body=orjson.dumps(body), headers={"content-type": media}))


async def test_invalid_values_are_rejected():
    async with servers.windlass() as transport:
        await Session(transport).prepare()
        for number, row in enumerate((*CREATED, *PATCHED)):
            kind, path, value, reason = row
            base = edited(kinds()[kind].base, [(("metadata", "name"), f"n{number}")])
            change = [(split(path), value)]
            if row in PATCHED:
                await send(transport, "POST", COLLECTIONS[kind], base)
                url = f"{COLLECTIONS[kind]}/n{number}{'/status' if path.startswith('status') else ''}"
                response = await send(transport, "PATCH", url, edited({}, change))
            else:
                response = await send(transport, "POST", COLLECTIONS[kind], edited(base, change))
            assert response.status == 422, row
            assert reason in orjson.loads(response.body)["message"]


async def test_a_pod_cannot_outgrow_its_node_or_be_nominated_for_another():
    async with servers.windlass() as transport:
        await Session(transport).prepare()
        node = {"metadata": {"name": "small"}, "status": {"capacity": {"cpu": "2", "memory": "1Gi"}}}
        node["status"]["declaredFeatures"] = ["InPlacePodLevelResourcesVerticalScaling"]
        await send(transport, "POST", "/api/v1/nodes", node)
        spec = {**kinds()["Pod"].base["spec"], "resources": {"requests": {"cpu": "1"}}}
        await send(transport, "POST", PODS, {"metadata": {"name": "bound"}, "spec": {**spec, "nodeName": "small"}})
        await send(transport, "POST", PODS, {"metadata": {"name": "waiting"}, "spec": spec})
        for path, part, value, code in (
            ("bound/resize", "spec.resources.requests.cpu", "2", 200),
            ("bound/resize", "spec.resources.requests.cpu", "2001m", 403),
            ("bound/resize", "spec.resources.requests.memory", "2Gi", 403),
            ("waiting/resize", "spec.resources.requests.cpu", "3", 200),
            ("bound/status", "status.nominatedNodeName", "large", 422),
            ("waiting/status", "status.nominatedNodeName", "large", 200),
        ):
            response = await send(transport, "PATCH", f"{PODS}/{path}", edited({}, [(split(part), value)]))
            assert response.status == code, (path, value)


def test_numbers_must_fit_their_format():
    counts = {"items": {"type": "integer", "format": "int32"}}
    schema = {"properties": {"counts": counts, "ratio": {"type": "number", "format": "float"}}}
    assert [error.field for error in range_errors(schema, {"counts": [2**31 - 1, 2**31]})] == ["counts[1]"]
    assert [error.field for error in range_errors(schema, {"ratio": -1e39})] == ["ratio"]
    stored = {"counts": [2**31]}
    assert [error.field for error in range_errors(schema, {"counts": [2**32, 2**31]}, stored)] == ["counts[0]"]
