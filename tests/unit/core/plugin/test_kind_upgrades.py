"""Objects of a plugin's kind stay usable when a later release of the plugin changes the kind."""

import asyncio
from contextlib import aclosing, asynccontextmanager
from importlib import metadata

import orjson
import pytest
from falcon.testing import ASGIConductor

from tests.support.waiting import eventually
from windlass.apimachinery.resource import Resource
from windlass.apis.resources import NAMESPACES
from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import CertificateAuthority
from windlass.client import Client, InProcessTransport
from windlass.clock import SystemClock
from windlass.errors import BadRequestError, ConflictError, InternalServerError, InvalidError, NotFoundError
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.store.memory import MemoryStore
from windlass.testing.cluster.parts import chosen_plugins

V0, V1, V2 = (Resource("example.org", f"v{number}", "sites", namespaced=False) for number in range(3))
OLD_POOLS, POOLS = (Resource("example.org", version, "pools", namespaced=False) for version in ("v1", "v2"))
PLUGIN = """
from dataclasses import replace
from windlass.kinds import *

class Path(ObjectSchema):
    prefix = Str("")
    weight = Int("", default=5)

class Spec(ObjectSchema):
    host = Str("", required=True)
    port = Int("", default=80, checks=[lambda value, path: [invalid(path, value, "is odd")] * (value % 2)])
    replicas = Int("", maximum=3)
    zone = Str("")
    paths = ListOf("", Path)

class Site(ApiObject):
    spec = Nested("", Spec, required=True)
    status = AnyValue("")

class SiteStrategy(Strategy):
    has_generation = True
    columns = (Column("Host", lambda obj, _now: obj["spec"]["host"]),)

    def default(self, obj):
        obj["spec"].setdefault("zone", "north")

    def validate(self, obj):
        if obj["spec"]["host"] == "bug":
            raise ValueError("a bug")
        return [] if "." in obj["spec"]["host"] else [invalid("spec.host", obj["spec"]["host"], "needs a dot")]

    def validate_update(self, new, old):
        return [error for key in ("host", "zone") for error in immutable(f"spec.{key}", new["spec"][key], old["spec"][key])]

    def selectable_fields(self, obj):
        return {"spec.host": obj["spec"]["host"] if obj.get("spec") else ""}

class OldSite(ApiObject):
    domain = Str("")
    tier = Str("", default="free")

class OldSiteStrategy(Strategy):
    def selectable_fields(self, obj):
        return {"spec.host": obj.get("domain", "").upper()}

def up(site):
    site["spec"] = {"host": site.pop("domain")}
    site["metadata"] |= {"name": "ignored", "annotations": {"tier": site.pop("tier")}}
    return site

def down(site):
    return {"metadata": site["metadata"], "domain": site["spec"]["host"]}

class PoolSpec(ObjectSchema):
    hosts = ListOf("", Str(""), required=True)
    replicas = Int("", default=1)
    zone = Str("")
    only_v2 = Str("")

class Pool(ApiObject):
    spec = Nested("", PoolSpec, required=True)

class OldPoolSpec(ObjectSchema):
    host = Str("", required=True)
    size = Int("", default=1)
    region = Str("")

class OldPool(ApiObject):
    spec = Nested("", OldPoolSpec, required=True)

def pool_up(pool):
    spec = pool["spec"]
    zone = {"zone": spec["region"]} if "region" in spec else {}
    return pool | {"spec": {"hosts": [spec["host"]], "replicas": spec["size"], **zone}}

def pool_down(pool):
    spec = pool["spec"]
    (host,), region = spec["hosts"], {"region": spec["zone"]} if "zone" in spec else {}
    return pool | {"spec": {"host": host, "size": spec["replicas"], **region}}

@hookimpl
def register_kinds():
    v2 = KindDefinition("example.org", "v2", "Site", "sites", "site", False, Site, SiteStrategy(), subresources=("status",))
    v1 = replace(v2, version="v1", schema=OldSite, strategy=OldSiteStrategy(), to_storage=up, from_storage=down)
    new = KindDefinition("example.org", "v2", "Pool", "pools", "pool", False, Pool)
    old = replace(new, version="v1", schema=OldPool, to_storage=pool_up, from_storage=pool_down)
    return [v2, v1, replace(v1, version="v0", served=False), new, old, replace(old, version="v0", served=False)]
"""


