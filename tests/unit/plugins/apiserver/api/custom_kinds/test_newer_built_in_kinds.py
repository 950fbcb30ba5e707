"""A CRD that an earlier release established keeps its name and its objects when the kind becomes built in."""

import orjson

from tests.support.api_server import serving
from tests.support.waiting import eventually
from windlass.store.sqlite import SqliteStore

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
CREATED = "2026-01-01T00:00:00Z"
KINDS = (
    ("networking.k8s.io", "v1", "ServiceCIDR", "servicecidrs"),
    ("networking.k8s.io", "v1", "IPAddress", "ipaddresses"),
    ("storage.k8s.io", "v1beta1", "VolumeAttributesClass", "volumeattributesclasses"),
    ("resource.k8s.io", "v1", "ResourceSlice", "resourceslices"),
)


def definition(group, version, kind, plural):
    names = {"plural": plural, "singular": kind.lower(), "kind": kind, "listKind": f"{kind}List"}
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": version, "served": True, "storage": True, "schema": schema}]
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}", "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {"group": group, "names": names, "scope": "Cluster", "versions": versions},
    }


async def store_as_a_release(store, group, version, kind, plural):
    established = definition(group, version, kind, plural)
    established["metadata"] |= {"uid": plural, "creationTimestamp": CREATED}
    established["status"] = {
        "acceptedNames": established["spec"]["names"],
        "conditions": [{"type": "Established", "status": "True"}],
        "storedVersions": [version],
    }
    metadata = {"name": "mine", "uid": f"my-{plural}", "creationTimestamp": CREATED}
    obj = {"apiVersion": f"{group}/{version}", "kind": kind, "metadata": metadata, "spec": {"driver": 1, "size": 2}}
    await store.create(f"apiextensions.k8s.io/customresourcedefinitions/_/{plural}.{group}", orjson.dumps(established))
    await store.create(f"{group}/{plural}/_/mine", orjson.dumps(obj))


async def condition(server, name, kind):
    found = (await server.ok("GET", f"{DEFINITIONS}/{name}"))["status"].get("conditions") or ()
    return next((one["status"] for one in found if one["type"] == kind), None)


async def test_the_definition_wins_until_it_is_deleted(tmp_path):
    store = SqliteStore(tmp_path / "state.db")
    await store.start()
    for names in KINDS:
        await store_as_a_release(store, *names)
    await store.close()
    async with serving(tmp_path) as server:
        for group, version, _, plural in KINDS:
            collection, name = f"/apis/{group}/{version}/{plural}", f"{plural}.{group}"
            (found,) = (await server.ok("GET", collection))["items"]
            written = await server.ok("PUT", f"{collection}/mine", {**found, "more": True})
            assert (written["spec"]["driver"], written["spec"]["size"], written["more"]) == (1, 2, True)
            assert await eventually(lambda name=name: condition(server, name, "NamesAccepted")) == "True"
            await server.ok("DELETE", f"{DEFINITIONS}/{name}")

            async def is_built_in(path=f"/apis/{group}/v1/{plural}?dryRun=All"):
                return (await server.call("POST", path, {"metadata": {"name": "empty"}})).status == 422

            await eventually(is_built_in)


async def test_a_new_definition_does_not_take_the_name(api):
    await api.ok("POST", DEFINITIONS, definition(*KINDS[0]))
    assert await eventually(lambda: condition(api, "servicecidrs.networking.k8s.io", "Established")) == "False"
    assert (
        await api.call("POST", "/apis/networking.k8s.io/v1/servicecidrs", {"metadata": {"name": "a"}})
    ).status == 422
