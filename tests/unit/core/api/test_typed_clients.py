"""A typed Go client sends other zero values than it has read. That must not change an object, in either encoding."""

import pytest

from tests.reference import seeds
from tests.support import go_client
from tests.unit.core.api.conftest import deployment
from windlass.apimachinery.decoding.decode import struct_of
from windlass.apimachinery.decoding.normal import normalized
from windlass.apimachinery.decoding.nulls import with_nulls
from windlass.apimachinery.protobuf import MEDIA_TYPE
from windlass.testing.kinds import builtin_scheme
from windlass_kinds.snapshot import v1 as snapshot

KINDS = {
    f"{kind.kind}.{kind.api_version}": kind
    for kind in builtin_scheme()
    if kind.group != snapshot.GROUP and not kind.group.endswith("windlass.dev")
}
"""Without the snapshot kinds, which are custom resources in Kubernetes."""
ENCODINGS = {"application/json": go_client.as_json, MEDIA_TYPE: go_client.as_protobuf}
PROTOBUF = {"content-type": MEDIA_TYPE}
NAMESPACE = f"/api/v1/namespaces/{seeds.NAMESPACE}"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
PODS = "/api/v1/namespaces/default/pods"


def examples(kind):
    """Return a kind's smallest valid object, and the variants that set its other fields."""
    (found,) = (
        one
        for one in seeds.kinds().values()
        if (one.base["apiVersion"], one.base["kind"]) == (kind.api_version, kind.kind)
    )
    variants = [seed for seed in found.seeds if seed.role == "variants" and seed.sample == 1]
    return [found.base, *(seeds.edited(found.base, seed.context + seed.edits) for seed in variants)]


def collection_of(kind):
    scope = f"/namespaces/{seeds.NAMESPACE}" if kind.namespaced else ""
    return f"/{'apis' if kind.group else 'api'}/{kind.api_version}{scope}/{kind.plural}"


async def send(api, method, path, obj, media_type=MEDIA_TYPE):
    return await api.ok(method, path, ENCODINGS[media_type](obj), headers={"content-type": media_type})


async def create_dependencies(api):
    await api.ok("POST", "/api/v1/namespaces", {"metadata": {"name": seeds.NAMESPACE}})
    other = {"metadata": {"name": "other"}}
    await api.ok("POST", f"{NAMESPACE}/serviceaccounts", other)
    await api.ok("POST", "/apis/scheduling.k8s.io/v1/priorityclasses", {**other, "value": 1000})
    overhead = {"podFixed": {"cpu": "100m"}}
    await api.ok("POST", "/apis/node.k8s.io/v1/runtimeclasses", {**other, "handler": "runc", "overhead": overhead})


@pytest.fixture(autouse=True)
def _no_definition_controller(monkeypatch):
    """It would write the status of a CustomResourceDefinition between a read and a write."""

    async def idle(_self):
        return

    monkeypatch.setattr("windlass_api.crds.controller.CrdController.run", idle)


@pytest.mark.parametrize("name", KINDS)
async def test_reading_and_writing_back_changes_nothing(api, name):
    kind = KINDS[name]
    assert struct_of(kind.schema), "a served kind needs its Go type; regenerate gotypes.json"
    await create_dependencies(api)
    minimal, *variants = examples(kind)
    for example in (minimal, *variants):
        # The comparison with Kubernetes checks which variants are valid. The encoding must not matter.
        typed = go_client.as_protobuf(example)
        verdict = await api.call("POST", f"{collection_of(kind)}?dryRun=All", typed, headers=PROTOBUF)
        created = await api.call("POST", collection_of(kind), example)
        assert created.status == verdict.status, created
        if created.status != 201 and example is not minimal:
            continue
        path = f"{collection_of(kind)}/{example['metadata']['name']}"
        endpoints = [path, f"{path}/status"] if "status" in kind.subresources else [path]
        if "status" in example and "status" in kind.subresources:
            await api.call("PUT", f"{path}/status", {**created.json, "status": example["status"]})
        stored = await api.get(path)
        assert with_nulls(normalized(struct_of(kind.schema), stored)) == stored
        for endpoint in endpoints:
            for media_type in ENCODINGS:
                assert await send(api, "PUT", endpoint, stored, media_type) == stored
        key = kind.key(stored["metadata"].get("namespace"), stored["metadata"]["name"])
        await api.store.delete(key, revision=int(stored["metadata"]["resourceVersion"]))
        await api.cache.read_barrier(30)