@pytest.fixture
def upgraded(make_plugin, tmp_path):
    """Return a function that serves the plugin over a store with one object, `old`, and yields a client and the store."""
    module = make_plugin("sites", PLUGIN).module

    @asynccontextmanager
    async def serve(version="v2", **content):
        CertificateAuthority(tmp_path / "pki")
        plugins, store = PluginManager(probes_imports=False), MemoryStore()
        plugins.load([*chosen_plugins(()), metadata.EntryPoint("sites", module, GROUP)])
        plugins.driver = lambda *_: store
        meta = {"name": "old", "uid": "u1", "generation": 1, "finalizers": ["example.org/dns"]}
        stored = {"apiVersion": f"example.org/{version}", "kind": "Site", "metadata": meta, **content}
        await store.create("example.org/sites/_/old", orjson.dumps(stored))
        app = compose(ServerOptions(tmp_path, "memory://", ("127.0.0.1:6443",)), plugins, SystemClock())
        async with ASGIConductor(app):
            yield Client(InProcessTransport(app, user="admin", groups=("system:masters",))), store

    return serve


async def stored_object(store):
    return orjson.loads((await store.get("example.org/sites/_/old")).value)


async def test_reads_show_new_defaults_without_a_write(upgraded):
    spec = {"host": "a.b", "paths": [{"prefix": "/"}], "removed": 1}
    wanted = spec | {"paths": [{"prefix": "/", "weight": 5}], "port": 80, "zone": "north"}
    async with upgraded(spec=spec) as (client, store):
        assert (await client.get(V2, "old"))["spec"] == wanted
        assert [one["spec"] for one in (await client.list(V2))["items"]] == [wanted]
        async with aclosing(client.watch(V2)) as events:
            assert (await asyncio.wait_for(anext(events), 60)).object["spec"] == wanted
        assert (await stored_object(store))["spec"] == spec


