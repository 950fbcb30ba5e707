"""What Windlass 0.4 accepted and Kubernetes now rejects gets a warning, or an error with `strict_validation`."""

import orjson
import pytest

from tests.reference import servers
from tests.reference.seeds import ABSENT, NAMESPACE, edited, kinds, lookup, split
from tests.reference.session import Session
from windlass import AdmissionRequest
from windlass.client.transport import HttpRequest
from windlass.errors import InvalidError
from windlass_admission.strict_validation import StrictValidation
from windlass_kinds.address_warnings import address_warnings
from windlass_kinds.structural.number_ranges import range_errors

PODS = f"/api/v1/namespaces/{NAMESPACE}/pods"
COLLECTIONS = {
    "Pod": PODS,
    "Job": f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs",
    "NetworkPolicy": f"/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/networkpolicies",
    "CSIDriver": "/apis/storage.k8s.io/v1/csidrivers",
}
RULES = [{"action": "Restart", "exitCodes": {"operator": "In", "values": [2]}}]
DROPPED = (
    ("Pod", "spec.containers.0.restartPolicy", "unless-stopped"),
    ("Pod", "spec.containers.0.restartPolicyRules", RULES),
    ("Pod", "spec.volumes", [{"name": "a", "image": {}}]),
    ("Job", "spec.template.spec.hostnameOverride", "Not valid"),
    ("CSIDriver", "spec.nodeAllocatableUpdatePeriodSeconds", 1),
)
KEPT = (
    ("Pod", "spec.hostAliases", [{"ip": "::ffff:10.0.0.1"}]),
    ("NetworkPolicy", "spec.egress", [{"to": [{"ipBlock": {"cidr": "10.0.0.1/8"}}]}]),
)
ADDED = (
    ("Pod", "spec.hostnameOverride", "a"),
    ("Job", "spec.template.spec.volumes", [{"name": "a", "image": {"reference": "a"}}]),
)


async def send(transport, method, path, body):
    media = "application/merge-patch+json" if method == "PATCH" else "application/json"
    return await transport.request(HttpRequest(method, path, body=orjson.dumps(body), headers={"content-type": media}))


@pytest.mark.parametrize("strict", [False, True])
async def test_tolerated_errors(strict):
    async with servers.windlass(strict=strict) as transport:
        await Session(transport).prepare()
        for number, row in enumerate((*DROPPED, *KEPT, *ADDED)):
            kind, path, value = row
            base = edited(kinds()[kind].base, [(("metadata", "name"), f"n{number}")])
            change = [(split(path), value)]
            if row in ADDED:
                await send(transport, "POST", COLLECTIONS[kind], base)
                response = await send(transport, "PATCH", f"{COLLECTIONS[kind]}/n{number}", edited({}, change))
            else:
                response = await send(transport, "POST", COLLECTIONS[kind], edited(base, change))
            body = orjson.loads(response.body)
            if strict:
                assert response.status == 422, row
                assert body["message"].endswith("(strict_validation)")
            else:
                assert response.status in (200, 201), body
                assert split(path)[-1] in response.headers["warning"]
                assert lookup(body, split(path)) == (value if row in KEPT else ABSENT)


@pytest.mark.parametrize(("strict", "code"), [(False, 200), (True, 403)])
async def test_a_resize_beyond_the_node(strict, code):
    async with servers.windlass(strict=strict) as transport:
        await Session(transport).prepare()
        node = {"metadata": {"name": "small"}, "status": {"capacity": {"cpu": "2"}}}
        node["status"]["declaredFeatures"] = ["InPlacePodLevelResourcesVerticalScaling"]
        await send(transport, "POST", "/api/v1/nodes", node)
        spec = {**kinds()["Pod"].base["spec"], "nodeName": "small", "resources": {"requests": {"cpu": "1"}}}
        await send(transport, "POST", PODS, {"metadata": {"name": "a"}, "spec": spec})
        resize = {"spec": {"resources": {"requests": {"cpu": "3"}}}}
        assert (await send(transport, "PATCH", f"{PODS}/a/resize", resize)).status == code


def test_a_stored_value_does_not_block_an_update():
    def update(before, after):
        new = {"spec": {"ranges": after}}
        old = {"spec": {"ranges": before}}
        warnings = address_warnings(new, "spec.ranges")
        request = AdmissionRequest("UPDATE", "", "v1", "A", "as", "", "", "a", new, old, None, False, None, warnings)
        StrictValidation(is_enabled=True).validate(request)

    update(["10.0.0.1/8"], ["10.0.0.0/8", "10.0.0.1/8"])
    with pytest.raises(InvalidError, match=r"10\.0\.0\.2/8"):
        update(["10.0.0.1/8"], ["10.0.0.2/8"])


def test_numbers_must_fit_their_format():
    counts = {"items": {"type": "integer", "format": "int32"}}
    schema = {"properties": {"counts": counts, "ratio": {"type": "number", "format": "float"}}}
    assert [error.field for error in range_errors(schema, {"counts": [2**31 - 1, 2**31]})] == ["counts[1]"]
    assert [error.field for error in range_errors(schema, {"ratio": -1e39})] == ["ratio"]
