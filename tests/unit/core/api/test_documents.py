"""Discovery, version, OpenAPI, health, metrics, plugins."""

import pytest

from windlass.apimachinery.protobuf.wire import read_fields
from windlass.clock import rfc3339_micro
from windlass.errors import StoreUnavailableError
from windlass.store.memory import MemoryStore
from windlass.version import KUBERNETES_MINOR


async def test_plain_discovery(api):
    """C047."""
    core = await api.get("/api")
    assert (core["kind"], core["versions"]) == ("APIVersions", ["v1"])
    groups = (await api.get("/apis"))["groups"]
    assert {"apps", "coordination.k8s.io", "discovery.k8s.io", "events.k8s.io", "windlass.dev"} <= {
        group["name"] for group in groups
    }
    for group in groups:
        assert group["preferredVersion"] == group["versions"][0]
        assert (await api.get(f"/apis/{group['name']}"))["kind"] == "APIGroup"
        for version in group["versions"]:
            resources = await api.get(f"/apis/{version['groupVersion']}")
            assert resources["kind"] == "APIResourceList"
            assert resources["groupVersion"] == version["groupVersion"]
            assert all(item["name"] and item["kind"] and item["verbs"] for item in resources["resources"])


async def test_resources_of_the_core(api):
    listed = {item["name"]: item for item in (await api.get("/api/v1"))["resources"]}
    assert listed["pods"]["shortNames"] == ["po"]
    assert "all" in listed["pods"]["categories"]
    assert listed["pods"]["singularName"] == "pod"
    assert {"get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"} == set(
        listed["pods"]["verbs"]
    )
    assert listed["pods/binding"]["kind"] == "Binding"
    assert (listed["pods/eviction"]["group"], listed["pods/eviction"]["version"]) == ("policy", "v1")
    assert listed["pods/log"]["verbs"] == ["get"]
    assert listed["nodes"]["namespaced"] is False
    assert "deletecollection" not in listed["namespaces"]["verbs"]
    assert "namespaces/finalize" in listed


@pytest.mark.parametrize("form", ["v2", "v2beta1"])
async def test_aggregated_discovery(api, form):
    """C025."""
    accept = {"accept": f"application/json;g=apidiscovery.k8s.io;v={form};as=APIGroupDiscoveryList,application/json"}
    for path, group in (("/api", ""), ("/apis", "apps")):
        answer = await api.call("GET", path, headers=accept)
        assert f"v={form}" in answer.header("content-type")
        assert answer.json["apiVersion"] == f"apidiscovery.k8s.io/{form}"
        found = next(item for item in answer.json["items"] if item["metadata"]["name"] == group)
        assert all(
            resource["responseKind"]["kind"] and resource["scope"] for resource in found["versions"][0]["resources"]
        )
    plain = await api.call("GET", "/apis", headers={"accept": "application/json"})
    assert plain.json["kind"] == "APIGroupList"


async def test_version(api):
    version = await api.get("/version")
    assert (version["major"], version["minor"]) == ("1", str(KUBERNETES_MINOR))
    assert version["gitVersion"].startswith(f"v1.{KUBERNETES_MINOR}.0+windlass.")
    assert "+windlass" in version["gitVersion"]


async def test_openapi(api):
    v2 = await api.get("/openapi/v2")
    assert v2["swagger"] == "2.0"
    assert "io.k8s.api.core.v1.Pod" in v2["definitions"]
    paths = (await api.get("/openapi/v3"))["paths"]
    assert {"api/v1", "apis/apps/v1"} <= set(paths)
    document = await api.call("GET", paths["apis/apps/v1"]["serverRelativeURL"])
    assert document.json["openapi"].startswith("3.0")
    assert "io.k8s.api.apps.v1.Deployment" in document.json["components"]["schemas"]
    assert "immutable" in document.header("cache-control")
    assert (await api.call("GET", "/openapi/v3/apis/none/v1")).status == 404


def members(message, number):
    return [value for field, value in read_fields(message) if field == number]


def named(message, number=1):
    return {members(pair, 1)[0].decode(): members(pair, 2)[0] for pair in members(message, number)}