@pytest.mark.parametrize(
    "spec",
    [
        {},
        {"host": "nodot"},
        {"host": "a.b", "replicas": 9},
        {"host": "a.b", "port": "http"},
        {"host": 7, "paths": {"prefix": "/"}},
        None,
    ],
)
async def test_an_outdated_object_can_be_listed_labeled_and_deleted(upgraded, spec):
    async with upgraded(**({} if spec is None else {"spec": spec})) as (client, store):
        table = await client.raw(
            "GET", "/apis/example.org/v2/sites", headers={"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
        )
        assert orjson.loads(table.body)["rows"][0]["cells"] == ["old", (spec or {}).get("host")]
        await client.patch(V2, "old", {"metadata": {"labels": {"a": "1"}}})
        await client.apply(V2, {"metadata": {"name": "old", "labels": {"b": "2"}}}, field_manager="test")
        site = await client.patch(V2, "old", {"status": {"ready": True}}, subresource="status")
        assert (site["metadata"]["labels"], site["metadata"]["generation"]) == ({"a": "1", "b": "2"}, 1)
        assert (await stored_object(store)).get("spec", {}).items() >= (spec or {}).items()
        site = await client.delete(V2, "old")
        await client.update(V2, site | {"metadata": site["metadata"] | {"finalizers": []}})
        assert await store.get("example.org/sites/_/old") is None


@pytest.mark.parametrize(
    ("spec", "change", "error"),
    [
        ({"host": "a.b", "replicas": 9}, {"port": 82}, ""),
        ({"host": "a.b", "replicas": 9}, {"replicas": 8}, "spec.replicas: Invalid value: 8"),
        ({"host": "a.b", "replicas": 9}, {"port": 81}, "is odd"),
        ({"host": "a.b", "port": "http"}, {"port": "https"}, "cannot unmarshal string"),
        ({"host": "a.b", "port": "http"}, {"port": 82}, ""),
        ({}, {"replicas": 1}, "spec.host: Required value: the stored object must be repaired"),
        ({}, {"host": "a.b"}, ""),
        ({}, {"host": "nodot"}, "needs a dot"),
        ({}, {"host": "a.b", "zone": "south"}, "spec.zone.*immutable"),
    ],
)
async def test_changed_values_are_validated(upgraded, spec, change, error):
    async with upgraded(spec=spec) as (client, _):
        if error:
            with pytest.raises(InvalidError, match=error):
                await client.patch(V2, "old", {"spec": change})
        else:
            assert (await client.patch(V2, "old", {"spec": change}))["spec"].items() >= change.items()


async def test_strict_patches_ignore_a_removed_field_and_new_objects_get_no_leniency(upgraded):
    async with upgraded(spec={"host": "a.b", "removed": 1}) as (client, _):
        options = {"params": {"fieldValidation": "Strict"}, "headers": {"Content-Type": "application/merge-patch+json"}}
        with pytest.raises(InvalidError, match=r'unknown field "spec\.typo"$'):
            await client.raw("PATCH", "/apis/example.org/v2/sites/old", body={"spec": {"typo": 1}}, **options)
        await client.raw("PATCH", "/apis/example.org/v2/sites/old", body={"spec": {"replicas": 1}}, **options)
        for spec, error in [({}, InvalidError), ({"host": 7}, BadRequestError), ({"host": "bug"}, InternalServerError)]:
            with pytest.raises(error):
                await client.create(V2, {"metadata": {"name": "new"}, "spec": spec})


@pytest.mark.parametrize("version", ["v0", "v1"])
async def test_an_object_of_a_former_storage_version_is_converted(upgraded, version):
    async with upgraded(version, domain="a.b") as (client, store):
        (site,) = (await client.list(V2, field_selector="spec.host=a.b"))["items"]
        assert (site["apiVersion"], site["spec"]) == ("example.org/v2", {"host": "a.b", "port": 80, "zone": "north"})
        assert (site["metadata"]["name"], site["metadata"]["annotations"]) == ("old", {"tier": "free"})
        older = await client.patch(V1, "old", {"domain": "c.d"})
        assert (older["apiVersion"], older["domain"], older["tier"]) == ("example.org/v1", "c.d", "free")
        stored = await stored_object(store)
        assert (stored["apiVersion"], stored["spec"]) == ("example.org/v2", {"host": "c.d"})
        with pytest.raises(NotFoundError):
            await client.list(V0)


async def test_each_version_has_its_own_openapi_definition(upgraded):
    async with upgraded() as (client, _):
        definitions = orjson.loads((await client.raw("GET", "/openapi/v2")).body)["definitions"]
    assert "domain" in definitions["org.example.v1.Site"]["properties"]
    assert "spec" in definitions["org.example.v2.Site"]["properties"]


async def test_an_object_that_cannot_be_converted_stays_visible(upgraded):
    async with upgraded("v1") as (client, store):
        assert [one["apiVersion"] for one in (await client.list(V2))["items"]] == ["example.org/v1"]
        await client.patch(V1, "old", {"domain": "a.b"})
        assert (await stored_object(store))["spec"] == {"host": "a.b"}


async def test_objects_of_a_missing_plugin_are_deleted_with_their_namespace(upgraded):
    async with upgraded(spec={"host": "a.b"}) as (client, store):
        keys = [f"missing.example.org/notes/{namespace}/one" for namespace in ("shop", "shop2")]
        for key in keys:
            await store.create(key, orjson.dumps({"metadata": {"name": "one", "namespace": key.split("/")[2]}}))
        await client.create(NAMESPACES, {"metadata": {"name": "shop"}})
        namespace = await client.delete(NAMESPACES, "shop")
        assert await store.get(keys[0])
        await client.update(NAMESPACES, namespace | {"spec": {"finalizers": []}}, subresource="finalize")

        async def is_deleted():
            return await store.get(keys[0]) is None

        await eventually(is_deleted)
        assert await store.get(keys[1])


async def apply_pool(client, resource, manager, *, force=False, **spec):
    pool = await client.apply(resource, {"metadata": {"name": "p"}, "spec": spec}, field_manager=manager, force=force)
    return pool["spec"]


async def owned(client, manager):
    entries = (await client.get(POOLS, "p"))["metadata"]["managedFields"]
    return {step[2:] for one in entries if one["manager"] == manager for step in one["fieldsV1"]["f:spec"]}


async def test_a_write_in_one_version_takes_fields_that_are_owned_in_another(upgraded):
    async with upgraded(spec={"host": "a.b"}) as (client, _):
        await apply_pool(client, OLD_POOLS, "a", host="h", size=2, region="r")
        await apply_pool(client, POOLS, "b", replicas=2)
        with pytest.raises(ConflictError, match=r'conflict with "a": \.spec\.size$'):
            await apply_pool(client, POOLS, "b", replicas=3)
        await apply_pool(client, POOLS, "b", replicas=3, force=True)
        assert await owned(client, "a") == {"host", "region"}
        await client.patch(POOLS, "p", {"spec": {"zone": "other"}})
        assert await owned(client, "a") == {"host"}


@pytest.mark.parametrize("last", ["v0", "v1"])
async def test_an_applier_that_moves_to_another_version_loses_only_what_it_omits(upgraded, last):
    async with upgraded(spec={"host": "a.b"}) as (client, _):
        await apply_pool(client, OLD_POOLS, "a", host="h", size=2, region="r")
        (entry,) = (await client.get(POOLS, "p"))["metadata"]["managedFields"]
        await client.patch(POOLS, "p", {"metadata": {"managedFields": [entry | {"apiVersion": f"example.org/{last}"}]}})
        await apply_pool(client, POOLS, "b", onlyV2="kept")
        assert await apply_pool(client, POOLS, "a", hosts=["i"]) == {"hosts": ["i"], "replicas": 1, "onlyV2": "kept"}
        plugins = await client.get(Resource("windlass.dev", "v1", "plugins", namespaced=False), "sites")
        assert not plugins["status"]["reason"]


async def test_an_omitted_field_stays_while_it_is_owned_in_another_version(upgraded):
    async with upgraded(spec={"host": "a.b"}) as (client, _):
        await apply_pool(client, POOLS, "a", hosts=["h"], replicas=2, zone="r")
        await apply_pool(client, OLD_POOLS, "b", size=2)
        assert await apply_pool(client, POOLS, "a", hosts=["h"]) == {"hosts": ["h"], "replicas": 2}
        assert await apply_pool(client, OLD_POOLS, "b", region="s") == {"host": "h", "size": 1, "region": "s"}


async def test_an_apply_that_another_owners_version_cannot_represent_must_be_forced(upgraded):
    async with upgraded(spec={"host": "a.b"}) as (client, _):
        await apply_pool(client, OLD_POOLS, "a", host="h")
        with pytest.raises(ConflictError, match=r"managers that use example\.org/v1: plugin sites: .*Force the apply"):
            await apply_pool(client, POOLS, "b", hosts=["h", "i"])
        assert (await apply_pool(client, POOLS, "b", hosts=["h", "i"], force=True))["hosts"] == ["h", "i"]


async def test_ownership_spans_the_versions_of_a_built_in_kind(upgraded):
    v1, v2 = (Resource("autoscaling", version, "horizontalpodautoscalers", namespaced=True) for version in ("v1", "v2"))
    base = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "maxReplicas": 3}
    metric = {
        "type": "Resource",
        "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 9}},
    }
    async with upgraded(spec={"host": "a.b"}) as (client, _):
        await client.create(NAMESPACES, {"metadata": {"name": "shop"}})

        async def apply(resource, manager, **spec):
            hpa = {"metadata": {"name": "web", "namespace": "shop"}, "spec": base | spec}
            return (await client.apply(resource, hpa, field_manager=manager, force=False))["spec"]

        await apply(v1, "a", targetCPUUtilizationPercentage=50)
        with pytest.raises(ConflictError, match=r"\.spec\.targetCPUUtilizationPercentage$"):
            await apply(v2, "b", metrics=[metric])
        assert (await apply(v2, "a"))["metrics"][0]["resource"]["target"]["averageUtilization"] == 80


async def test_each_version_selects_by_its_own_value_of_a_field(upgraded):
    async with upgraded(spec={"host": "a.b"}) as (client, _):
        for resource, host in ((V1, "A.B"), (V2, "a.b")):
            assert (await client.list(resource, field_selector=f"spec.host={host}"))["items"]
            assert not (await client.list(resource, field_selector=f"spec.host!={host}"))["items"]