async def test_zeros_in_a_manifest_cause_no_rollout_when_a_client_adds_a_label(api):
    manifest = deployment()
    spec = manifest["spec"]["template"]["spec"]
    spec |= {
        "hostNetwork": False,
        "securityContext": {"sysctls": []},
        "tolerations": [{"operator": "Exists", "value": ""}],
    }
    spec["containers"][0]["env"] = [{"name": "CPU", "valueFrom": {"resourceFieldRef": {"resource": "limits.cpu"}}}]
    for collection, body in ((DEPLOYMENTS, manifest), (PODS, {"metadata": {"name": "web"}, "spec": spec})):
        created = stored = await api.ok("POST", collection, body)
        for number, media_type in enumerate(ENCODINGS):
            changed = {**stored, "metadata": {**stored["metadata"], "labels": {"n": str(number)}}}
            stored = await send(api, "PUT", f"{collection}/web", changed, media_type)
            assert stored["metadata"]["labels"] == {"n": str(number)}
            assert stored["spec"] == created["spec"]
            assert stored["metadata"].get("generation") == created["metadata"].get("generation")


async def test_a_revision_is_served_with_the_bytes_that_go_has_sent(api):
    """Kubernetes' controllers compare them, and would create another revision in every sync."""
    data = rb'{"command":["a \u0026\u0026 b \u003c c \u003e d\u2028"],"creationTimestamp":null}'
    revisions = "/apis/apps/v1/namespaces/default/controllerrevisions"
    created = await api.call("POST", revisions, b'{"metadata":{"name":"one"},"revision":1,"data":%b}' % data)
    assert data in created.body
    assert data in (await api.call("GET", revisions)).body


async def test_scale_and_delete_options_in_protobuf(api):
    await api.ok("POST", DEPLOYMENTS, deployment())
    scale = await api.get(f"{DEPLOYMENTS}/web/scale")
    await send(api, "PUT", f"{DEPLOYMENTS}/web/scale", {**scale, "spec": {"replicas": 0}})
    assert (await api.get(f"{DEPLOYMENTS}/web"))["spec"]["replicas"] == 0
    options = {"apiVersion": "apps/v1", "kind": "DeleteOptions", "propagationPolicy": "Foreground"}
    await send(api, "DELETE", f"{DEPLOYMENTS}/web", options)
    assert (await api.get(f"{DEPLOYMENTS}/web"))["metadata"]["finalizers"] == ["foregroundDeletion"]


@pytest.mark.parametrize("version", ["policy/v1", "policy/v1beta1"])
async def test_binding_and_eviction_in_protobuf(api, version):
    named = {"metadata": {"name": "web"}}
    await api.ok("POST", PODS, {**named, "spec": deployment()["spec"]["template"]["spec"]})
    await send(
        api, "POST", f"{PODS}/web/binding", {"apiVersion": "v1", "kind": "Binding", **named, "target": {"name": "n"}}
    )
    assert (await api.get(f"{PODS}/web"))["spec"]["nodeName"] == "n"
    eviction = {"apiVersion": version, "kind": "Eviction", **named, "deleteOptions": {"gracePeriodSeconds": 7}}
    await send(api, "POST", f"{PODS}/web/eviction", eviction)
    assert (await api.get(f"{PODS}/web"))["metadata"]["deletionGracePeriodSeconds"] == 7


@pytest.mark.parametrize(
    ("kind", "spec", "expected"),
    [
        (
            "SubjectAccessReview",
            {"user": "ann", "extra": {"a": ["b"]}, "nonResourceAttributes": {"path": "/"}},
            "allowed",
        ),
        ("SelfSubjectAccessReview", {"resourceAttributes": {"verb": "get"}}, "allowed"),
        ("SelfSubjectRulesReview", {"namespace": "default"}, "resourceRules"),
    ],
)
async def test_reviews_in_protobuf(api, kind, spec, expected):
    review = {"apiVersion": "authorization.k8s.io/v1", "kind": kind, "spec": spec}
    assert expected in (await send(api, "POST", f"/apis/authorization.k8s.io/v1/{kind.lower()}s", review))["status"]


async def test_a_custom_resource_in_protobuf_is_an_unsupported_media_type(api):
    body = go_client.envelope("apps.example.com/v1", "Deployment", b"")
    assert (await api.call("POST", DEPLOYMENTS, body, headers={"content-type": MEDIA_TYPE})).status == 415