async def test_openapi_v2_in_protobuf(api):
    """The field numbers are those of gnostic's OpenAPIv2.proto."""
    accept = {"accept": "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"}
    answer, plain = await api.call("GET", "/openapi/v2", headers=accept), await api.get("/openapi/v2")
    assert members(answer.body, 1) == [b"2.0"]
    assert list(named(members(answer.body, 8)[0], 2)) == list(plain["paths"])
    definitions = named(members(answer.body, 9)[0])
    assert list(definitions) == list(plain["definitions"])
    containers = named(members(definitions["io.k8s.api.core.v1.PodSpec"], 25)[0])["containers"]
    assert members(members(containers, 22)[0], 1) == [b"array"]
    assert members(named(containers, 31)["x-kubernetes-patch-merge-key"], 2) == [b'"name"']
    accept["if-none-match"] = answer.header("etag")
    assert (await api.call("GET", "/openapi/v2", headers=accept)).status == 304

    spec = {"type": "array", "x-kubernetes-preserve-unknown-fields": True, "items": {"type": "string"}}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    crd = {"group": "a.io", "scope": "Cluster", "names": {"plural": "things", "kind": "Thing"}, "versions": versions}
    crds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
    async with api.watch(f"{crds}?watch=1") as watch:
        await api.ok("POST", crds, {"metadata": {"name": "things.a.io"}, "spec": crd})
        while "Established" not in str(await watch.next()):
            continue
    changed = await api.call("GET", "/openapi/v2", headers=accept)
    thing = named(members(changed.body, 9)[0])["io.a.v1.Thing"]
    assert members(named(members(thing, 25)[0])["spec"], 22) == [], "kubectl rejects an array without items"


async def test_health(api):
    for path in ("/livez", "/readyz", "/healthz", "/readyz/store"):
        answer = await api.call("GET", path, user="")
        assert (answer.status, answer.body) == (200, b"ok")
    verbose = await api.call("GET", "/readyz?verbose")
    assert b"[+]store ok" in verbose.body
    assert verbose.body.endswith(b"readyz check passed\n")
    assert (await api.call("GET", "/readyz/nope")).status == 404


class AwayStore(MemoryStore):
    async def ping(self):
        raise StoreUnavailableError("gone")


class TestStoreAway:
    @pytest.fixture
    def store(self):
        return AwayStore()

    async def test_readiness_needs_the_store_and_liveness_does_not(self, api):
        """Readyz fails, livez is fine."""
        answer = await api.call("GET", "/readyz")
        assert answer.status == 500
        assert b"[-]store failed: gone" in answer.body
        anonymous = await api.call("GET", "/readyz", user="")
        assert b"[-]store failed: see the server's log" in anonymous.body
        assert (await api.call("GET", "/livez")).status == 200
        assert (await api.call("GET", "/readyz?exclude=store")).status == 200


async def test_plugins(api):
    listed = await api.get("/apis/windlass.dev/v1/plugins")
    assert (listed["kind"], listed["items"][0]["metadata"]["name"]) == ("PluginList", "windlass-admission")
    assert (await api.get("/apis/windlass.dev/v1/plugins/windlass-admission"))["status"]["state"] == "loaded"
    assert (await api.call("GET", "/apis/windlass.dev/v1/plugins/two")).status == 404
    assert (await api.call("DELETE", "/apis/windlass.dev/v1/plugins/windlass-admission")).status == 405
    table = await api.get(
        "/apis/windlass.dev/v1/plugins", headers={"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
    )
    assert table["rows"][0]["cells"][:2] == ["windlass-admission", "loaded"]


async def test_component_statuses_follow_the_managers_lease(api):
    async def health(query=""):
        await api.get(leases)
        listed = await api.get(f"/api/v1/componentstatuses{query}")
        return {one["metadata"]["name"]: one["conditions"][0]["status"] for one in listed["items"]}

    leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
    assert await health() == {"controller-manager": "False", "scheduler": "False", "store": "True"}
    spec = {"holderIdentity": "a", "leaseDurationSeconds": 15, "renewTime": rfc3339_micro(api.clock.now())}
    await api.ok("POST", leases, {"metadata": {"name": "windlass-manager"}, "spec": spec})
    assert await health("?fieldSelector=metadata.name=scheduler") == {"scheduler": "True"}
    await api.clock.advance(16)
    assert (await health())["scheduler"] == "False"
    api.clock.jump(-86400)
    assert (await health())["scheduler"] == "False"
    assert (await api.get("/api/v1/componentstatuses/store"))["kind"] == "ComponentStatus"
    assert (await api.call("GET", "/api/v1/componentstatuses/none")).status == 404
