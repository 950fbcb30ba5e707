"""Objects are read with the defaults that the schema of their stored version has now."""

import copy

import orjson
import pytest

from windlass.apimachinery.structural.structure import compile_structure
from windlass_kinds.structural.defaults import defaults_of

SPEC = "/spec/versions/0/schema/openAPIV3Schema/properties/spec"
KEY = "certs.example.org/certificates/default/web"


@pytest.fixture
async def stored(api, certificates):
    return await api.ok("POST", certificates.collection, certificates.certificate())


@pytest.fixture
def redeclare(api, certificates):
    """Gives the spec a field `tier` that selectors may name, with a default or without."""

    async def change(**default):
        path = f"{certificates.definitions}/certificates.certs.example.org"
        steps = [
            {"op": "add", "path": f"{SPEC}/properties/tier", "value": {"type": "string", **default}},
            {"op": "add", "path": "/spec/versions/0/selectableFields", "value": [{"jsonPath": ".spec.tier"}]},
        ]
        await api.patch(path, steps, "json-patch")
        await api.get(path)  # what a read has shown is obeyed

    return change


async def test_a_new_default_is_read_but_not_stored(api, certificates, stored, redeclare):
    web = f"{certificates.collection}/web"
    await redeclare(default="gold")
    wanted = {**stored, "spec": {**stored["spec"], "tier": "gold"}}
    assert await api.get(web) == wanted
    assert (await api.get(f"{certificates.collection}?fieldSelector=spec.tier=gold"))["items"] == [wanted]
    async with api.watch(f"{certificates.collection}?watch=1") as events:
        assert (await events.next())["object"] == wanted
    await redeclare(default="silver")
    assert (await api.get(web))["spec"]["tier"] == "silver"
    await redeclare()
    assert await api.get(web) == stored


async def test_writes_of_a_lagging_server_are_defaulted_too(api, certificates, stored, redeclare):
    await redeclare(default="gold")
    async with api.watch(f"{certificates.collection}?watch=1") as events:
        await events.next()
        found = await api.store.get(KEY)
        await api.store.update(KEY, found.value.replace(b"web-tls", b"other"), revision=found.revision)
        assert (await events.next())["object"]["spec"] == {**stored["spec"], "secretName": "other", "tier": "gold"}


async def test_no_watch_resumes_from_before_a_new_default(api, certificates, stored, redeclare):
    since = f"{certificates.collection}?watch=1&resourceVersion={stored['metadata']['resourceVersion']}"
    await api.patch(f"{certificates.collection}/web", {"spec": {"replicas": 2}})
    await redeclare()
    async with api.watch(since) as events:
        assert (await events.next())["type"] == "MODIFIED"
    await redeclare(default="gold")
    async with api.watch(since) as events:
        assert (await events.next())["object"]["code"] == 410


@pytest.mark.parametrize("patch", [{}, {"metadata": {"labels": {"a": "b"}}}])
async def test_an_update_stores_it_and_is_not_taken_for_its_author(api, certificates, stored, redeclare, patch):
    await redeclare(default="gold")
    written = await api.patch(f"{certificates.collection}/web", patch)
    assert written["metadata"]["generation"] == stored["metadata"]["generation"]
    assert b"tier" not in orjson.dumps(written["metadata"])
    assert await api.patch(f"{certificates.collection}/web", patch) == written
    await redeclare()
    assert (await api.get(f"{certificates.collection}/web"))["spec"]["tier"] == "gold"


async def test_a_new_object_has_the_default_of_its_status(api, custom):
    status = {"type": "object", "default": {}, "properties": {"phase": {"type": "string", "default": "Pending"}}}
    await custom.declare(custom.definition(schema={"type": "object", "properties": {"status": status}}))
    made = await api.ok("POST", custom.collection, {"metadata": {"name": "web"}, "status": {"phase": "Done"}})
    assert made["status"] == {"phase": "Pending"}
    assert await api.get(f"{custom.collection}/web") == made


async def test_a_version_is_not_shown_defaults_of_fields_that_it_lacks(api, custom):
    declared = custom.definition()
    versions = declared["spec"]["versions"]
    versions.append({**copy.deepcopy(versions[0]), "name": "v1beta1", "storage": False})
    del versions[1]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["duration"]
    await custom.declare(declared)
    older = custom.collection.replace("/v1/", "/v1beta1/")
    made = await api.ok("POST", older, {**custom.certificate(), "apiVersion": "certs.example.org/v1beta1"})
    assert (await api.get(f"{custom.collection}/web"))["spec"]["duration"] == "2160h"
    assert await api.get(f"{older}/web") == made
    assert await api.patch(f"{older}/web?fieldValidation=Strict", {}) == made


def test_defaults_apply_to_nested_objects():
    part = {"type": "object", "properties": {"a": {"default": 1}, "b": {"default": 2, "nullable": True}}}
    properties = {"list": {"items": part}, "map": {"additionalProperties": part}, "absent": part, "odd": part}
    defaults = defaults_of(compile_structure({"properties": properties}))
    value = {"list": [{}, {"a": None, "b": None}], "map": {"x": {"a": 0}}, "odd": "text"}
    assert defaults.fill(value)
    assert value == {"list": [{"a": 1, "b": 2}, {"a": 1, "b": None}], "map": {"x": {"a": 0, "b": 2}}, "odd": "text"}
    assert not defaults.fill(value)
    assert defaults_of(compile_structure({"properties": {"a": {"type": "string"}}})) is None
